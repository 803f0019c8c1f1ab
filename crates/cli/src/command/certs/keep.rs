//! `bigfleet certs keep`: creates an installation's Secrets in its cluster, and renews the certificates.
//!
//! Helm cannot put an identity into a certificate, and what it generates differs each time that a chart is rendered.

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, bail};
use bigfleet_kubernetes::connect;
use bigfleet_net::admin::{self, BuildInfo, Pages, Readiness};
use bigfleet_net::listen;
use bigfleet_net::tls::{Identity, Role};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, ResourceExt as _};
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::cluster_keys::Record;
use super::issuer::Issuer;
use super::names::{self, IDENTITY_LABEL};
use super::secrets::{self, ISSUED_TO, apply, get, manifest, text};
use crate::config::kind::{Count, FilePath, Line, List, ListenOrOff, Optional, Text};
use crate::config::{Program, settings};
use crate::logging::LogFlags;
use crate::outcome::{Failure, Outcome, block_on, one_line};
use crate::stop::Signals;

const RENEW_AFTER: &str = "bigfleet.lucy.sh/renew-after";
/// The time between two checks, and the limit of one.
const INTERVAL: Duration = Duration::from_secs(60);
/// Short, because an installation's pods wait for the first check, and its Role may arrive after this pod.
const RETRY: Duration = Duration::from_secs(5);

settings! {
    pub(super) struct Flags {
        /// Kubeconfig file of the cluster; defaults to $KUBECONFIG, then to the pod's service account
        "kubeconfig" => kubeconfig: Optional<FilePath> = "",
        /// Kubernetes namespace of the Secrets and Services
        "namespace" => namespace: Line = "bigfleet-system",
        /// Secret with the CA's tls.crt and tls.key; a CA is created if there is none
        "ca-secret" => ca_secret: Line = "bigfleet-ca",
        /// Certificates to issue and renew, each as SECRET=IDENTITY
        "secrets" => secrets: List = "",
        /// Secret to create with a random token for the dashboard, unless it exists
        "token-secret" => token_secret: Text = "",
        /// Validity of the certificates in days, from 1 to 3650. They are renewed after two thirds of it
        "days" => days: Count<u16, 1> = "365",
        /// Address of the gRPC server at which shards renew the certificates of added clusters; 0 disables it
        "listen" => listen: ListenOrOff = "0",
        /// Secret in which the newest key of each cluster is recorded, with --listen. Shards mount it as --cluster-keys-file
        "keys-secret" => keys_secret: Line = "bigfleet-cluster-keys",
        /// Address of the HTTP server for metrics and health probes; 0 disables it
        "metrics-addr" => metrics_addr: ListenOrOff = "0",
    }
    include { log: LogFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "keep",
    about: "Keep a CA and certificates in a cluster's Secrets, and renew them; the chart bigfleet-stack runs this",
    common: &[],
    unsupported: &[],
    run,
};

fn wanted(flags: &Flags) -> Result<Vec<(String, Identity)>, Failure> {
    if flags.days > 3650 {
        return Err(Failure::Usage("--days must be at most 3650".to_owned()));
    }
    if flags.secrets.is_empty() && flags.token_secret.is_empty() {
        return Err(Failure::Usage("there is nothing to keep; give --secrets or --token-secret".to_owned()));
    }
    if flags.secrets.is_empty() && matches!(flags.listen, admin::Addr::On(_)) {
        return Err(Failure::Usage("--listen: there is no CA without --secrets; give that too".to_owned()));
    }
    let parse = |item: &String| {
        let wrong = |problem| Failure::Usage(format!("--secrets: {item:?}: {problem}"));
        let (secret, identity) = item.split_once('=').ok_or_else(|| wrong("write SECRET=IDENTITY"))?;
        if secret.is_empty() || secret == flags.ca_secret || secret == flags.keys_secret {
            return Err(wrong("name a Secret other than --ca-secret and --keys-secret"));
        }
        Ok((secret.to_owned(), names::identity(identity).map_err(wrong)?))
    };
    flags.secrets.iter().map(parse).collect()
}

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let wanted = wanted(flags)?;
    block_on(async {
        let mut signals = Signals::listen()?;
        let api = Api::namespaced(connect::client(flags.kubeconfig.as_deref()).await?, &flags.namespace);
        let readiness = Readiness::settable("the Secrets have not been checked yet");
        if let admin::Addr::On(addr) = &flags.metrics_addr {
            let (mut registry, build) = (Registry::default(), BuildInfo::this("certs"));
            build.register(&mut registry);
            let pages = Pages { registry: registry.into(), readiness: readiness.clone(), build };
            tokio::spawn(admin::Server::bind(addr, pages).await?.serve(CancellationToken::new()));
        }
        let keep = Box::pin(async {
            let (mut issuer, keys) = (None, Record::new(api.clone(), flags.keys_secret.clone()));
            loop {
                let checked =
                    tokio::time::timeout(INTERVAL, check(&api, flags, &wanted, &keys, &mut issuer)).await;
                if let Err(error) = checked.context("the API server does not answer").flatten() {
                    let error = one_line(&error);
                    tracing::error!(error, "cannot keep the Secrets; trying again");
                    readiness.set_unready(error);
                    tokio::time::sleep(RETRY).await;
                } else {
                    readiness.set_ready();
                    tokio::time::sleep(INTERVAL).await;
                }
            }
        });
        tokio::select! {
            () = keep => {}
            signal = signals.next() => tracing::info!(signal, "stopping"),
        }
        Ok(())
    })
}

