//! Files and counts that would exhaust memory, or never end, are refused with their limit.

use std::fs::File;
use std::path::Path;
use std::process::Command;

use crate::process::{bigfleet, finish, run, stderr};

const TOO_LARGE: &str = "is larger than the limit of 16 MiB";
const DEVICE: &str = "is a device";
const NO_WRITER: &str = "is a pipe that nothing writes to";

/// Creates a file of 3 GiB that takes no space.
fn huge(folder: &Path) -> String {
    let path = folder.join("huge");
    File::create(&path).unwrap().set_len(3 << 30).unwrap();
    path.display().to_string()
}

fn pipe(folder: &Path) -> String {
    let path = folder.join("pipe");
    assert!(Command::new("mkfifo").arg(&path).status().unwrap().success());
    path.display().to_string()
}

fn assert_refused(args: &[&str], texts: &[&str]) {
    let output = run(args);
    let told = stderr(&output);
    assert!(!output.status.success() && texts.iter().all(|text| told.contains(text)), "{args:?}: {told}");
}

#[test]
fn tls_files_are_refused_by_size() {
    let folder = tempfile::tempdir().unwrap();
    let (huge, dir) = (huge(folder.path()), folder.path().display());
    assert!(run(&["certs", &format!("--dir={dir}/certs"), "shard/shard-0"]).status.success());
    let own = |name: &str| format!("{dir}/certs/shard-0/{name}");
    let valid = [("tls-cert", own("tls.crt")), ("tls-key", own("tls.key")), ("tls-ca", own("ca.crt"))];
    let refused = |flag: &str, file: &str, why: &str| {
        let others =
            valid.iter().filter(|(other, _)| *other != flag).map(|(f, path)| format!("--{f}={path}"));
        let flags =
            Vec::from_iter(others.chain([format!("--{flag}={file}"), format!("--data-dir={dir}/data")]));
        let shard = ["shard", "--listen=127.0.0.1:0", "--metrics-addr=0", "--provider-addr=127.0.0.1:1"];
        assert_refused(
            &Vec::from_iter(shard.into_iter().chain(flags.iter().map(String::as_str))),
            &[flag, why],
        );
    };
    for flag in ["tls-cert", "tls-key", "tls-ca", "tls-crl", "identity-denylist"] {
        refused(flag, &huge, TOO_LARGE);
        refused(flag, "/dev/zero", DEVICE);
    }
    refused("tls-crl", &pipe(folder.path()), NO_WRITER);
}

#[test]
fn a_kubeconfig_and_the_files_that_it_names_are_refused_by_size() {
    let folder = tempfile::tempdir().unwrap();
    let (huge, naming) = (huge(folder.path()), folder.path().join("naming").display().to_string());
    std::fs::write(&naming, "users: [{name: u, user: {client-key: huge}}]").unwrap();
    for (file, culprit, why) in
        [(&*huge, &*huge, TOO_LARGE), ("/dev/zero", "/dev/zero", DEVICE), (&naming, &huge, TOO_LARGE)]
    {
        assert_refused(&["crds", "install", "--kubeconfig", file], &[culprit, why]);
        let mut inferring = bigfleet(&["crds", "install"]);
        inferring.env("KUBECONFIG", file);
        assert!(stderr(&finish(inferring)).contains(why), "KUBECONFIG={file}");
    }
}

#[test]
fn an_audit_log_without_an_end_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    assert_refused(&["ctl", "audit", &huge(folder.path())], &[":1: is longer than the limit of 256 MiB"]);
}

#[test]
fn a_pipe_is_read_when_its_writer_is_slow() {
    let folder = tempfile::tempdir().unwrap();
    let pipe = pipe(folder.path());
    // Opening it for reading too does not wait for the reader.
    let mut writer = File::options().read(true).write(true).open(&pipe).unwrap();
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let (mut file, _) = bigfleet_input::open(Path::new(&pipe)).unwrap();
            let mut text = [0; 4];
            std::io::Read::read_exact(&mut file, &mut text).map(|()| text)
        });
        // Longer than a pipe may be without a writer.
        std::thread::sleep(std::time::Duration::from_millis(2200));
        std::io::Write::write_all(&mut writer, b"late").unwrap();
        assert_eq!(&reader.join().unwrap().unwrap(), b"late");
    });
}

#[test]
fn counts_of_simulated_machines_are_refused_with_their_limit() {
    let folder = tempfile::tempdir().unwrap();
    let catalogue = folder.path().join("catalogue.yaml").display().to_string();
    let provider = |name, flags: &[&str], texts: &[&str]| {
        assert_refused(
            &[&["provider", name, "--addr=127.0.0.1:0", "--metrics-addr=0"], flags].concat(),
            texts,
        );
    };
    for (classes, field) in [
        ("[{name: a, count: 4000000000}]", "classes[0].count"),
        ("[{name: a, count: 3000000}, {name: b, count: 3000000}]", "classes[1].count"),
    ] {
        std::fs::write(&catalogue, classes).unwrap();
        provider("fakecloud", &["--archetypes", &catalogue], &[field, "the limit of 5000000"]);
    }
    let product = ["--seed-configured-per-cluster=100000", "--seed-cluster-total=100000"];
    provider("fakecloud", &product, &["configured_per_cluster", "the limit of 5000000"]);
    for (name, flag) in [
        ("fakecloud", "--seed-count"),
        ("fakecloud", "--seed-machines"),
        ("fakecloud", "--seed-speculative"),
        ("fakecloud", "--seed-spot"),
        ("fakecloud", "--seed-cluster-total"),
        ("baremetal", "--seed-count"),
        ("exec", "--seed-count"),
    ] {
        provider(name, &[flag, "4000000000"], &[flag, "at most 5000000"]);
    }
}
