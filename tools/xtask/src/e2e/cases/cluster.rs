//! One control plane with BigFleet's CRDs and RBAC rules installed, and the latest snapshot of its pods and
//! nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use bigfleet_harness::Launcher;
use serde_json::Value;

use super::super::api::{Api, audited, forbidden};
use super::super::fleet::{CONTROLLER, NAMESPACE, OPERATOR};
use super::super::kubectl::Kubectl;
use super::super::plane::{Plane, Timing};
use super::super::world::name;
use super::fields::{is_daemon, is_ready, node_of, uid};
use super::setup::Setup;
use super::tracker::Tracker;
use crate::workspace;

#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) id: &'static str,
    pub(super) api: Api,
    pub(super) operator_config: PathBuf,
    pub(super) controller_config: PathBuf,
    /// As of the last [`Self::refresh`], in all namespaces.
    pub(super) pods: Vec<Value>,
    pub(super) nodes: Vec<Value>,
    pub(super) upcoming: Vec<Value>,
    /// The uids of the Nodes at the last [`Self::mark`].
    marked: BTreeSet<String>,
    tracker: Option<Tracker>,
    has_reservations: bool,
    folder: PathBuf,
    plane: Plane,
}

impl Cluster {
    /// Starts a control plane in a subfolder.
    pub(super) fn start(id: &'static str, setup: &Setup<'_>, launcher: &Launcher) -> Result<Self> {
        // Starting a control plane uses more than one core. Start one at a time, so that running cases are
        // not starved.
        static STARTING: Mutex<()> = Mutex::new(());
        let _turn = STARTING.lock().unwrap_or_else(PoisonError::into_inner);
        let folder = setup.folder.join(id);
        std::fs::create_dir(&folder)?;
        let plane = Plane::start(setup.kubebox, &folder, Timing::Shortened)?;
        let kubectl = plane.admin();
        launcher.output(&["crds", "install", "--kubeconfig", &kubectl.kubeconfig().to_string_lossy()])?;
        for manifest in ["deploy/rbac/operator.yaml", "deploy/rbac/pod-controller.yaml"] {
            kubectl.apply(&std::fs::read_to_string(workspace::root().join(manifest))?)?;
        }
        Ok(Self {
            id,
            api: Api::start(kubectl, &folder)?,
            operator_config: plane.service_account(OPERATOR, NAMESPACE)?,
            controller_config: plane.service_account(CONTROLLER, NAMESPACE)?,
            pods: Vec::new(),
            nodes: Vec::new(),
            upcoming: Vec::new(),
            marked: BTreeSet::new(),
            tracker: None,
            has_reservations: false,
            folder,
            plane,
        })
    }

    pub(super) fn kubectl(&self) -> &Kubectl {
        self.plane.admin()
    }

    /// Installs the kinds and the permissions for `--capacity-buffers` and `--provisioning-requests`.
    pub(super) fn install_reservations(&mut self) -> Result<()> {
        for manifest in ["e2e/reservation-crds.yaml", "deploy/rbac/operator-reservations.yaml"] {
            self.kubectl().apply(&std::fs::read_to_string(workspace::root().join(manifest))?)?;
        }
        self.has_reservations = true;
        self.kubectl().run(&["wait", "--for=condition=Established", "crd", "--all"]).map(drop)
    }

    /// How many ProvisioningRequests have a true condition of this type.
    pub(super) fn requests_with(&self, kind: &str) -> Result<usize> {
        if !self.has_reservations {
            return Ok(0);
        }
        let requests = self.api.list("/apis/autoscaling.x-k8s.io/v1/provisioningrequests")?;
        let conditions = requests.iter().filter_map(|one| one["status"]["conditions"].as_array()).flatten();
        Ok(conditions.filter(|one| one["type"] == kind && one["status"] == "True").count())
    }

    /// Lists pods, Nodes and UpcomingNodes again. Fails when a part of the control plane has ended.
    pub(super) fn refresh(&mut self) -> Result<()> {
        self.plane.check()?;
        self.api.check()?;
        self.pods = self.api.list("/api/v1/pods")?;
        self.nodes = self.api.list("/api/v1/nodes")?;
        self.upcoming = self.api.list("/apis/bigfleet.lucy.sh/v1alpha1/upcomingnodes")?;
        self.tracker.as_mut().map_or(Ok(()), Tracker::advance)
    }

    /// Starts to count the Ready pods labelled `app`, in place of any app tracked before.
    pub(super) fn track(&mut self, app: &str) -> Result<()> {
        self.tracker = None;
        self.tracker = Some(Tracker::start(self.kubectl(), app, &self.folder)?);
        Ok(())
    }