async fn check(
    api: &Api<Secret>,
    flags: &Flags,
    wanted: &[(String, Identity)],
    keys: &Record,
    issuer: &mut Option<Issuer>,
) -> Result<()> {
    if !flags.token_secret.is_empty() && get(api, &flags.token_secret).await?.is_none() {
        let mut token = [0; 32];
        getrandom::fill(&mut token).context("cannot generate a token")?;
        apply(api, manifest(&flags.token_secret, "Opaque", &[("token", hex::encode(token))].into())).await?;
    }
    if wanted.is_empty() {
        return Ok(());
    }
    let ca = match get(api, &flags.ca_secret).await? {
        Some(ca) => ca,
        None => {
            let mut ca = manifest(&flags.ca_secret, "kubernetes.io/tls", &secrets::new_authority()?);
            // So that of two processes that both found none, the second fails instead of replacing the CA.
            ca["immutable"] = true.into();
            apply(api, ca).await?
        }
    };
    // One faulty Secret must not stop the renewal of the others.
    let mut result = serve_renewals(flags, wanted, &ca, keys, issuer).await;
    for (name, identity) in wanted {
        let renew = async {
            let existing = get(api, name).await?;
            if is_due(existing.as_ref(), identity, &ca, SystemTime::now())? {
                apply(
                    api,
                    certificate(name, identity, &ca, &flags.namespace, flags.days, SystemTime::now())?,
                )
                .await?;
            }
            Ok(())
        };
        result = result.and(renew.await);
    }
    result
}

/// Starts the server of `--listen`, or replaces one that is stale.
async fn serve_renewals(
    flags: &Flags,
    wanted: &[(String, Identity)],
    ca: &Secret,
    keys: &Record,
    issuer: &mut Option<Issuer>,
) -> Result<()> {
    let admin::Addr::On(addr) = &flags.listen else { return Ok(()) };
    if let Some(stale) = issuer.take_if(|issuer| issuer.is_stale(ca)) {
        stale.stop().await;
    }
    if issuer.is_none() {
        let kept = wanted.iter().map(|(_, identity)| identity.clone()).collect();
        *issuer = Some(Issuer::start(
            listen::bind_addr(addr).await.context("--listen")?,
            ca,
            kept,
            keys.clone(),
            Duration::from_hours(24 * u64::from(flags.days)),
        )?);
    }
    // Creates the Secret, and shows a missing permission in the readiness.
    keys.add(Vec::new()).await
}

