//! The gRPC status of each error. FAILED_PRECONDITION means "ask another replica" and nothing else.

use bigfleet_consensus::{Error, NotLeader};
use bigfleet_coordinator_client::{LEADER_ADDR_TRAILER, LEADER_ID_TRAILER};
use tonic::{Code, Status};

use crate::state::{Refusal, RefusalKind};

pub(crate) fn not_leader(error: NotLeader) -> Status {
    let (name, address) = error.leader.map(|leader| (leader.name, leader.grpc_addr)).unwrap_or_default();
    let mut status = Status::failed_precondition("coordinator: not leader");
    for (key, text) in [(LEADER_ID_TRAILER, name), (LEADER_ADDR_TRAILER, address)] {
        if let Ok(value) = text.parse() {
            status.metadata_mut().insert(key, value);
        }
    }
    status
}

pub(crate) fn refused(refusal: Refusal) -> Status {
    let code = match refusal.kind {
        RefusalKind::Invalid => Code::InvalidArgument,
        RefusalKind::NotFound => Code::NotFound,
        RefusalKind::AlreadyExists => Code::AlreadyExists,
        RefusalKind::Aborted => Code::Aborted,
        RefusalKind::Exhausted => Code::ResourceExhausted,
    };
    Status::new(code, refusal.message)
}

pub(crate) fn failed(error: Error) -> Status {
    let code = match error {
        Error::NotLeader(error) => return not_leader(error),
        Error::Timeout | Error::Unavailable(_) => Code::Unavailable,
        Error::Invalid(_) => Code::InvalidArgument,
        Error::NotFound(_) => Code::NotFound,
        Error::Conflict(_) => Code::AlreadyExists,
        Error::Unsafe(_) => Code::Aborted,
    };
    Status::new(code, error.to_string())
}
