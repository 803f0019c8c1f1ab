//! `bigfleet certs add-cluster`: the certificate and settings with which another cluster's operator reaches a shard.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result};
use bigfleet_net::tls::Identity;
use bigfleet_net::tls::issue::write_private;
use clap::{Arg, ArgMatches, Command, value_parser};
use serde_json::{Value, json};

use super::installation::{self, Installation, TIMEOUT};
use super::secrets;
use crate::command::kubeconfig::connect_to;
use crate::console::print;
use crate::outcome::{Outcome, block_on};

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
        .args(installation::args())
        .args([
            option("out", "FILE", "File to write; defaults to certs/ID/values.yaml").value_parser(value_parser!(PathBuf)),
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
    let Installation { shard, address, image, authority, .. } =
        Installation::find(client, matches, identity).await?;
    let until = SystemTime::now() + Duration::from_hours(24 * u64::from(number("days")));
    let tls = secrets::issue(&authority, identity, &[], until)?;

    Ok(json!({
        "clusterID": identity.id,
        "shardAddress": address?,
        // The shard's certificate does not name its load balancer.
        "shardID": shard,
        "avoidManagedNodes": true,
        "image": image_values(&image),
        "tls": {"cert": tls.get("tls.crt"), "key": tls.get("tls.key"), "ca": tls.get("ca.crt")},
    }))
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
}
