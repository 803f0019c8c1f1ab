//! The TLS flags that all programs share.

use bigfleet_net::tls::{Files, Guards, Identity, Role, Tls};

use crate::command::Failure;
use crate::config::{Flag, Kind, Values};

const fn path(name: &'static str, help: &'static str) -> Flag {
    Flag { name, kind: Kind::Path, default: Some(""), help }
}

pub(crate) const FLAGS: &[Flag] = &[
    path(
        "tls-cert",
        "Certificate chain (PEM) for mutual TLS; with --tls-key and --tls-ca, or none of them for plaintext; {id} in a path is this process's id",
    ),
    path("tls-key", "Private key of --tls-cert (PEM)"),
    path("tls-ca", "Authorities that sign peers' certificates (PEM)"),
    path("tls-crl", "Revoked certificates (PEM); reloaded when it changes, and their connections end"),
    path(
        "identity-denylist",
        "Identities bigfleet://ROLE/ID that are refused, one a line; reloaded likewise",
    ),
    Flag {
        name: "require-tls",
        kind: Kind::Bool,
        default: Some("false"),
        help: "Refuse to start in plaintext",
    },
];

fn usage(error: bigfleet_net::tls::Error) -> Failure {
    Failure::Usage(error.to_string())
}

pub(crate) fn guards(values: &Values) -> Guards {
    Guards { crl: values.path("tls-crl"), denylist: values.path("identity-denylist") }
}

/// TLS as [`FLAGS`] ask for it, with an unexpired certificate of any identity. `id` replaces `{id}` in the paths.
pub(crate) fn load(values: &Values, id: &str) -> Result<Option<Tls>, Failure> {
    let files = Files::from_flags(values.path("tls-cert"), values.path("tls-key"), values.path("tls-ca"));
    let files = files.map_err(usage)?.map(|files| files.of_id(id));
    let tls = Tls::from_flags(files, guards(values), values.switch("require-tls")).map_err(usage)?;
    tls.iter().try_for_each(|tls| tls.require_identity(Vec::new())).map_err(usage)?;
    Ok(tls)
}

/// As [`load`], for a process whose certificate must be that of `role/id`. A replica may carry `admin` instead.
pub(crate) fn load_as(values: &Values, role: Role, id: &str) -> Result<Option<Tls>, Failure> {
    let Some(tls) = load(values, id)? else { return Ok(None) };
    let mut identities = vec![identity(role, id).map_err(Failure::Usage)?];
    identities.extend((role == Role::Coordinator).then(|| Identity { role: Role::Admin, id: String::new() }));
    tls.require_identity(identities).map_err(usage)?;
    Ok(Some(tls))
}

/// `role/id`, if a certificate can have it.
pub(crate) fn identity(role: Role, id: &str) -> Result<Identity, String> {
    Identity::of_uri(&format!("bigfleet://{}/{id}", role.name())).ok_or_else(|| {
        format!(
            "the {} id {id:?} cannot be used with TLS; use lower-case letters and digits, with `.` and `-` between them",
            role.name()
        )
    })
}

/// The identity that a flag such as `--provider-id` demands of a server, if it is set.
pub(crate) fn demanded(values: &Values, flag: &str, role: Role) -> Result<Option<Identity>, Failure> {
    match values.text(flag) {
        "" => Ok(None),
        _ if values.path("tls-cert").is_none() => Err(Failure::Usage(format!(
            "--{flag}: only a certificate can prove an id; give --tls-cert, --tls-key and --tls-ca too"
        ))),
        id => identity(role, id).map(Some).map_err(|problem| Failure::Usage(format!("--{flag}: {problem}"))),
    }
}

/// Call it once the settings are accepted, so that an error in them is the only output.
pub(crate) fn warn_of_plaintext(tls: Option<&Tls>) {
    if tls.is_none() {
        tracing::warn!(
            "no TLS: peers are not authenticated and traffic is not encrypted; run on a trusted network, or give \
             --tls-cert, --tls-key and --tls-ca (see `bigfleet certs --help`)"
        );
    }
}
