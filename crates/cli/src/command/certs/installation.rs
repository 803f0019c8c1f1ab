//! Finds the shard and the CA of the chart `bigfleet-stack`, for a cluster that is to be added.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use bigfleet_net::tls::Identity;
use bigfleet_net::tls::issue::Authority;
use clap::{Arg, ArgMatches, value_parser};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Secret, Service};
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};

use super::cluster_keys::Record;
use super::names::{self, IDENTITY_LABEL};
use super::secrets::{self, ISSUED_TO};
use crate::command::kubeconfig::api_error;
use crate::config::kind::{Address, Kind as _};

const SHARDS: &str = "app.kubernetes.io/component=shard,app.kubernetes.io/part-of=bigfleet";
/// The limit of all calls of one command.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);

/// The arguments that [`Installation::find`] reads, and the cluster's identity as `cluster`.
pub(super) fn args() -> Vec<Arg> {
    let option = |name: &'static str, value: &'static str, help: &'static str| {
        Arg::new(name).long(name).value_name(value).help(help)
    };
    vec![
        Arg::new("cluster")
            .value_name("ID")
            .required(true)
            .value_parser(|id: &str| {
                names::identity(&format!("cluster/{id}"))
                    .map_err(|_| "write lower-case letters and digits, with `.` and `-` between them")
            })
            .help("ID of the new cluster in the fleet. It must not change during the cluster's life"),
        option(
            "shard-addr",
            "HOST:PORT",
            "Address at which the new cluster reaches the shard; defaults to that of its load balancer",
        )
        .value_parser(Address::parse),
        option("shard", "ORDINAL", "Shard that will serve the cluster")
            .default_value("0")
            .value_parser(value_parser!(u16)),
        option("kubeconfig", "PATH", "Kubeconfig file of the shard's cluster; defaults to $KUBECONFIG")
            .value_parser(value_parser!(PathBuf)),
        option(
            "context",
            "NAME",
            "The kubeconfig's context for the shard's cluster; defaults to its current one",
        ),
        option("namespace", "NAME", "Kubernetes namespace of the shard")
            .short('n')
            .default_value("bigfleet-system")
            .value_parser(names::host),
    ]
}

pub(super) struct Installation {
    /// The id of the shard that will serve the cluster.
    pub(super) shard: String,
    /// Where other clusters reach it.
    pub(super) address: Result<String>,
    pub(super) image: String,
    pub(super) authority: Authority,
    pub(super) keys: Record,
}

impl Installation {
    pub(super) async fn find(
        client: kube::Client,
        matches: &ArgMatches,
        identity: &Identity,
    ) -> Result<Self> {
        let number = |name| matches.get_one::<u16>(name).copied().unwrap_or_default();
        let namespace = matches.get_one::<String>("namespace").map_or("", String::as_str);

        let sets = Api::<StatefulSet>::namespaced(client.clone(), namespace);
        let sets = sets.list(&ListParams::default().labels(SHARDS)).await.map_err(api_error);
        let mut sets = sets.context("looking for the shard")?.items;
        sets.retain(|set| !set.name_any().ends_with("-shard-standby"));
        let [set] = &sets[..] else {
            bail!(
                "the namespace {namespace} does not have exactly one installation with shards; check --namespace and --kubeconfig"
            );
        };
        let shard = format!("{}-{}", set.name_any(), number("shard"));
        let service = Api::<Service>::namespaced(client.clone(), namespace).get_opt(&shard).await;
        let service =
            service.map_err(api_error)?.with_context(|| format!("--shard: there is no shard {shard}"))?;
        let address = matches.get_one::<String>("shard-addr").cloned().or_else(|| load_balancer(&service));
        let address = address.with_context(|| {
        format!(
            "the Service {shard} has no load balancer address, so other clusters cannot reach it; set the chart value \
             shard.service.type=LoadBalancer and wait for its address, or give --shard-addr"
        )
    });

        let stored = Api::<Secret>::namespaced(client, namespace);
        let local = stored.list(&ListParams::default().labels(&format!("{IDENTITY_LABEL}=cluster"))).await;
        let is_local = |secret: &Secret| secret.annotations().get(ISSUED_TO) == Some(&identity.to_string());
        if local.map_err(api_error)?.iter().any(is_local) {
            bail!("{} is the id of the shard's own cluster; choose another", identity.id);
        }
        let prefix = set.name_any().trim_end_matches("-shard").to_owned();
        let ca = format!("{prefix}-ca");
        let ca = stored.get_opt(&ca).await.map_err(api_error)?.with_context(|| {
        format!("there is no Secret {ca}; if you keep the CA in a directory, run `bigfleet certs {identity}` there")
    })?;
        let pod = set.spec.template.spec.as_ref();
        let image = pod.and_then(|pod| pod.containers.first()?.image.clone()).unwrap_or_default();
        let keys = Record::new(stored, format!("{prefix}-cluster-keys"));
        Ok(Self { shard, address, image, authority: secrets::authority(&ca)?, keys })
    }
}

fn load_balancer(service: &Service) -> Option<String> {
    let port = service.spec.as_ref()?.ports.as_ref()?.first()?.port;
    let ingress = service.status.as_ref()?.load_balancer.as_ref()?.ingress.as_ref()?.first()?;
    let host = ingress.hostname.as_ref().or(ingress.ip.as_ref())?;
    Some(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_load_balancer_is_reached_by_name_or_address() {
        for (ingress, address) in [
            (json!([]), None),
            (json!([{"hostname": "lb.example"}]), Some("lb.example:7780")),
            (json!([{"ip": "2001:db8::1"}]), Some("[2001:db8::1]:7780")),
        ] {
            let service = json!({"spec": {"ports": [{"port": 7780}]}, "status": {"loadBalancer": {"ingress": ingress}}});
            assert_eq!(load_balancer(&serde_json::from_value(service).unwrap()).as_deref(), address);
        }
    }
}
