//! The flags of a shard that shares its provider with other shards.

use bigfleet_shard::ownership::Settings;
use bigfleet_types::ShardId;

use crate::config::kind::{Address, List, Optional, PositiveDuration, Switch, Text};
use crate::config::settings;
use crate::outcome::Failure;

settings! {
    pub(crate) struct OwnershipFlags {
        /// Comma-separated host:port addresses of the coordinator replicas; omit it to run without a coordinator
        "coordinator-addr" => coordinator_addr: Optional<Text> = "",
        /// Time between two reports to the coordinator
        "coordinator-heartbeat-interval" => heartbeat_interval: PositiveDuration = "10s",
        /// Address at which others reach this process: the coordinator lists it, and a standby passes connections to it.
        /// Defaults to the --listen address
        "advertise-addr" => advertise_addr: Optional<Address> = "",
        /// Use no unbound machine until the coordinator has assigned domains. Set it on every shard added to a fleet
        "require-assignment" => require_assignment: Switch = "false",
        /// IDs of shards whose machines this shard takes over, if they are bound to clusters that now report here
        "adopt-machines-of" => adopt_machines_of: List = "",
        /// How long a machine borrowed from another shard may stay unused before it is returned
        "return-borrowed-after" => return_borrowed_after: PositiveDuration = "60s",
    }
}

impl OwnershipFlags {
    pub(super) fn settings(&self) -> Result<Settings, Failure> {
        if self.require_assignment && self.coordinator_addr.is_none() {
            let message =
                "--require-assignment: only a coordinator assigns domains; set --coordinator-addr too";
            return Err(Failure::Usage(message.to_owned()));
        }
        let mut settings = Settings {
            advertise_addr: self.advertise_addr.clone().unwrap_or_default(),
            require_assignment: self.require_assignment,
            return_borrowed_after: self.return_borrowed_after,
            ..Settings::default()
        };
        for id in &self.adopt_machines_of {
            let usage = |error| Failure::Usage(format!("--adopt-machines-of: {id:?}: {error}"));
            settings.adopt_machines_of.push(ShardId::parse(id).map_err(usage)?);
        }
        Ok(settings)
    }
}
