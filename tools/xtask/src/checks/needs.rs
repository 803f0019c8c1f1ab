//! What a check needs of the machine, besides Rust and git.

use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::{e2e, workspace};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// A program on the `PATH`.
    Program(&'static str),
    /// Bubblewrap, and the permission to make namespaces with it.
    Sandbox,
    Browser,
    /// All that the hosts of `e2e-nodes` need.
    Hosts,
}

impl Need {
    /// The error says what is missing.
    pub(super) fn check(self) -> Result<()> {
        match self {
            Self::Program(name) => ensure!(workspace::is_on_path(name), "{name} is not installed"),
            Self::Sandbox => {
                Self::Program("bwrap").check()?;
                workspace::output(Command::new("bwrap").args([
                    "--unshare-net",
                    "--dev-bind",
                    "/",
                    "/",
                    "true",
                ]))
                .context("user namespaces are not allowed")?;
            }
            Self::Browser if std::env::var_os("CHROMIUM").is_some() => {}
            Self::Browser => Self::Program("chromium").check()?,
            Self::Hosts => drop(e2e::nodes::machine::check()?),
        }
        Ok(())
    }
}
