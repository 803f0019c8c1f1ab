//! The command lines of BigFleet's programs. Files are relative to the folder in which a program runs.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::Result;

use crate::free_address;

/// How to start a program. Its addresses and files stay the same across restarts.
#[derive(Debug, Clone)]
pub struct Invocation {
    /// The name of its log, and of its other files.
    pub name: String,
    /// The subcommand and its flags.
    pub args: Vec<String>,
    /// Where it serves metrics and health probes.
    pub metrics: SocketAddr,
}

impl Invocation {
    /// Any program. `args` begins with the subcommand.
    pub fn new(name: &str, args: impl IntoIterator<Item: ToString>) -> Result<Self> {
        let (name, metrics) = (name.to_owned(), free_address()?);
        Ok(Self { name, args: Vec::new(), metrics }.with(args).flag("metrics-addr", metrics))
    }

    /// The simulated cloud, with its store in `<name>-state`.
    pub fn fakecloud(name: &str, address: impl ToString) -> Result<Self> {
        let program = Self::new(name, ["provider", "fakecloud"])?;
        Ok(program.flag("addr", address).flag("state", format!("{name}-state")))
    }

    /// A shard without its providers. Its data is in `<name>`, and its audit log is `<name>.jsonl`.
    pub fn shard(name: &str, address: impl ToString) -> Result<Self> {
        let program = Self::new(name, ["shard"])?.flag("listen", address);
        Ok(program.flag("data-dir", name).flag("audit-log", format!("{name}.jsonl")))
    }

    /// The operator of a cluster.
    pub fn operator(name: &str, cluster: &str, shard: impl ToString, kubeconfig: &Path) -> Result<Self> {
        let program = Self::new(name, ["operator"])?.flag("cluster-id", cluster).flag("shard-addr", shard);
        Ok(program.flag("kubeconfig", kubeconfig.display()))
    }

    /// The pod controller of a cluster.
    pub fn pod_controller(name: &str, kubeconfig: &Path) -> Result<Self> {
        Ok(Self::new(name, ["pod-controller"])?.flag("kubeconfig", kubeconfig.display()))
    }

    /// On a busy machine a program could lose its Lease, and would then have to exit.
    #[must_use]
    pub fn without_leader_election(self) -> Self {
        self.flag("leader-elect", false)
    }

    /// Adds `--name=value`.
    #[must_use]
    pub fn flag(self, name: &str, value: impl ToString) -> Self {
        self.with([format!("--{name}={}", value.to_string())])
    }

    /// Adds arguments.
    #[must_use]
    pub fn with(mut self, args: impl IntoIterator<Item: ToString>) -> Self {
        self.args.extend(args.into_iter().map(|arg| arg.to_string()));
        self
    }
}
