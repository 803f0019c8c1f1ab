//! Containers and index types. This layer knows nothing about the algorithm.

pub(crate) mod bits;
pub(crate) mod buffers;
pub(crate) mod dictionary;
pub(crate) mod hash;
pub(crate) mod index;
pub(crate) mod sorted;