    /// The lowest number of Ready pods since [`Self::track`].
    pub(super) fn fewest_ready(&self) -> Option<usize> {
        self.tracker.as_ref().map(Tracker::fewest)
    }

    /// The Nodes on which pods of the tracked app run.
    pub(super) fn tracked_nodes(&self) -> Vec<&Value> {
        let app = self.tracker.as_ref().map(|tracker| tracker.app.as_str());
        let pods =
            self.running().filter(|pod| app.is_some_and(|app| pod["metadata"]["labels"]["app"] == app));
        BTreeSet::from_iter(pods.map(node_of)).into_iter().filter_map(|node| self.node(node)).collect()
    }

    pub(super) fn mark(&mut self) {
        self.marked = self.nodes.iter().map(|node| uid(node).to_owned()).collect();
    }

    /// How many Nodes are left of those at the last [`Self::mark`].
    pub(super) fn marked_nodes(&self) -> usize {
        self.nodes.iter().filter(|node| self.marked.contains(uid(node))).count()
    }

    pub(super) fn capacity_requests(&self) -> Result<usize> {
        Ok(self.api.list("/apis/bigfleet.lucy.sh/v1alpha1/capacityrequests")?.len())
    }

    pub(super) fn node(&self, wanted: &str) -> Option<&Value> {
        self.nodes.iter().find(|node| name(node) == wanted)
    }

    /// The pods that no DaemonSet owns.
    fn workload(&self) -> impl Iterator<Item = &Value> {
        self.pods.iter().filter(|pod| !is_daemon(pod))
    }

    /// Whether a pod runs on a Ready node and is not terminating.
    fn runs(&self, pod: &Value) -> bool {
        pod["status"]["phase"] == "Running"
            && pod["metadata"]["deletionTimestamp"].is_null()
            && self.node(node_of(pod)).is_some_and(is_ready)
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &Value> {
        self.workload().filter(|pod| self.runs(pod))
    }

    /// The pods of DaemonSets that run.
    pub(super) fn daemons(&self) -> impl Iterator<Item = &Value> {
        self.pods.iter().filter(|pod| is_daemon(pod) && self.runs(pod))
    }

    pub(super) fn pending(&self) -> impl Iterator<Item = &Value> {
        self.workload().filter(|pod| pod["status"]["phase"] == "Pending")
    }

    /// The Events that BigFleet recorded.
    pub(super) fn events(&self) -> Result<Vec<Value>> {
        let mut events = self.api.list("/api/v1/events")?;
        events.retain(|event| event["reportingComponent"].as_str().is_some_and(|by| by.contains("bigfleet")));
        Ok(events)
    }

    /// How many Pending pods have no Warning from BigFleet.
    pub(super) fn untold(&self) -> Result<usize> {
        if self.pending().next().is_none() {
            return Ok(0);
        }
        let events = self.events()?;
        let warnings = events.iter().filter(|event| event["type"] == "Warning");
        let warned: BTreeSet<&str> =
            warnings.filter_map(|event| event["involvedObject"]["uid"].as_str()).collect();
        Ok(self.pending().filter(|pod| !warned.contains(uid(pod))).count())
    }

    /// How many evictions the API server accepted from BigFleet.
    pub(super) fn evictions(&self) -> Result<usize> {
        let requests = audited(&self.plane.audit_log(), r#""subresource":"eviction""#)?;
        Ok(requests
            .iter()
            .filter(|r| r["responseStatus"]["code"].as_u64().is_some_and(|code| code < 300))
            .count())
    }

    /// The verb and resource of each request from BigFleet that RBAC denied.
    pub(super) fn forbidden(&self) -> Result<BTreeSet<(String, String)>> {
        forbidden(&self.plane.audit_log())
    }

    /// One line that changes whenever a pod, Node or UpcomingNode changes its state.
    pub(super) fn summary(&self) -> String {
        let node = |node: &Value| {
            let cordoned = if node["spec"]["unschedulable"] == true { "(cordoned)" } else { "" };
            let ready = if is_ready(node) { "" } else { "(NotReady)" };
            let pods = self.running().filter(|pod| node_of(pod) == name(node)).count();
            format!("{}{cordoned}{ready}:{pods}", name(node))
        };
        let mut phases = BTreeMap::<&str, usize>::new();
        for upcoming in &self.upcoming {
            *phases.entry(upcoming["status"]["phase"].as_str().unwrap_or("-")).or_default() += 1;
        }
        format!(
            "{}: running {} pending {} of {} | {} | {phases:?}",
            self.id,
            self.running().count(),
            self.pending().count(),
            self.workload().count(),
            self.nodes.iter().map(node).collect::<Vec<_>>().join(" "),
        )
    }
}
