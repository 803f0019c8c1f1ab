//! `bigfleet certs join-token`: the one value with which another cluster's operator joins the fleet.

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result};
use bigfleet_net::tls::{Identity, Role};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::installation::{self, Installation, TIMEOUT};
use super::secrets;
use crate::command::kubeconfig::connect_to;
use crate::console::print;
use crate::join_token::{JoinToken, fingerprint};
use crate::outcome::{Outcome, block_on, say};

const LONGEST: Duration = Duration::from_hours(30 * 24);

fn lifetime(text: &str) -> Result<Duration, &'static str> {
    let lifetime = bigfleet_types::duration::parse(text).ok();
    lifetime
        .filter(|time| !time.is_zero() && *time <= LONGEST)
        .ok_or("write a duration of up to 720h, such as 30m")
}

pub(super) fn command() -> Command {
    Command::new("join-token")
        .about("Print a token with which another cluster's operator joins this cluster's shard")
        .after_help(
            "Run it against the cluster that has the chart bigfleet-stack, and give the token to the chart bigfleet-operator \
             as joinToken. It works once, and only for this ID. A new token for an ID revokes the earlier one, and once a \
             cluster has joined with it, the earlier keys of that ID are refused.",
        )
        .args(installation::args())
        .args([
            Arg::new("ttl").long("ttl").value_name("DURATION").default_value("24h").value_parser(lifetime).help("How long the token can be used, up to 720h"),
            Arg::new("revoke").long("revoke").action(ArgAction::SetTrue).help("Revoke the token of this ID. A cluster that has joined stays connected"),
        ])
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let identity = matches.get_one::<Identity>("cluster").context("the cluster's id is missing")?;
    block_on(async {
        let (client, _) = connect_to(matches).await?;
        let token = tokio::time::timeout(TIMEOUT, Box::pin(token(client, matches, identity))).await;
        match token.context("the API server does not answer; check --kubeconfig")?? {
            Some(token) => print(&format!("{token}\n")),
            None => print(&format!("no join token for cluster {} is valid now\n", identity.id)),
        }
    })
}

/// `None` with `--revoke`.
async fn token(client: kube::Client, matches: &ArgMatches, identity: &Identity) -> Result<Option<String>> {
    let Installation { shard, address, authority, keys, .. } =
        Installation::find(client, matches, identity).await?;
    let cluster = identity.id.clone();
    if matches.get_flag("revoke") {
        return keys.set_token(&cluster, None).await.map(|()| None);
    }
    let until = SystemTime::now() + matches.get_one::<Duration>("ttl").copied().unwrap_or_default();
    let mut tls =
        secrets::issue(&authority, &Identity { role: Role::Join, id: cluster.clone() }, &[], until)?;
    let [ca, certificate, key] =
        ["ca.crt", "tls.crt", "tls.key"].map(|name| tls.remove(name).unwrap_or_default());
    let token = JoinToken { cluster, shard_addr: address?, shard_id: shard, ca, certificate, key };
    keys.set_token(&token.cluster, Some(&fingerprint(pem::parse(&token.certificate)?.contents()))).await?;
    if keys.read().await?.is_some_and(|keys| keys.knows(&token.cluster)) {
        say(&format!(
            "bigfleet: cluster {} has joined before; whoever uses this token replaces its key",
            token.cluster
        ));
    }
    token.encode().map(Some)
}
