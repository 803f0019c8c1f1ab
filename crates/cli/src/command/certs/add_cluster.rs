//! `bigfleet certs add-cluster`: the certificate and settings with which another cluster's operator reaches a shard.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, bail};
use bigfleet_net::tls::Identity;
use bigfleet_net::tls::issue::write_private;
use clap::{Arg, ArgMatches, Command, value_parser};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Secret, Service};
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use super::names::{self, IDENTITY_LABEL};
use super::secrets::{self, ISSUED_TO};
use crate::command::kubeconfig::{api_error, connect_to};
use crate::config::kind::{Address, Kind as _};
use crate::console::print;
use crate::outcome::{Outcome, block_on};

const SHARDS: &str = "app.kubernetes.io/component=shard,app.kubernetes.io/part-of=bigfleet";
const TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn command() -> Command {
    let option = |name: &'static str, value: &'static str, help: &'static str| {
        Arg::new(name).long(name).value_name(value).help(help)
    };
    Command::new("add-cluster")
        .about("Write the Helm values, with a certificate, that connect another cluster to this cluster's shard")
        .after_help(
            "Run it against the cluster that has the chart bigfleet-stack, then install the chart bigfleet-operator in \
             the new cluster with these values. The file holds a private key. The operator then renews its \
             certificate by itself. Run it again to replace a key: once the cluster has connected with the new one, its \
             earlier keys are refused.",
        )
        .args([
            Arg::new("cluster")
                .value_name("ID")
                .required(true)
                .value_parser(|id: &str| {
                    names::identity(&format!("cluster/{id}"))
                        .map_err(|_| "write lower-case letters and digits, with `.` and `-` between them")
                })
                .help("ID of the new cluster in the fleet. It must not change during the cluster's life"),
            option("out", "FILE", "File to write; defaults to certs/ID/values.yaml").value_parser(value_parser!(PathBuf)),
            option("shard-addr", "HOST:PORT", "Address at which the new cluster reaches the shard; defaults to that of its load balancer")
                .value_parser(Address::parse),
            option("shard", "ORDINAL", "Shard that will serve the cluster")
                .default_value("0")
                .value_parser(value_parser!(u16)),
            option("kubeconfig", "PATH", "Kubeconfig file of the shard's cluster; defaults to $KUBECONFIG")
                .value_parser(value_parser!(PathBuf)),
            option("context", "NAME", "The kubeconfig's context for the shard's cluster; defaults to its current one"),
            option("namespace", "NAME", "Kubernetes namespace of the shard")
                .short('n')
                .default_value("bigfleet-system")
                .value_parser(names::host),
            option("days", "N", "Validity of the certificate and of each renewal in days, from 1 to 3650")
                .default_value("365")
                .value_parser(value_parser!(u16).range(1..=3650)),
        ])
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let identity = matches.get_one::<Identity>("cluster").context("the cluster's id is missing")?;
    let default = PathBuf::from(format!("certs/{}/values.yaml", identity.id));
    // Joining `.` gives a bare file name a directory.
    let out = matches.get_one::<PathBuf>("out").map_or(default, |out| PathBuf::from(".").join(out));
    block_on(async {
        let (client, _) = connect_to(matches).await?;
        let values = tokio::time::timeout(TIMEOUT, Box::pin(values(client, matches, identity))).await;
        let values = values.context("the API server does not answer; check --kubeconfig")??;
        write_private(&out, &serde_saphyr::to_string(&values)?)?;
        print(&format!(
            "issued {identity} in {0}; in the new cluster, run:\n\n  helm install bigfleet-operator \
             deploy/helm/bigfleet-operator -n bigfleet-system --create-namespace -f {0} \
             --set bootstrap.distribution=kubeadm\n",
            out.display()
        ))
    })
}

async fn values(client: kube::Client, matches: &ArgMatches, identity: &Identity) -> Result<Value> {
    let number = |name| matches.get_one::<u16>(name).copied().unwrap_or_default();
    let namespace = matches.get_one::<String>("namespace").map_or("", String::as_str);

    let sets = Api::<StatefulSet>::namespaced(client.clone(), namespace);
    let sets = sets.list(&ListParams::default().labels(SHARDS)).await.map_err(api_error);
    let [set] = &sets.context("looking for the shard")?.items[..] else {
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
    })?;

    let stored = Api::<Secret>::namespaced(client, namespace);
    let local = stored.list(&ListParams::default().labels(&format!("{IDENTITY_LABEL}=cluster"))).await;
    let is_local = |secret: &Secret| secret.annotations().get(ISSUED_TO) == Some(&identity.to_string());
    if local.map_err(api_error)?.iter().any(is_local) {
        bail!("{} is the id of the shard's own cluster; choose another", identity.id);
    }
    let ca = format!("{}-ca", set.name_any().trim_end_matches("-shard"));
    let ca = stored.get_opt(&ca).await.map_err(api_error)?.with_context(|| {
        format!("there is no Secret {ca}; if you keep the CA in a directory, run `bigfleet certs {identity}` there")
    })?;
    let until = SystemTime::now() + Duration::from_hours(24 * u64::from(number("days")));
    let tls = secrets::issue(&secrets::authority(&ca)?, identity, &[], until)?;

    let pod = set.spec.template.spec.as_ref();
    let image = pod.and_then(|pod| pod.containers.first()?.image.as_deref()).unwrap_or_default();
    Ok(json!({
        "clusterID": identity.id,
        "shardAddress": address,
        // The shard's certificate does not name its load balancer.
        "shardID": shard,
        "avoidManagedNodes": true,
        "image": image_values(image),
        "tls": {"cert": tls.get("tls.crt"), "key": tls.get("tls.key"), "ca": tls.get("ca.crt")},
    }))
}

fn load_balancer(service: &Service) -> Option<String> {
    let port = service.spec.as_ref()?.ports.as_ref()?.first()?.port;
    let ingress = service.status.as_ref()?.load_balancer.as_ref()?.ingress.as_ref()?.first()?;
    let host = ingress.hostname.as_ref().or(ingress.ip.as_ref())?;
    Some(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
}

/// The chart values for an image. The default tag is left out, so that it follows the chart at an upgrade.
fn image_values(image: &str) -> Value {
    let (name, digest) = image.split_once('@').unwrap_or((image, ""));
    // A colon before a slash belongs to the registry's port.
    let (repository, tag) = name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((name, ""));
    let tag = if tag == concat!("v", env!("CARGO_PKG_VERSION")) { "" } else { tag };
    json!({"repository": repository, "tag": tag, "digest": digest})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_split_into_the_values_of_the_chart() {
        for (image, repository, tag, digest) in [
            ("r:5000/bigfleet:1.2@sha256:ab", "r:5000/bigfleet", "1.2", "sha256:ab"),
            ("r:5000/bigfleet", "r:5000/bigfleet", "", ""),
            (concat!("bigfleet:v", env!("CARGO_PKG_VERSION")), "bigfleet", "", ""),
        ] {
            assert_eq!(image_values(image), json!({"repository": repository, "tag": tag, "digest": digest}));
        }
    }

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
