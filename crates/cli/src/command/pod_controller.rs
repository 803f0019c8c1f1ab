//! `bigfleet pod-controller`.

use bigfleet_kubernetes::client::Limits;
use bigfleet_kubernetes::connect;
use bigfleet_kubernetes::pods::core::Rules;
use bigfleet_kubernetes::pods::direct::PodDemand;
use bigfleet_kubernetes::pods::facts::parse_requests;
use bigfleet_kubernetes::pods::service::{self, Options};
use bigfleet_net::admin;

use super::{Failure, Outcome, block_on, ready};
use crate::config::kind::{AnyDuration, Count, FilePath, List, ListenOrOff, Optional, Switch, Text};
use crate::config::{Program, settings};
use crate::logging::LogFlags;
use crate::stop::Signals;

settings! {
    pub(super) struct Flags {
        /// Kubeconfig file of the cluster; defaults to $KUBECONFIG, then to the pod's service account
        "kubeconfig" => kubeconfig: Optional<FilePath> = "",
        /// Address of the HTTP server for metrics and health probes; 0 disables it
        "metrics-addr" => metrics_addr: ListenOrOff = ":8080",
        /// Maximum sustained rate of calls to the API server, in requests per second
        "qps" => qps: Count<u32, 1> = "200",
        /// Maximum number of requests to the API server in a burst above --qps
        "burst" => burst: Count<u32, 1> = "400",
        /// Elect a leader with a Lease, so that further replicas wait on standby
        "leader-elect" => leader_elect: Switch = "true",
    }
    include { demand: DemandFlags, log: LogFlags }
}

settings! {
    /// Which pods count as demand, and with what penalties; shared with `operator --pod-demand`.
    pub(super) struct DemandFlags {
        /// YAML file with the default penalties of each PriorityClass. It is reloaded when it changes
        "priority-class-defaults" => priority_class_defaults: Optional<FilePath> = "",
        /// Namespaces whose pods do not count as demand
        "exclude-namespaces" => exclude_namespaces: List = "",
        /// Label selector for nodes that BigFleet does not manage; pods on them do not count as demand. An empty
        /// selector matches no node
        "unmanaged-node-selector" => unmanaged_node_selector: Text = "node-role.kubernetes.io/control-plane",
        /// How long a terminating pod still counts as demand after its grace period has ended
        "terminating-pod-grace" => terminating_pod_grace: AnyDuration = "5m",
        /// Resource requests to assume for a pod that has none, such as cpu=100m,memory=200Mi
        "default-requests" => default_requests: Text = "",
    }
}

impl DemandFlags {
    pub(super) fn rules(&self) -> Result<Rules, Failure> {
        let default_requests = parse_requests(&self.default_requests)
            .map_err(|error| Failure::Usage(format!("--default-requests: {error}")))?;
        Ok(Rules {
            excluded_namespaces: self.exclude_namespaces.iter().cloned().collect(),
            terminating_grace: self.terminating_pod_grace,
            default_requests,
            ..Rules::default()
        })
    }

    /// The settings of `operator --pod-demand`.
    pub(super) fn pod_demand(&self) -> Result<PodDemand, Failure> {
        PodDemand::new(self.rules()?, &self.unmanaged_node_selector, self.priority_class_defaults.as_deref())
            .map_err(|error| Failure::Usage(error.to_string()))
    }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "pod-controller",
    about: "Create a CapacityRequest for each pod of a cluster whose operator runs with --pod-demand=false or in aggregate mode",
    common: &["kubeconfig", "exclude-namespaces", "default-requests"],
    unsupported: &[],
    run,
};

fn options(flags: &Flags) -> Result<Options, Failure> {
    let metrics_addr = match &flags.metrics_addr {
        admin::Addr::Off => None,
        admin::Addr::On(addr) => Some(addr.clone()),
    };
    Ok(Options {
        metrics_addr,
        limits: Limits { qps: flags.qps, burst: flags.burst, ..Limits::default() },
        leader_elect: flags.leader_elect,
        rules: flags.demand.rules()?,
        defaults_file: flags.demand.priority_class_defaults.clone(),
        unmanaged_node_selector: flags.demand.unmanaged_node_selector.clone(),
    })
}

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let options = options(flags)?;
    let serves = options.metrics_addr.is_some();
    block_on(async {
        let mut signals = Signals::listen()?;
        let client = connect::client(flags.kubeconfig.as_deref()).await?;
        let mut controller = service::start(client, options)?;
        if serves {
            // If the port is in use, binding is retried indefinitely. The controller works without it.
            tokio::select! {
                addr = controller.metrics_addr() => {
                    if let Some(addr) = addr {
                        ready("pod-controller-metrics", addr)?;
                    }
                }
                () = tokio::time::sleep(std::time::Duration::from_secs(2)) => {}
            }
        }
        tokio::select! {
            signal = signals.next() => {
                tracing::info!(signal, "stopping");
                controller.shutdown();
                controller.wait().await?;
                Ok(())
            }
            ended = controller.wait() => {
                ended?;
                Err(anyhow::anyhow!("the pod controller stopped unexpectedly; see the preceding log lines").into())
            }
        }
    })
}
