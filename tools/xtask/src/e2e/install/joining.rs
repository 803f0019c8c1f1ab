//! Adds a cluster with a join token, and tries the tokens that must not work.

use anyhow::{Context as _, Result, bail};

use super::super::world::ensure;
use super::{Installation, NAMESPACE, guide};

pub(super) fn wait_for_session(it: &mut Installation, cluster: &str, pods: usize) -> Result<()> {
    it.until("the new cluster to connect", |it| {
        it.pods.ready(pods)?;
        let sessions = it.shell("kubectl bigfleet sessions --output=json")?;
        sessions.contains(&format!("{cluster:?}")).then_some(()).context(sessions)
    })
}

/// Runs an operator that has no identity yet, with the token that a command prints.
fn is_refused(it: &Installation, token: &str, because: &str) -> Result<()> {
    it.kubectl.run(&[
        "delete",
        "secret",
        "bigfleet-operator-identity",
        "--ignore-not-found",
        "-n=default",
    ])?;
    let operator =
        "timeout 30 bigfleet operator --join-token-file=token --namespace=default --metrics-addr=0";
    match it.shell(&format!("({token}) >token && {operator}")) {
        Err(error) if error.to_string().contains(because) => Ok(()),
        other => bail!("the token of `{token}` must be refused with {because:?}, but gave {other:?}"),
    }
}

pub(super) fn check(it: &mut Installation, pods: usize) -> Result<()> {
    let install = guide::installing("join-token")?.replace("--kube-context east", "");
    it.shell(&install.replace("join-token east", "join-token north"))?;
    wait_for_session(it, "north", pods)?;
    let through_operator =
        it.shell("kubectl bigfleet sessions --shard-service=bigfleet-operator --output=json")?;
    ensure(through_operator.contains("\"north\"") && !through_operator.contains("\"local\""), || {
        through_operator
    })?;

    let used = format!(
        "kubectl get secret bigfleet-operator-join-token -n {NAMESPACE} -o go-template='{{{{.data.token | base64decode}}}}'"
    );
    is_refused(it, &used, "the join token is refused")?;
    let create = "bigfleet certs join-token south";
    is_refused(it, &format!("{create} && {create} --revoke >/dev/null"), "the join token is refused")?;
    is_refused(it, &format!("{create} && {create} >/dev/null"), "the join token is refused")?;
    is_refused(it, &format!("{create} --ttl=1s && sleep 2"), "expired")?;
    is_refused(it, &format!("{create} | cut -c1-200"), "join-token")?;

    // A restart needs no token.
    it.kubectl.run(&["delete", "secret/bigfleet-operator-join-token", "-n", NAMESPACE])?;
    let first = Vec::from_iter(it.pods.names().map(str::to_owned));
    it.kubectl.run(&["rollout", "restart", "deployment/bigfleet-operator", "-n", NAMESPACE])?;
    it.until("the operator to restart", |it| {
        ensure(it.pods.names().any(|pod| !first.iter().any(|old| old == pod)), || "it has not".to_owned())
    })?;
    wait_for_session(it, "north", pods)?;
    it.helm.run(&["uninstall", "bigfleet-operator"])?;
    it.until("the operator to end", |it| it.pods.ready(pods - 1))
}
