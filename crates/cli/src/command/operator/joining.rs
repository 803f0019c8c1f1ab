//! The operator's flags for what machines boot with.

use std::path::PathBuf;
use std::time::Duration;

use bigfleet_kubernetes::operator::{Minting, external_endpoint, statics};
use bigfleet_operator::template::bootstrap::Bootstrap;
use bigfleet_operator::template::{NodeTaints, Template};
use bigfleet_types::ClusterId;

use crate::command::Failure;
use crate::config::{Flag, Kind, Values};

/// A token that lasts longer is no longer short-lived.
const LONGEST_TOKEN_TTL: Duration = Duration::from_hours(24);

pub(super) const FLAGS: &[Flag] = &[
    Flag {
        name: "bootstrap-template-file",
        kind: Kind::Path,
        default: Some(""),
        help: "The template of what machines boot with; without it they get a stub that joins nothing",
    },
    Flag {
        name: "bootstrap-ttl",
        kind: Kind::PositiveDuration,
        default: Some("600s"),
        help: "How long what a machine boots with may be used; a minted token lasts at least this long",
    },
    Flag {
        name: "mint-bootstrap-tokens",
        kind: Kind::Bool,
        default: Some("false"),
        help: "Create short-lived bootstrap tokens in kube-system for .Token",
    },
    Flag {
        name: "bootstrap-token-groups",
        kind: Kind::Required,
        default: Some("system:bootstrappers:bigfleet"),
        help: "The groups of minted tokens, separated by commas",
    },
    Flag {
        name: "api-server-endpoint",
        kind: Kind::Text,
        default: Some(""),
        help: "How machines reach the API server (.APIServerEndpoint); by default the kubeconfig's, or in a pod the cluster's published one",
    },
    Flag {
        name: "node-taints",
        kind: Kind::Text,
        default: Some(""),
        help: "The taints of new nodes (.Taints), separated by commas: KEY=VALUE:EFFECT, with @LABEL=VALUE for some machines only",
    },
];

/// The checked flags.
pub(super) struct Joining {
    template: Option<(PathBuf, Template)>,
    ttl: Duration,
    endpoint: Option<String>,
    taints: NodeTaints,
    pub(super) tokens: Option<Minting>,
}

impl Joining {
    pub(super) fn read(values: &Values) -> Result<Self, Failure> {
        let usage = |flag: &str, problem: &str| Failure::Usage(format!("--{flag}: {problem}"));
        let (path, ttl) = (values.path("bootstrap-template-file"), values.duration("bootstrap-ttl"));
        let tokens = match values.switch("mint-bootstrap-tokens") {
            false => None,
            true if path.is_none() => {
                return Err(usage(
                    "mint-bootstrap-tokens",
                    "nothing would use them; give --bootstrap-template-file too",
                ));
            }
            true if ttl > LONGEST_TOKEN_TTL => {
                return Err(usage("bootstrap-ttl", "must be at most 24h with minted tokens"));
            }
            true => Some(
                Minting::new(ttl, values.text("bootstrap-token-groups"))
                    .map_err(|problem| usage("bootstrap-token-groups", &problem))?,
            ),
        };
        let taints =
            values.text("node-taints").parse().map_err(|problem: String| usage("node-taints", &problem))?;
        let template = path.map(|path| Template::load(&path).map(|template| (path, template))).transpose();
        // The message already holds its cause.
        let template = template.map_err(|error| anyhow::anyhow!("{error}"))?;
        let endpoint = Some(values.text("api-server-endpoint").to_owned()).filter(|text| !text.is_empty());
        Ok(Self { template, ttl, endpoint, taints, tokens })
    }

    /// Fails when the template would fail for every machine.
    pub(super) async fn bootstrap(
        self,
        cluster: ClusterId,
        client: &kube::Client,
        config: &kube::Config,
    ) -> Result<Bootstrap, Failure> {
        let (path, template) = self.template.unzip();
        let endpoint = match self.endpoint {
            None if template.is_some() => external_endpoint(client, config).await,
            given => given,
        };
        let bootstrap = Bootstrap::new(cluster, template, statics(config, endpoint.as_deref()), self.ttl)
            .with_taints(self.taints);
        bootstrap.try_out(self.tokens.is_some()).map_err(|error| {
            anyhow::anyhow!("the bootstrap template {} is wrong: {error}", path.unwrap_or_default().display())
        })?;
        Ok(bootstrap)
    }
}
