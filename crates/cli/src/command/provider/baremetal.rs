//! `bigfleet provider baremetal`.

use std::sync::Arc;

use bigfleet_provider_kit::baremetal::{BareMetal, PROVIDER};
use bigfleet_provider_kit::pretend::Pretend;
use bigfleet_provider_kit::{Backend, seeds};

use super::flags::CommonFlags;
use super::server::Server;
use crate::config::kind::{ControlListen, FilePath, Machines, Optional};
use crate::config::{Program, settings};
use crate::outcome::{Failure, Outcome};

settings! {
    pub(super) struct Flags {
        /// Address of the gRPC server for shards
        "addr" => addr: ControlListen = ":9000",
        /// YAML or JSON file that lists the machines and their hooks. It is reloaded once a minute
        "inventory" => inventory: Optional<FilePath> = "",
        /// Number of simulated machines with --use-fake-backend
        "seed-count" => seed_count: Machines<u64> = "32",
    }
    include { common: CommonFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "baremetal",
    about: "Run a provider for the machines of an inventory file, which local hook programs power on and join",
    common: &["inventory", "addr", "state", "tls-cert", "tls-key", "tls-ca"],
    unsupported: &[],
    run,
};

fn run(flags: &Flags) -> Outcome {
    let common = &flags.common;
    common.log.start();
    let server = Server::new("baremetal", &flags.addr, common)?;
    let backend: Arc<dyn Backend> = match (flags.inventory.clone(), common.use_fake_backend) {
        (Some(_), true) => {
            return Err(Failure::Usage(
                "--inventory and --use-fake-backend exclude each other; give one of them".into(),
            ));
        }
        (None, false) => {
            return Err(Failure::Usage(
                "--inventory: is missing; name the file that lists the machines, or simulate them with --use-fake-backend"
                    .into(),
            ));
        }
        (Some(path), false) => {
            let backend = BareMetal::open(path, common.provider.clone());
            Arc::new(backend.map_err(|broken| Failure::Refused(broken.to_string()))?)
        }
        (None, true) => {
            let machines = seeds::bare_metal("metal", flags.seed_count);
            Arc::new(Pretend::new(common.label(PROVIDER), machines, false))
        }
    };
    server.serve_backend(backend)
}
