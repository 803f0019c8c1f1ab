//! The former path of [`crate::validate`].

pub use crate::validate::{
    MAX_BLOB_BYTES, MAX_METADATA_BYTES, Malformed, configure, create, delete, drain, filter, machine_id,
};
