//! Bootstrap blobs: a template and the values that it may use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::{BootstrapRequest, NodeSelectorRequirement, Taint};
use bigfleet_types::{ClusterId, keys, provider};
use bytes::Bytes;

use super::untrusted::Untrusted;
use super::{NodeTaints, RenderError, Template, Value, eval};
use crate::core::bootstrap::kubelet_version;
use crate::io::{Render, Rendered};
use crate::node_labels;
use crate::node_taints;

const NO_TOKEN: &str = ".Token has no value: start the operator with --mint-bootstrap-tokens";
const NO_ENDPOINT: &str = ".APIServerEndpoint has no value: set --api-server-endpoint";
const NO_BUNDLE: &str = ".CABundle has no value: the kubeconfig names no certificate authority";
const NO_HASH: &str = ".CAHash has no value: the kubeconfig names no certificate authority";

/// Template values that do not come from the request. Printing one that is `None` is a render error.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Statics {
    /// `.Token`, a secret.
    pub token: Option<String>,
    /// `.APIServerEndpoint`.
    pub api_server_endpoint: Option<String>,
    /// `.CABundle`.
    pub ca_bundle: Option<String>,
    /// `.CAHash`.
    pub ca_hash: Option<String>,
    /// `.KubernetesVersion`, the API server's, such as `v1.33.1`.
    pub kubernetes_version: Option<String>,
}

/// Why no blob could be rendered. The message is sent to the shard.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BootstrapError {
    /// The template could not be rendered.
    #[error(transparent)]
    Render(#[from] RenderError),
    /// The API server supports none of the listed kubelet versions.
    #[error("{0}")]
    Kubelet(String),
}

/// Renders bootstrap blobs for one cluster. Pure: no I/O, no clock.
#[derive(Debug, Clone)]
pub struct Bootstrap {
    cluster: ClusterId,
    template: Option<Arc<Template>>,
    statics: Statics,
    taints: Arc<NodeTaints>,
    providers: Arc<[String]>,
    ttl: Duration,
}

impl Bootstrap {
    /// Creates a renderer for `template`, whose blobs are valid for `ttl` (at least a second). Without a
    /// template it logs a warning and renders a stub that cannot join the cluster.
    #[must_use]
    pub fn new(cluster: ClusterId, template: Option<Template>, statics: Statics, ttl: Duration) -> Self {
        if template.is_none() {
            tracing::warn!(%cluster, "no bootstrap template: machines get a stub that cannot join the cluster");
        }
        let ttl = ttl.max(Duration::from_secs(1));
        Self {
            cluster,
            template: template.map(Arc::new),
            statics,
            taints: Arc::default(),
            providers: Arc::default(),
            ttl,
        }
    }

    /// Adds these taints to those that a request carries.
    #[must_use]
    pub fn with_taints(self, taints: NodeTaints) -> Self {
        Self { taints: Arc::new(taints), ..self }
    }

    /// Sets [`Render::providers`].
    #[must_use]
    pub fn with_providers(self, providers: &[String]) -> Self {
        Self { providers: providers.into(), ..self }
    }

    /// Uses a token that is valid for `ttl` from now.
    #[must_use]
    pub fn with_token(mut self, token: &str, ttl: Duration) -> Self {
        self.statics.token = Some(token.to_owned());
        Self { ttl, ..self }
    }

