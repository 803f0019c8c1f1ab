//! Has no code. As a default member of the workspace, it gives `cargo run` the features of `cargo xtask test`. Otherwise
//! the tests would compile tokio, the engine and everything above them a second time.
//!
//! Shipped executables are built with `--package bigfleet`, and so without these features.

use {bigfleet_provider_kit as _, bigfleet_shard as _, rustix as _, semver as _, tokio as _};
