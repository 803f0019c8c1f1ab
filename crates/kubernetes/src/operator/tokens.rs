//! Short-lived bootstrap tokens, minted in the background so that rendering never waits for the API server.

mod ledger;

use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_net::ids;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::api::{DeleteParams, ObjectMeta, PostParams};
use kube::{Api, Client};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use self::ledger::Ledger;
use crate::api_error;

/// The only namespace in which the API server looks for bootstrap tokens.
const NAMESPACE: &str = "kube-system";
const SECRET_PREFIX: &str = "bootstrap-token-";
const ALPHABET: &[u8; 36] = b"abcdefghijklmnopqrstuvwxyz0123456789";
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// A token with less remaining lifetime than this is not handed out.
const MIN_LIFE: Duration = Duration::from_secs(60);
const GROUP_PREFIX: &str = "system:bootstrappers:";

/// How bootstrap tokens are minted.
#[derive(Debug, Clone)]
pub struct Minting {
    ttl: Duration,
    groups: String,
}

impl Minting {
    /// A new token every half `ttl`, each valid for twice `ttl`. A machine therefore has at least 1.5 `ttl` to join, which
    /// with the default covers the 15 minutes of a single-use machine's launch.
    /// `groups` is a comma-separated list of the groups that a token authenticates as.
    ///
    /// # Errors
    /// A group is not one that Kubernetes allows for bootstrap tokens.
    pub fn new(ttl: Duration, groups: &str) -> Result<Self, String> {
        let is_name = |name: &str| {
            name.ends_with(|c: char| c.is_ascii_alphanumeric())
                && name.bytes().all(|byte| ALPHABET.contains(&byte) || b":-".contains(&byte))
        };
        let groups: Vec<&str> = groups.split(',').map(str::trim).collect();
        match groups.iter().find(|group| !group.strip_prefix(GROUP_PREFIX).is_some_and(is_name)) {
            Some(group) => Err(format!(
                "{group:?} must be {GROUP_PREFIX}NAME, with lower-case letters, digits, `:` and `-`"
            )),
            None => Ok(Self { ttl: ttl.max(Duration::from_secs(1)), groups: groups.join(",") }),
        }
    }

    fn life(&self) -> Duration {
        2 * self.ttl
    }

    fn period(&self) -> Duration {
        self.ttl / 2
    }
}

/// The newest token, and the error if the last attempt to mint one failed.
#[derive(Default)]
pub(super) struct Current {
    token: Option<(Arc<str>, Instant)>,
    /// The last moment at which the token may be handed out.
    usable_until: Option<Instant>,
    problem: Option<String>,
}

impl Current {
    /// Whether the first attempt has ended.
    pub(super) fn is_known(&self) -> bool {
        self.token.is_some() || self.problem.is_some()
    }

    /// Returns the token and its remaining lifetime.
    pub(super) fn get(&self) -> Result<(Arc<str>, Duration), String> {
        let now = Instant::now();
        match &self.token {
            Some((token, expires)) if Some(now) <= self.usable_until => Ok((token.clone(), *expires - now)),
            _ => Err(format!(
                "no bootstrap token: {}",
                self.problem.as_deref().unwrap_or("the API server has not answered yet")
            )),
        }
    }
}

/// Mints tokens and deletes them when they have expired, until it is dropped. Tokens that are still valid then stay,
/// because machines may be booting with them; the next process deletes those.
pub(super) async fn mint_forever(client: Client, minting: Minting, current: watch::Sender<Current>) {
    let secrets: Api<Secret> = Api::namespaced(client.clone(), NAMESPACE);
    let (mut backoff, mut ledger) = (Backoff::new(RETRY.0, RETRY.1), Ledger::new(client));
    loop {
        let began = Instant::now();
        let expires = began + minting.life();
        let next = match mint(&secrets, &minting).await {
            Ok((name, token, expiration)) => {
                tracing::info!(secret = name, "minted a bootstrap token");
                ledger.add(name, expiration);
                let usable_until = Some(expires - MIN_LIFE.min(minting.ttl / 2));
                current.send_replace(Current {
                    token: Some((token.into(), expires)),
                    usable_until,
                    problem: None,
                });
                backoff.reset();
                began + minting.period()
            }
            Err(problem) => {
                tracing::error!(
                    problem,
                    "cannot mint a bootstrap token; no machine can join once the last one expires"
                );
                current.send_modify(|current| current.problem = Some(problem));
                Instant::now() + backoff.next_delay_os()
            }
        };
        ledger.load().await;
        for name in ledger.expired(Timestamp::now()) {
            match secrets.delete(&name, &DeleteParams::default()).await {
                Err(kube::Error::Api(status)) if status.code == 404 => ledger.remove(&name),
                Err(error) => tracing::warn!(
                    secret = name,
                    error = explain(&error),
                    "cannot delete an expired bootstrap token"
                ),
                Ok(_) => ledger.remove(&name),
            }
        }
        ledger.save().await;
        sleep_until(next).await;
    }
}

/// Returns the Secret's name, the token and its expiration.
async fn mint(secrets: &Api<Secret>, minting: &Minting) -> Result<(String, String, Timestamp), String> {
    let (id, secret) = (random_text(6)?, random_text(16)?);
    let expiration =
        Timestamp::now().checked_add(minting.life()).map_err(|error| format!("--bootstrap-ttl: {error}"))?;
    let name = format!("{SECRET_PREFIX}{id}");
    let fields = [
        ("description", "Lets machines from BigFleet join"),
        ("token-id", &id),
        ("token-secret", &secret),
        ("expiration", &expiration.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()),
        ("auth-extra-groups", &minting.groups),
        ("usage-bootstrap-authentication", "true"),
        // kubeadm's token discovery needs cluster-info to be signed with the token.
        ("usage-bootstrap-signing", "true"),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()));
    let labels = [("app.kubernetes.io/managed-by".to_owned(), crate::crd::OPERATOR.to_owned())];
    let object = Secret {
        metadata: ObjectMeta {
            name: Some(name.clone()),
            labels: Some(labels.into()),
            ..ObjectMeta::default()
        },
        type_: Some("bootstrap.kubernetes.io/token".to_owned()),
        string_data: Some(fields.into()),
        ..Secret::default()
    };
    // A webhook's refusal may quote the object.
    let created = secrets.create(&PostParams::default(), &object).await;
    created.map_err(|error| explain(&error).replace(&secret, "[redacted]"))?;
    Ok((name, format!("{id}.{secret}"), expiration))
}

fn random_text(length: usize) -> Result<String, String> {
    let letter = |number: u64| char::from(ALPHABET[usize::try_from(number % 36).unwrap_or(0)]);
    (0..length).map(|_| ids::random_u64().map(letter).map_err(|error| error.to_string())).collect()
}

fn explain(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) if status.code == 403 => format!(
            "{}; the operator needs create and delete on Secrets in {NAMESPACE}: set bootstrap.mintTokens in its chart",
            status.message
        ),
        other => api_error::describe(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn with_the_default_ttl_a_token_outlasts_a_launch_until_it_is_replaced() {
        let minting = Minting::new(Duration::from_mins(10), "system:bootstrappers:test").unwrap();
        assert_eq!(minting.life(), Duration::from_mins(20));
        assert!(minting.life() - minting.period() >= Duration::from_mins(15));
    }
}