    /// Renders sample requests, to detect at start-up the errors that would affect every machine.
    ///
    /// `with_token` is whether tokens will be supplied. Other failures may depend on the sample and are only
    /// logged.
    ///
    /// # Errors
    /// Fails if the template uses a field that does not exist or has no configured value.
    pub fn try_out(&self, with_token: bool) -> Result<(), RenderError> {
        let mut trial = self.for_version(Some("v1.31.0".to_owned()));
        if with_token {
            trial = trial.with_token("abcdef.0123456789abcdef", self.ttl);
        }
        let bare = BootstrapRequest { machine_id: "machine-1".to_owned(), ..BootstrapRequest::default() };
        let requirement = NodeSelectorRequirement {
            key: keys::ZONE.to_owned(),
            operator: Operator::In.into(),
            values: vec!["zone-a".to_owned()],
        };
        let full = BootstrapRequest {
            requirements: vec![requirement],
            labels: [keys::ZONE, keys::INSTANCE_TYPE].map(|key| (key.to_owned(), "sample".to_owned())).into(),
            taints: vec![Taint {
                key: "sample".to_owned(),
                value: "true".to_owned(),
                effect: "NoSchedule".to_owned(),
            }],
            ..bare.clone()
        };
        let is_certain = |problem: &str| {
            problem.starts_with(eval::UNKNOWN_FIELD)
                || [NO_TOKEN, NO_ENDPOINT, NO_BUNDLE, NO_HASH].contains(&problem)
        };
        let unnamed = self.providers.is_empty().then_some(provider::DEFAULT);
        let samples = self.providers.iter().map(String::as_str).chain(unnamed).flat_map(|name| {
            [(bare.clone(), false), (full.clone(), true)].map(|(mut sample, is_typical)| {
                sample.labels.extend(
                    (name != provider::DEFAULT).then(|| (keys::PROVIDER.to_owned(), name.to_owned())),
                );
                (sample, is_typical)
            })
        });
        for (sample, is_typical) in samples {
            let error = match trial.blob(&sample) {
                Err(BootstrapError::Render(error)) => error,
                Ok(rendered) if is_typical && has_crlf_script(&rendered.user_data) => {
                    tracing::warn!(
                        "the bootstrap template produces a script with Windows line ends (CRLF), which will not run; save the template with LF"
                    );
                    continue;
                }
                _ => continue,
            };
            if matches!(&error, RenderError::Failed { problem, .. } if is_certain(problem)) {
                return Err(error);
            }
            if is_typical {
                tracing::warn!(%error, "the bootstrap template fails for a sample machine");
            }
        }
        Ok(())
    }

    /// Returns a copy for an API server of this version.
    #[must_use]
    pub fn for_version(&self, kubernetes_version: Option<String>) -> Self {
        let statics = Statics { kubernetes_version, ..self.statics.clone() };
        Self { statics, ..self.clone() }
    }

    /// Renders the blob for one request. The core checks the request's cluster ID and the blob's size.
    ///
    /// # Errors
    /// See [`BootstrapError`]. Retrying the same request does not help.
    pub fn blob(&self, request: &BootstrapRequest) -> Result<Rendered, BootstrapError> {
        let text = match &self.template {
            None => format!("#cloud-config\n# stub for cluster {}: it joins nothing\n", self.cluster),
            Some(template) => {
                let mut untrusted = Untrusted::default();
                let data = self.data(request, self.kubelet(request)?, &mut untrusted);
                eval::render(&template.nodes, &data, untrusted)?
            }
        };
        Ok(Rendered { user_data: Bytes::from(text), ttl: self.ttl })
    }

    /// The requested kubelet version, defaulting to the API server's. `None` if the server's version is
    /// unknown.
    fn kubelet(&self, request: &BootstrapRequest) -> Result<Option<String>, BootstrapError> {
        let Some(server) = &self.statics.kubernetes_version else {
            return Ok(None);
        };
        let asked = kubelet_version(&request.requirements, Some(server)).map_err(BootstrapError::Kubelet)?;
        Ok(Some(asked.unwrap_or_else(|| server.clone())))
    }

