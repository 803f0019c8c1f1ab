//! The flags of a shard that shares its provider with other shards.

use bigfleet_shard::ownership::Settings;
use bigfleet_types::ShardId;

use crate::command::Failure;
use crate::config::{Flag, Kind, Values};

pub(super) const FLAGS: &[Flag] = &[
    Flag {
        name: "coordinator-addr",
        kind: Kind::Text,
        default: Some(""),
        help: "The coordinator's replicas: host:port, separated by commas; empty for none",
    },
    Flag {
        name: "coordinator-heartbeat-interval",
        kind: Kind::PositiveDuration,
        default: Some("10s"),
        help: "The time between two reports to the coordinator",
    },
    Flag {
        name: "advertise-addr",
        kind: Kind::Address,
        default: Some(""),
        help: "The address that the coordinator lists for this shard; empty is the listen address",
    },
    Flag {
        name: "require-assignment",
        kind: Kind::Bool,
        default: Some("false"),
        help: "Use no free machine until the coordinator has assigned domains; set it on every shard that is added to a fleet",
    },
    Flag {
        name: "adopt-machines-of",
        kind: Kind::Text,
        default: Some(""),
        help: "Take over the machines that these shards (separated by commas) bound to clusters that now report here",
    },
    Flag {
        name: "return-borrowed-after",
        kind: Kind::PositiveDuration,
        default: Some("60s"),
        help: "How long a machine borrowed from another shard may be unused before it goes back",
    },
];

/// Reads the flags of [`FLAGS`] that concern the shard itself.
pub(super) fn settings(values: &Values) -> Result<Settings, Failure> {
    let mut settings = Settings::default();
    settings.advertise_addr = values.text("advertise-addr").to_owned();
    settings.require_assignment = values.switch("require-assignment");
    if settings.require_assignment && values.text("coordinator-addr").is_empty() {
        let message = "--require-assignment: only a coordinator assigns domains; set --coordinator-addr too";
        return Err(Failure::Usage(message.to_owned()));
    }
    settings.return_borrowed_after = values.duration("return-borrowed-after");
    for id in values.text("adopt-machines-of").split(',').map(str::trim).filter(|id| !id.is_empty()) {
        let usage = |error| Failure::Usage(format!("--adopt-machines-of: {id:?}: {error}"));
        settings.adopt_machines_of.push(ShardId::parse(id).map_err(usage)?);
    }
    Ok(settings)
}
