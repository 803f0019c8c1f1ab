//! The program behind `bigfleet provider exec`, whose machines are the scene's hosts.
//!
//! It reads the catalogue for each operation, so a scene can change it. It appends each operation to `operations.log`,
//! and the output of the bootstrap data to the host's `/var/log/bootstrap.log`.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::host::Host;

const CATALOGUE: &str = "catalogue.json";
const OPERATIONS: &str = "operations.log";

/// The Configure of the public Hetzner provider: it writes the bootstrap data beside the image's hook, and runs that.
pub(super) const HETZNER_CONFIGURE: &str =
    "set -e; umask 077; cat >/opt/bigfleet/bootstrap.blob; /opt/bigfleet/bootstrap prod";
/// The Drain of the public Hetzner provider: what it runs on the host, with `GRACE` for the grace period.
pub(super) const HETZNER_DRAIN: &str = "set -euo pipefail; node=$(hostname -f 2>/dev/null || hostname); \
    kubectl cordon \"$node\" || true; \
    kubectl drain \"$node\" --ignore-daemonsets --delete-emptydir-data --grace-period=GRACE --timeout=GRACEs";

/// The provider's machines, all alike, and how their hosts behave.
#[derive(Debug, Clone)]
pub(super) struct Catalogue {
    /// The machines' ids are this and a number of three digits.
    pub(super) prefix: &'static str,
    pub(super) slots: usize,
    /// A spot host is deleted after one idle minute, and an on-demand host after ten.
    pub(super) capacity_type: &'static str,
    pub(super) labels: Value,
    pub(super) declared_memory: &'static str,
    /// What the kubelet finds.
    pub(super) memory_kb: u64,
    pub(super) can_delete: bool,
    /// If not 0, Create returns at once and the host boots this many seconds later.
    pub(super) boot_delay: u64,
    /// What Configure runs on the host, with the bootstrap data as its input.
    pub(super) configure: &'static str,
    /// What Drain runs on the host. If empty, the kubelet goes on.
    pub(super) drain: &'static str,
}

impl Default for Catalogue {
    fn default() -> Self {
        Self {
            prefix: "machine-",
            slots: 1,
            capacity_type: "on-demand",
            labels: json!({}),
            declared_memory: "4Gi",
            memory_kb: 4_400_000,
            can_delete: true,
            boot_delay: 0,
            configure: "sh",
            drain: "",
        }
    }
}

impl Catalogue {
    /// Replaces the catalogue of the scene in `folder`.
    pub(super) fn write(&self, folder: &Path) -> Result<()> {
        let machine = |slot: usize| {
            json!({
                "id": format!("{}{slot:03}", self.prefix), "instance_type": "small", "zone": "lab", "labels": self.labels,
                "capacity_type": self.capacity_type, "price_per_hour": 0.1,
                "interruption_probability": if self.capacity_type == "spot" { 0.01 } else { 0.0 },
                "resources": {"cpu": "2", "memory": self.declared_memory},
            })
        };
        let catalogue = json!({
            "machines": Vec::from_iter((0..self.slots).map(machine)), "can_delete": self.can_delete,
            "memory_kb": self.memory_kb, "boot_delay": self.boot_delay, "configure": self.configure, "drain": self.drain,
        });
        // A concurrent operation must not read half a file.
        let new = folder.join(CATALOGUE).with_extension("new");
        std::fs::write(&new, catalogue.to_string())?;
        Ok(std::fs::rename(new, folder.join(CATALOGUE))?)
    }
}

/// How often the provider has begun `operation`, such as `create`.
pub(super) fn count(folder: &Path, operation: &str) -> usize {
    let log = std::fs::read_to_string(folder.join(OPERATIONS)).unwrap_or_default();
    log.lines().filter(|line| line.split(' ').next() == Some(operation)).count()
}

/// Answers the request on the standard input.
///
/// # Errors
/// The operation fails.
pub(crate) fn run(folder: &Path) -> Result<()> {
    let request: Value = serde_json::from_reader(std::io::stdin().lock())?;
    let mut catalogue: Value = serde_json::from_slice(&std::fs::read(folder.join(CATALOGUE))?)?;
    let (operation, id) = (text(&request["operation"]), text(&request["machine"]["id"]));
    let host_of = |id: &str| Host::existing(folder).find(|host| host.machine().as_deref() == Some(id));
    let host = || host_of(id).with_context(|| format!("the host of {id} does not exist"));
    if operation != "describe" {
        let line = format!("{operation} {id} {}\n", text(&request["machine"]["cluster"]));
        append(&folder.join(OPERATIONS), line.as_bytes())?;
    }
    let mut response = json!({});
    match operation {
        "describe" => {
            for machine in catalogue["machines"].as_array_mut().into_iter().flatten() {
                machine["host"] = json!(host_of(text(&machine["id"])).as_ref().map(reference));
            }
            response = json!({"machines": catalogue["machines"], "can_delete": catalogue["can_delete"]});
        }
        "create" => response["host"] = reference(&create(folder, id, &catalogue)?),
        "configure" => {
            let (host, data) = (host()?, STANDARD.decode(text(&request["blob_base64"]))?);
            let output = host.call(text(&catalogue["configure"]), &data)?;
            append(&host.logs().join("bootstrap.log"), &[&output.stdout[..], &output.stderr].concat())?;
            pass_on(&output)?;
        }
        "drain" if catalogue["drain"] == "" => {}
        "drain" => {
            let grace = request["grace_seconds"].as_u64().unwrap_or_default().max(1).to_string();
            pass_on(&host()?.call(&text(&catalogue["drain"]).replace("GRACE", &grace), &[])?)?;
        }
        "delete" => host_of(id).map_or(Ok(()), |host| host.delete())?,
        _ => response["error"] = format!("unknown operation {operation}").into(),
    }
    println!("{response}");
    Ok(())
}

fn create(folder: &Path, id: &str, catalogue: &Value) -> Result<Host> {
    let host = Host::make(folder, id, catalogue["memory_kb"].as_u64().unwrap_or_default())?;
    if catalogue["boot_delay"] == 0 {
        host.power_on()?;
    } else {
        let (boot, mut later) = (host.command("on"), Command::new("sh"));
        later.args(["-c", r#"sleep "$0"; exec "$@""#, &catalogue["boot_delay"].to_string()]);
        later.arg(boot.get_program()).args(boot.get_args());
        later.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0).spawn()?;
    }
    Ok(host)
}

/// Exits as a failed script did, so that the provider kit has to find the cause in the script's own output.
fn pass_on(output: &Output) -> Result<()> {
    if !output.status.success() {
        std::io::stderr().write_all(&output.stderr)?;
        std::process::exit(output.status.code().unwrap_or(1));
    }
    Ok(())
}

fn reference(host: &Host) -> Value {
    json!({"reference": host.reference()})
}

fn append(file: &Path, bytes: &[u8]) -> Result<()> {
    Ok(File::options().create(true).append(true).open(file)?.write_all(bytes)?)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
