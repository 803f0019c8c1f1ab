//! `bigfleet provider exec`.

use std::sync::Arc;

use bigfleet_provider_kit::exec::{Exec, schema, single_use_schema};

use super::flags::{CommandLine, CommonFlags};
use super::server::Server;
use crate::config::kind::{ControlListen, Machines, PositiveDuration, Switch};
use crate::config::{Program, settings};
use crate::console::print;
use crate::outcome::{Failure, Outcome};

settings! {
    pub(super) struct Flags {
        /// Address of the gRPC server for shards
        "addr" => addr: ControlListen = ":9000",
        /// Backend program and its arguments, quoted as in a shell. Required unless --print-schema is given
        "command" => command: CommandLine = "",
        /// Print the JSON Schema of the backend's requests and responses, and exit
        "print-schema" => print_schema: Switch = "false",
        /// Number of simulated machines; passed to the backend program for use with --use-fake-backend
        "seed-count" => seed_count: Machines<u64> = "0",
        /// The program's hosts take their join data at first boot; it implements catalogue, hosts, launch and terminate
        "single-use" => single_use: Switch = "false",
        /// Time between listings of all machines, which is the longest delay of an interruption notice
        "reconcile-interval" => reconcile_interval: PositiveDuration = "1m",
    }
    include { common: CommonFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "exec",
    about: "Run a provider whose backend is an external program that reads a JSON request and writes a JSON response",
    common: &["command", "addr", "state", "single-use", "print-schema", "tls-cert", "tls-key", "tls-ca"],
    unsupported: &[],
    run,
};

fn run(flags: &Flags) -> Outcome {
    let common = &flags.common;
    common.log.start();
    if flags.print_schema {
        return print(&format!("{:#}\n", if flags.single_use { single_use_schema() } else { schema() }));
    }
    let mut server = Server::new("exec", &flags.addr, common)?;
    server.reconcile_interval = Some(flags.reconcile_interval);
    let missing =
        || Failure::Usage("--command: is missing; give the backend program and its arguments".into());
    let command = flags.command.clone().ok_or_else(missing)?;
    let backend = Exec::new(command, common.provider.clone(), flags.seed_count, common.use_fake_backend);
    if flags.single_use {
        server.serve_platform(Arc::new(backend))
    } else {
        server.serve_backend(Arc::new(backend))
    }
}
