//! The flags of a shard's named providers.

use std::path::PathBuf;

use bigfleet_net::tls::{Expect, Role, Tls};
use bigfleet_shard::options::Options;
use bigfleet_shard::providers::ProviderEntry;

use crate::config::kind::{
    Address, Bytes, Count, FilePath, Kind, Optional, PositiveDuration, ProviderName, Repeated, Switch,
};
use crate::config::settings;
use crate::outcome::Failure;
use crate::transport::{self, TlsFlags};

settings! {
    pub(crate) struct ProviderFlags {
        /// A named provider, beside or instead of --provider-addr. Repeat the flag, or separate entries with commas.
        /// Only clusters whose operator has the name in --providers get its machines
        "provider" => entries: Repeated<NamedAddress> = "",
        /// A setting of one named provider; may be repeated. The keys id and plaintext are as --provider-id and
        /// --provider-plaintext; tls-cert, tls-key, tls-ca, execute-concurrency and max-list-bytes override those flags
        "provider-option" => options: Repeated<NamedOption> = "",
        /// With several providers: how long one may not answer before demand goes to the others, how long it must then
        /// answer again, and how long the start waits for it
        "provider-failover-after" => failover_after: PositiveDuration = "60s",
        /// Start without these providers although they may have bound machines, which are then no longer managed
        "forget-providers" => forgotten: Repeated<ProviderName> = "",
    }
}

pub(crate) struct UnnamedAddress;

impl Kind for UnnamedAddress {
    type Value = Option<String>;
    const PLACEHOLDER: &'static str = Address::PLACEHOLDER;
    const REQUIRED_WITHOUT: Option<&'static str> = Some("provider");

    fn parse(text: &str) -> Result<Option<String>, String> {
        Optional::<Address>::parse(text)
    }
}

pub(crate) struct NamedAddress;

impl Kind for NamedAddress {
    type Value = ProviderEntry;
    const PLACEHOLDER: &'static str = "NAME=HOST:PORT";

    fn parse(text: &str) -> Result<ProviderEntry, String> {
        let (name, address) = text
            .split_once('=')
            .ok_or("is not NAME=HOST:PORT; give a provider without a name as --provider-addr")?;
        let name =
            ProviderName::parse(name).map_err(|problem| format!("begins with {name:?}, which {problem}"))?;
        let address = Address::parse(address).map_err(|problem| format!("has an address that {problem}"))?;
        Ok(ProviderEntry::new(name, address))
    }
}

pub(crate) struct NamedOption;

impl Kind for NamedOption {
    type Value = [String; 3];
    const PLACEHOLDER: &'static str = "NAME.KEY=VALUE";

    fn parse(text: &str) -> Result<[String; 3], String> {
        let parts = text.split_once('=').and_then(|(path, value)| Some((path.split_once('.')?, value)));
        let ((name, key), value) = parts.ok_or("is not NAME.KEY=VALUE")?;
        Ok([name, key, value].map(str::to_owned))
    }
}

/// The options of one provider that concern TLS.
#[derive(Default)]
struct Transport {
    id: Option<String>,
    plaintext: bool,
    cert: Option<PathBuf>,
    key: Option<PathBuf>,
    ca: Option<PathBuf>,
}

impl Transport {
    /// `own` is the shard's, loaded from `flags`.
    fn load(self, shard: &str, flags: &TlsFlags, own: Option<&Tls>) -> Result<Option<Tls>, String> {
        let has_files = self.cert.is_some() || self.key.is_some() || self.ca.is_some();
        let tls = match (self.plaintext, has_files) {
            (true, _) if has_files || flags.required => {
                return Err("plaintext contradicts the tls options and --require-tls; remove one".to_owned());
            }
            (true, _) => None,
            (false, false) => own.cloned(),
            (false, true) => {
                let files = TlsFlags {
                    cert: self.cert.or(flags.cert.clone()),
                    key: self.key.or(flags.key.clone()),
                    ca: self.ca.or(flags.ca.clone()),
                    crl: flags.crl.clone(),
                    denylist: flags.denylist.clone(),
                    required: true,
                };
                files.load_as(Role::Shard, shard).map_err(|failure| match failure {
                    Failure::Usage(message) => message,
                    other => format!("{other:?}"),
                })?
            }
        };
        let identity = self.id.map(|id| transport::identity(Role::Provider, &id)).transpose()?;
        if identity.is_some() && tls.is_none() {
            return Err(
                "only a certificate can prove an id; use TLS for this provider, or remove the id".to_owned()
            );
        }
        Ok(tls.map(|tls| tls.expecting(identity.map_or(Expect::Host, Expect::Identity))))
    }
}

impl ProviderFlags {
    /// Call it after `options.tls` has been loaded from `tls`.
    pub(super) fn apply(&self, options: &mut Options, tls: &TlsFlags) -> Result<(), Failure> {
        let usage =
            |place: &str, problem: &str| Failure::Usage(format!("--provider-option {place}: {problem}"));
        if let Some([name, ..]) =
            self.options.iter().find(|[name, ..]| self.entries.iter().all(|entry| entry.name != *name))
        {
            return Err(usage(name, "no --provider has this name; correct it"));
        }
        for mut entry in self.entries.iter().cloned() {
            let (name, mut transport) = (entry.name.clone(), Transport::default());
            for [_, key, value] in self.options.iter().filter(|[of, ..]| *of == name) {
                set(&mut entry, &mut transport, key, value)
                    .map_err(|problem| usage(&format!("{name}.{key}"), &problem))?;
            }
            entry.tls = transport
                .load(options.id.as_str(), tls, options.tls.as_ref())
                .map_err(|problem| usage(&name, &problem))?;
            options.providers.push(entry);
        }
        options.control.provider_failover_after = self.failover_after;
        options.forgotten_providers.clone_from(&self.forgotten);
        Ok(())
    }
}

fn set(entry: &mut ProviderEntry, transport: &mut Transport, key: &str, value: &str) -> Result<(), String> {
    match key {
        "id" => transport.id = Some(value.to_owned()),
        "plaintext" => transport.plaintext = Switch::parse(value)?,
        "tls-cert" => transport.cert = Some(FilePath::parse(value)?),
        "tls-key" => transport.key = Some(FilePath::parse(value)?),
        "tls-ca" => transport.ca = Some(FilePath::parse(value)?),
        "execute-concurrency" => entry.execute_concurrency = Some(Count::<usize, 1>::parse(value)?),
        "max-list-bytes" => entry.max_list_bytes = Some(Bytes::<{ 1 << 31 }>::parse(value)?),
        _ => {
            let known = "id, plaintext, tls-cert, tls-key, tls-ca, execute-concurrency or max-list-bytes";
            return Err(format!("is unknown; use {known}"));
        }
    }
    Ok(())
}

/// Checks the addresses without connecting. Must run on a tokio runtime.
pub(super) fn check_addresses(entries: &[ProviderEntry]) -> Result<(), Failure> {
    entries.iter().try_for_each(|entry| {
        let channel = bigfleet_net::channel::Options::with_tls(entry.tls.clone());
        let result = bigfleet_net::channel::connect_lazy(&entry.addr, &channel);
        result.map(drop).map_err(|error| Failure::Usage(format!("--provider {}: {error}", entry.name)))
    })
}
