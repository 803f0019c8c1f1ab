//! Checks that a kind may be listed and watched, by trying both.

use std::time::Duration;

use kube::Api;
use kube::api::{ListParams, WatchParams};

use super::kinds::Watched;
use super::progress::{Progress, RETRY, Stage, describe_rights};
use crate::api_error;
use crate::shell::Inner;

/// The delay before the first retry of a failed check.
const FIRST_RETRY: Duration = Duration::from_secs(1);

/// A feature may stay off for the life of its cluster.
pub(super) const OPTIONAL_RETRY: Duration = Duration::from_secs(60);

/// Waits until both permissions are granted. Until then, `progress` names the missing ones.
pub(super) async fn wait_until_granted<K: Watched>(inner: &Inner, progress: &Progress) {
    let mut pause = FIRST_RETRY;
    let mut refused_before = false;
    loop {
        match forbidden_verbs::<K>(inner).await {
            Ok(verbs) if verbs.is_empty() => return progress.set(inner, K::KIND, Stage::Listing),
            Ok(verbs) if refused_before => {
                progress.set(inner, K::KIND, Stage::Forbidden(describe_rights::<K>(&verbs)));
                pause = progress.retry;
            }
            // An API server that has just started refuses requests until it has loaded its roles. One refusal is
            // therefore not reported.
            Ok(_) => (refused_before, pause) = (true, FIRST_RETRY),
            Err(kube::Error::Api(status)) if status.code == 404 && progress.is_optional => {
                progress.set(
                    inner,
                    K::KIND,
                    Stage::Absent(format!("find {} in {}", K::KIND, K::API_VERSION)),
                );
                pause = OPTIONAL_RETRY;
            }
            Err(error) => {
                tracing::warn!(
                    kind = K::KIND,
                    error = api_error::describe(&error),
                    "cannot check the RBAC permissions to list and watch; retrying"
                );
                pause = bigfleet_net::backoff::exponential(pause, RETRY, 1);
            }
        }
        tokio::time::sleep(pause).await;
    }
}

async fn forbidden_verbs<K: Watched>(inner: &Inner) -> kube::Result<Vec<&'static str>> {
    let api: Api<K> = Api::all(inner.client.clone());
    let listed = unless_forbidden(api.list_metadata(&ListParams::default().limit(1)).await)?;
    // Watch from the list's version, so that the server sends no existing objects.
    let version = listed.as_ref().and_then(|list| list.metadata.resource_version.as_deref()).unwrap_or("0");
    let watched = unless_forbidden(api.watch_metadata(&WatchParams::default().timeout(1), version).await)?;
    let verbs = [("list", listed.is_none()), ("watch", watched.is_none())];
    Ok(verbs.into_iter().filter(|(_, forbidden)| *forbidden).map(|(verb, _)| verb).collect())
}

fn unless_forbidden<T>(result: kube::Result<T>) -> kube::Result<Option<T>> {
    match result {
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(None),
        result => result.map(Some),
    }
}
