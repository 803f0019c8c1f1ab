//! The names in a certificate, and those under which the charts use it.

use bigfleet_net::tls::{Identity, Role};

/// `kubectl bigfleet` finds the readonly certificate by this label, whose value is the role.
pub(super) const IDENTITY_LABEL: &str = "bigfleet.lucy.sh/identity";

pub(super) fn identity(text: &str) -> Result<Identity, &'static str> {
    Identity::of_uri(&format!("bigfleet://{}", text.trim_start_matches("bigfleet://"))).filter(|identity| identity.role != Role::Join).ok_or(
        "write admin, readonly, or ROLE/ID with the role cluster, shard, coordinator or provider and an id of \
         lower-case letters and digits, with `.` and `-` between them",
    )
}

pub(super) fn host(text: &str) -> Result<String, &'static str> {
    let is_label =
        |label: &str| !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
    let is_host =
        text.parse::<std::net::IpAddr>().is_ok() || text.trim_start_matches("*.").split('.').all(is_label);
    is_host.then(|| text.to_owned()).ok_or("write a DNS name or an IP address, without a scheme or a port")
}

/// The name of a pod's StatefulSet, and the pod's ordinal.
fn split_ordinal(id: &str) -> Option<(&str, &str)> {
    id.rsplit_once('-').filter(|(_, ordinal)| ordinal.parse::<u16>().is_ok())
}

/// The names under which the charts' Services reach a server. Loopback is for `kubectl port-forward`.
pub(super) fn service_names(identity: &Identity, namespace: &str) -> Vec<String> {
    let (id, role) = (&identity.id, identity.role.name());
    // With a chart's fullnameOverride, the id begins with another name than bigfleet.
    let renamed = split_ordinal(id).map(|(set, _)| set).filter(|set| set.ends_with(&format!("-{role}")));
    let set = renamed.map_or_else(|| format!("bigfleet-{role}"), str::to_owned);
    let services = match identity.role {
        Role::Shard => {
            let standby =
                split_ordinal(id).map(|(_, ordinal)| format!("{set}-standby-{ordinal}.{set}-headless"));
            [format!("{id}.{set}-headless"), set, id.clone()].into_iter().chain(standby).collect()
        }
        Role::Coordinator => vec![format!("{id}.{set}"), set],
        Role::Provider => vec![id.clone()],
        _ => return Vec::new(),
    };
    let forms = |service: &String| {
        ["", ".svc", ".svc.cluster.local"].map(|end| format!("{service}.{namespace}{end}"))
    };
    services.iter().flat_map(forms).chain(["localhost", "127.0.0.1", "::1"].map(str::to_owned)).collect()
}

/// The name that the charts expect by default.
pub(super) fn secret_name(identity: &Identity) -> Option<String> {
    match (identity.role, split_ordinal(&identity.id)) {
        (Role::Admin, _) => None,
        (Role::Readonly, _) => Some("bigfleet-dashboard-tls".to_owned()),
        (Role::Cluster, _) => Some("bigfleet-operator-tls".to_owned()),
        (_, Some((name, ordinal))) => Some(format!("{name}-tls-{ordinal}")),
        (_, None) => Some(format!("{}-tls", identity.id)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renamed_shard_has_the_names_of_its_own_services() {
        for (id, name) in [
            ("shard/bigfleet-shard-1", "bigfleet-shard-1.bigfleet-shard-headless.ns.svc"),
            ("shard/eu-shard-0", "eu-shard-0.eu-shard-headless.ns.svc"),
            ("shard/eu-shard-2", "eu-shard-standby-2.eu-shard-headless.ns.svc"),
            ("shard/eu-shard-0", "eu-shard.ns.svc"),
            ("shard/a-0", "bigfleet-shard.ns.svc"),
        ] {
            assert!(service_names(&identity(id).unwrap(), "ns").contains(&name.to_owned()), "{id}");
        }
    }
}
