//! `bigfleet provider fault`.

use std::sync::Arc;

use bigfleet_provider_kit::fault::Fault;

use super::flags::CommonFlags;
use super::server::Server;
use crate::config::kind::{ControlListen, Count};
use crate::config::{Program, settings};
use crate::outcome::Outcome;

settings! {
    pub(super) struct Flags {
        /// Address of the gRPC server for shards and the conformance suite
        "addr" => addr: ControlListen = ":9400",
        /// Number of healthy Speculative slots, in addition to eight whose Create fails
        "seed-count" => seed_count: Count<u64> = "64",
    }
    include { common: CommonFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "fault",
    about: "Run a fault-injection provider, whose operations fail on request, for conformance tests",
    common: &["addr", "seed-count"],
    unsupported: &[],
    run,
};

fn run(flags: &Flags) -> Outcome {
    flags.common.log.start();
    let server = Server::new("fault", &flags.addr, &flags.common)?;
    let fault = Fault::new(flags.common.label("fault"), flags.seed_count, flags.common.timeouts().configure);
    server.serve_backend(Arc::new(fault))
}
