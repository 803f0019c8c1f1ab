//! The operator's flags for the bootstrap data with which machines join the cluster.

use std::path::PathBuf;
use std::time::Duration;

use bigfleet_kubernetes::operator::{Minting, external_endpoint, statics};
use bigfleet_operator::template::bootstrap::Bootstrap;
use bigfleet_operator::template::{NodeTaints, Template};
use bigfleet_proto::validate::session::UNUSABLE_TTL;
use bigfleet_types::ClusterId;

use crate::config::kind::{FilePath, Line, Optional, PositiveDuration, ProviderName, Repeated, Switch, Text};
use crate::config::settings;
use crate::outcome::Failure;

/// Limits the harm that a leaked bootstrap token can do.
const LONGEST_TOKEN_TTL: Duration = Duration::from_hours(24);

settings! {
    pub(crate) struct JoiningFlags {
        /// Go template of a machine's bootstrap data, such as cloud-init. Without it, machines get a stub and do not
        /// join the cluster
        "bootstrap-template-file" => template_file: Optional<FilePath> = "",
        /// How long rendered bootstrap data stays valid; a token from --mint-bootstrap-tokens lasts at least this long
        "bootstrap-ttl" => ttl: PositiveDuration = "600s",
        /// Create short-lived bootstrap tokens in kube-system, for the template's .Token
        "mint-bootstrap-tokens" => mint_tokens: Switch = "false",
        /// Comma-separated groups of the tokens that --mint-bootstrap-tokens creates
        "bootstrap-token-groups" => token_groups: Line = "system:bootstrappers:bigfleet",
        /// API server endpoint for the template's .APIServerEndpoint; defaults to the kubeconfig's, or in a pod to the
        /// one that the cluster publishes
        "api-server-endpoint" => api_server_endpoint: Optional<Line> = "",
        /// Comma-separated taints of new nodes, for the template's .Taints: KEY=VALUE:EFFECT. Append @LABEL=VALUE to
        /// taint only machines with that label
        "node-taints" => node_taints: Text = "",
        /// The shard's providers whose machines can join this cluster, separated by commas; default is the one of
        /// --provider-addr. The template gets a machine's as .Provider
        "providers" => providers: Repeated<ProviderName> = "default",
    }
}

/// The validated flags.
pub(super) struct Joining {
    template: Option<(PathBuf, Template)>,
    ttl: Duration,
    endpoint: Option<String>,
    taints: NodeTaints,
    providers: Vec<String>,
    pub(super) tokens: Option<Minting>,
}

impl Joining {
    pub(super) fn read(flags: &JoiningFlags) -> Result<Self, Failure> {
        let usage = |flag: &str, problem: &str| Failure::Usage(format!("--{flag}: {problem}"));
        let (path, ttl) = (flags.template_file.clone(), flags.ttl);
        if ttl <= UNUSABLE_TTL {
            tracing::warn!(
                "--bootstrap-ttl is 30s or less, so bootstrap data expires before it is used; raise it"
            );
        }
        let tokens = match flags.mint_tokens {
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
                Minting::new(ttl, &flags.token_groups)
                    .map_err(|problem| usage("bootstrap-token-groups", &problem))?,
            ),
        };
        let taints = flags.node_taints.parse().map_err(|problem: String| usage("node-taints", &problem))?;
        let template = path.map(|path| Template::load(&path).map(|template| (path, template))).transpose();
        // The message already holds its cause.
        let template = template.map_err(|error| anyhow::anyhow!("{error}"))?;
        let endpoint = flags.api_server_endpoint.clone();
        Ok(Self { template, ttl, endpoint, taints, tokens, providers: flags.providers.clone() })
    }

    /// The template's text; empty without one.
    pub(super) fn template_source(&self) -> &str {
        self.template.as_ref().map_or("", |(_, template)| template.source())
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
            .with_taints(self.taints)
            .with_providers(&self.providers);
        bootstrap.try_out(self.tokens.is_some()).map_err(|error| {
            anyhow::anyhow!("the bootstrap template {} is wrong: {error}", path.unwrap_or_default().display())
        })?;
        Ok(bootstrap)
    }
}
