//! Compiles `proto/raft.proto` with a compiler written in Rust (no `protoc` needed).

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let set = protox::compile(["raft.proto"], ["proto"])?;
    tonic_prost_build::configure().btree_map(".").bytes(".").compile_fds(set)?;
    Ok(())
}