/// Whether a Secret needs a new certificate. One that someone else has made is never replaced.
fn is_due(existing: Option<&Secret>, identity: &Identity, ca: &Secret, now: SystemTime) -> Result<bool> {
    let Some(secret) = existing else { return Ok(true) };
    let trusts_ca = secrets::authority(ca)?.is_in(text(secret, "ca.crt"));
    let Some(issued_to) = secret.annotations().get(ISSUED_TO) else {
        if !trusts_ca {
            let (name, ca) = (secret.name_any(), ca.name_any());
            bail!(
                "Secret {name} is from another CA than that in Secret {ca}; delete it, or put its CA there"
            );
        }
        return Ok(false);
    };
    let renew_after = secret.annotations().get(RENEW_AFTER).and_then(|time| time.parse::<Timestamp>().ok());
    // With the CA's own certificate, a public provider accepts every identity. All others need exactly that one.
    let has_wrong_bundle =
        text(secret, "ca.crt").contains(text(ca, "tls.crt").trim()) == (identity.role == Role::Provider);
    Ok(!trusts_ca
        || has_wrong_bundle
        || *issued_to != identity.to_string()
        || ["tls.crt", "tls.key"].iter().any(|key| text(secret, key).is_empty())
        || renew_after.is_none_or(|time| SystemTime::try_from(time).is_ok_and(|time| time <= now)))
}

fn certificate(
    name: &str,
    identity: &Identity,
    ca: &Secret,
    namespace: &str,
    days: u16,
    now: SystemTime,
) -> Result<Value> {
    let validity = Duration::from_hours(24 * u64::from(days));
    let hosts = names::service_names(identity, namespace);
    let data = secrets::issue(&secrets::authority(ca)?, identity, &hosts, now + validity)?;
    let mut secret = manifest(name, "kubernetes.io/tls", &data);
    let renew_after = Timestamp::try_from(now + validity * 2 / 3)?;
    secret["metadata"]["labels"][IDENTITY_LABEL] = identity.role.name().into();
    secret["metadata"]["annotations"] =
        json!({ISSUED_TO: identity.to_string(), RENEW_AFTER: format!("{renew_after:.0}")});
    Ok(secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_ca() -> Secret {
        serde_json::from_value(manifest("ca", "kubernetes.io/tls", &secrets::new_authority().unwrap()))
            .unwrap()
    }

    #[test]
    fn a_provider_that_would_accept_every_identity_gets_a_new_secret() {
        let (ca, now, provider) = (new_ca(), SystemTime::now(), names::identity("provider/p").unwrap());
        let mut secret: Secret =
            serde_json::from_value(certificate("s", &provider, &ca, "ns", 30, now).unwrap()).unwrap();
        assert!(!is_due(Some(&secret), &provider, &ca, now).unwrap());
        assert!(is_due(Some(&secret), &provider, &new_ca(), now).unwrap());
        let whole_ca = k8s_openapi::ByteString(text(&ca, "tls.crt").into());
        secret.data.as_mut().unwrap().insert("ca.crt".to_owned(), whole_ca);
        assert!(is_due(Some(&secret), &provider, &ca, now).unwrap());
    }

    #[test]
    fn a_certificate_is_replaced_only_when_it_is_old_or_wrong_and_ours() {
        let (ca, now, day) = (new_ca(), SystemTime::now(), Duration::from_hours(24));
        let [shard, other] = ["shard/a", "shard/b"].map(|text| names::identity(text).unwrap());
        let mut secret: Secret =
            serde_json::from_value(certificate("s", &shard, &ca, "ns", 30, now).unwrap()).unwrap();
        assert!(is_due(None, &shard, &ca, now).unwrap());
        assert!(!is_due(Some(&secret), &shard, &ca, now + day * 19).unwrap());
        assert!(is_due(Some(&secret), &shard, &ca, now + day * 21).unwrap());
        assert!(is_due(Some(&secret), &other, &ca, now).unwrap());
        assert!(is_due(Some(&secret), &shard, &new_ca(), now).unwrap());

        secret.annotations_mut().clear();
        assert!(!is_due(Some(&secret), &other, &ca, now + day * 21).unwrap());
        let error = is_due(Some(&secret), &shard, &new_ca(), now).unwrap_err();
        assert!(error.to_string().contains("Secret s is from another CA"), "{error}");
    }
}