    fn data(&self, request: &BootstrapRequest, kubelet: Option<String>, untrusted: &mut Untrusted) -> Value {
        let record = |fields: [(&'static str, Value); 3]| Value::Record(fields.into());
        let requirement = |requirement: &NodeSelectorRequirement| {
            record([
                ("Key", untrusted.text(&requirement.key)),
                ("Operator", Value::text(operator_name(requirement.operator()))),
                (
                    "Values",
                    Value::List(requirement.values.iter().map(|value| untrusted.text(value)).collect()),
                ),
            ])
        };
        let requirements = Value::List(request.requirements.iter().map(requirement).collect());
        let declared = Vec::from_iter(node_taints::declared(&request.labels));
        let mut taints: Vec<&Taint> = request
            .taints
            .iter()
            .filter(|taint| node_taints::is_valid(taint))
            .chain(&declared)
            .chain(self.taints.of(&request.labels))
            .collect();
        // The API server rejects a Node with two taints of the same key and effect.
        let mut seen = BTreeSet::new();
        taints.retain(|taint| seen.insert((&taint.key, &taint.effect)));
        let taint = |Taint { key, value, effect }: &Taint| {
            record([
                ("Key", Value::text(key)),
                ("Value", Value::text(value)),
                ("Effect", Value::text(effect)),
            ])
        };
        let mut labels: BTreeMap<String, String> = request.labels.clone();
        labels.retain(|key, value| node_labels::is_set_by_kubelet(key, value));
        let own = (!request.machine_id.is_empty()).then(|| node_labels::of_machine(&request.machine_id));
        let own = own.as_ref().map(|(key, value)| (*key, value.as_str()));
        let others = labels
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
            .filter(|(key, _)| ![keys::MACHINE_ID, keys::MACHINE_HASH].contains(key));
        let label_list =
            Vec::from_iter(own.into_iter().chain(others).map(|(key, value)| format!("{key}={value}")));
        let machine = match request.machine_id.as_str() {
            "" => Value::Absent(".MachineID has no value: the shard named no machine"),
            id => untrusted.text(id),
        };
        let provider = node_labels::provider(&request.labels);
        let bare_id = match provider::bare_id(provider, &request.machine_id) {
            None | Some("") => machine.clone(),
            Some(id) => untrusted.text(id),
        };
        let kubelet = match kubelet {
            Some(version) => untrusted.text(&version),
            None => Value::Absent(".KubeletVersion has no value: the API server's version is not known"),
        };
        let or_absent =
            |value: &Option<String>, reason| value.as_deref().map_or(Value::Absent(reason), Value::text);
        let s = &self.statics;
        let no_version = ".KubernetesVersion has no value: the API server's version is not known";
        Value::Record(
            [
                ("ClusterID", Value::text(self.cluster.as_str())),
                ("MachineID", machine),
                ("Provider", untrusted.text(provider)),
                ("ProviderMachineID", bare_id),
                ("Requirements", requirements),
                ("NodeLabels", Value::Map(Arc::new(labels))),
                ("KubeletLabels", Value::text(&label_list.join(","))),
                ("Taints", Value::List(taints.into_iter().map(taint).collect())),
                ("Token", or_absent(&s.token, NO_TOKEN)),
                ("APIServerEndpoint", or_absent(&s.api_server_endpoint, NO_ENDPOINT)),
                ("CABundle", or_absent(&s.ca_bundle, NO_BUNDLE)),
                ("CAHash", or_absent(&s.ca_hash, NO_HASH)),
                ("KubernetesVersion", or_absent(&s.kubernetes_version, no_version)),
                ("KubeletVersion", kubelet),
            ]
            .into(),
        )
    }
}

impl Render for Bootstrap {
    fn providers(&self) -> Vec<String> {
        self.providers.to_vec()
    }

    fn render(&self, request: &BootstrapRequest) -> Result<Rendered, String> {
        self.blob(request).map_err(|error| error.to_string())
    }
}

/// Whether a `#!` line ends in CRLF. Loading converts only a template that begins with that line.
fn has_crlf_script(blob: &[u8]) -> bool {
    blob.split(|byte| *byte == b'\n').any(|line| line.starts_with(b"#!") && line.ends_with(b"\r"))
}

/// The operator's name as in node selectors, which BigFleet extends with `Same`.
fn operator_name(operator: Operator) -> &'static str {
    match operator {
        Operator::Unspecified => "Unspecified",
        Operator::In => "In",
        Operator::NotIn => "NotIn",
        Operator::Exists => "Exists",
        Operator::DoesNotExist => "DoesNotExist",
        Operator::Same => "Same",
    }
}
