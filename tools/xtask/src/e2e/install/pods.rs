//! Runs the pods of the charts as a kubelet would: with their arguments, environment, volumes, user and service account,
//! on a read-only root. All pods share one network, in which every Service name resolves to loopback. Each coordinator
//! has a loopback address of its own.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use base64::Engine as _;
use bigfleet_harness::{Process, http};
use serde_json::Value;

use super::super::kubectl::Kubectl;
use super::super::plane::Plane;
use super::super::world::name;
use super::NAMESPACE;

/// The directory in which `fakecloud`'s boot command writes the bootstrap data. It has this name both in the
/// run's folder and in the pod.
pub(super) const BOOTED: &str = "booted";

/// A pod's process.
struct Running {
    process: Process,
    pod: Value,
}

/// The processes of the pods in [`NAMESPACE`], by pod UID.
pub(in crate::e2e) struct Pods {
    kubectl: Kubectl,
    folder: PathBuf,
    server: String,
    /// The group of the processes on this machine, if it is not that of this program.
    group: Option<u32>,
    running: BTreeMap<String, Running>,
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

impl Pods {
    pub(in crate::e2e) fn new(plane: &Plane, folder: &Path) -> Self {
        let (kubectl, server) = (plane.admin().clone(), plane.server());
        Self { kubectl, folder: folder.to_owned(), server, group: None, running: BTreeMap::new() }
    }

    /// Runs the processes in a group of this machine, by which a firewall can recognise them. That needs root.
    pub(in crate::e2e) fn in_group(self, group: u32) -> Self {
        Self { group: Some(group), ..self }
    }

    /// Starts the pods that the scheduler has bound, and kills those that are gone. Fails when a process has ended.
    pub(super) fn sync(&mut self) -> Result<()> {
        self.sync_with(self.kubectl.list(&["pods", "-n", NAMESPACE])?)
    }

    /// Like [`Self::sync`], for a caller that has listed the pods.
    pub(in crate::e2e) fn sync_with(&mut self, mut pods: Vec<Value>) -> Result<()> {
        pods.retain(|pod| {
            // kwok completes the pod of a hook's Job by itself.
            let is_hook = pod["spec"]["restartPolicy"] == "Never";
            pod["spec"]["nodeName"].is_string() && pod["metadata"]["deletionTimestamp"].is_null() && !is_hook
        });
        self.running.retain(|uid, _| pods.iter().any(|pod| pod["metadata"]["uid"] == **uid));
        for pod in pods {
            let uid = text(&pod["metadata"]["uid"]).to_owned();
            // A replacement pod uses the same ports, so wait until the old one has released them.
            // So does a shard's standby, and the other process may not be listening yet.
            let address = metrics_address(&pod);
            let is_port_free = self.targets().all(|(_, taken)| taken != address)
                && std::net::TcpStream::connect(&address).is_err();
            if !self.running.contains_key(&uid) && is_port_free {
                let command = match self.command(&pod) {
                    // A kubelet waits for a Secret too.
                    Err(error) if error.to_string().contains("(NotFound): secrets") => continue,
                    command => command?,
                };
                let process = Process::start(name(&pod), command, &self.folder)?;
                self.running.insert(uid, Running { process, pod });
            }
        }
        self.running.values_mut().try_for_each(|running| running.process.check())
    }

    /// The job label and metrics address of each pod.
    pub(super) fn targets(&self) -> impl Iterator<Item = (&str, String)> {
        let pods = self.running.values().map(|running| &running.pod);
        pods.map(|pod| (text(&pod["metadata"]["labels"]["app.kubernetes.io/name"]), metrics_address(pod)))
    }

    /// The names of the pods that run.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.running.values().map(|running| name(&running.pod))
    }

    /// Fails unless `count` pods run and pass all their probes.
    pub(super) fn ready(&self, count: usize) -> Result<()> {
        if self.running.len() != count {
            bail!("{} pods run, not {count}", self.running.len());
        }
        for Running { pod, .. } in self.running.values() {
            for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
                let path = text(&pod["spec"]["containers"][0][probe]["httpGet"]["path"]);
                http::get(&metrics_address(pod), path)
                    .with_context(|| format!("{probe} of {}", name(pod)))?;
            }
        }
        Ok(())
    }

    fn command(&self, pod: &Value) -> Result<Command> {
        let container = &pod["spec"]["containers"][0];
        let mut command = Command::new("bwrap");
        if let Some(group) = self.group {
            command.gid(group);
        }
        command.args([
            "--die-with-parent",
            "--clearenv",
            "--unshare-user",
            "--cap-drop",
            "ALL",
            "--chdir",
            "/",
        ]);
        for (flag, field) in [("--uid", "runAsUser"), ("--gid", "runAsGroup")] {
            command.args([flag, &pod["spec"]["securityContext"][field].to_string()]);
        }
        command.args(["--ro-bind", "/proc", "/proc", "--dev", "/dev"]);
        let program = container["command"][0].as_str().unwrap_or("/bigfleet");
        command.arg("--ro-bind").arg(self.folder.join(format!("image/rootfs{program}"))).arg(program);
        command.arg("--ro-bind").arg(self.hosts_file(pod)?).arg("/etc/hosts");
        // The development build needs libraries, and fakecloud's hosts need a shell.
        let is_cloud = name(pod).contains("fakecloud");
        if is_cloud || !self.folder.join("layout").exists() {
            command.args(
                ["/bin", "/lib", "/lib64", "/usr"].iter().flat_map(|path| ["--ro-bind-try", path, path]),
            );
        }
        if is_cloud {
            std::fs::create_dir_all(self.folder.join(BOOTED))?;
            command.arg("--bind").arg(self.folder.join(BOOTED)).arg(format!("/{BOOTED}"));
        }
        for mount in items(&container["volumeMounts"]) {
            let volume = items(&pod["spec"]["volumes"]).find(|volume| volume["name"] == mount["name"]);
            let directory = self.volume(pod, volume.context("a mount has no volume")?)?;
            command.arg(if mount["readOnly"] == true { "--ro-bind" } else { "--bind" });
            command.arg(directory).arg(text(&mount["mountPath"]));
        }
        let port = self.server.rsplit(':').next().unwrap_or_default();
        command.args([
            "--setenv",
            "KUBERNETES_SERVICE_HOST",
            "localhost",
            "--setenv",
            "KUBERNETES_SERVICE_PORT",
            port,
        ]);
        let mut args: Vec<String> = items(&container["args"]).map(|arg| text(arg).to_owned()).collect();
        for variable in items(&container["env"]) {
            let value = variable["value"].as_str().unwrap_or_else(|| field(pod, &variable["valueFrom"]));
            command.args(["--setenv", text(&variable["name"]), value]);
            let reference = format!("$({})", text(&variable["name"]));
            args = args.iter().map(|arg| arg.replace(&reference, value)).collect();
        }
        if is_coordinator(name(pod)) {
            args =
                args.iter().map(|arg| arg.replacen("=:", &format!("={}:", address(name(pod))), 1)).collect();
        }
        // Without this, glibc returns only the first address of a name.
        command.args(["--setenv", "RESOLV_MULTI", "on"]);
        command.args(["--remount-ro", "/", program]).args(args);
        Ok(command)
    }

    /// Writes an `/etc/hosts` file with the names that the cluster's DNS would serve.
    fn hosts_file(&self, pod: &Value) -> Result<PathBuf> {
        let mut lines = vec!["127.0.0.1 localhost".to_owned()];
        for service in self.kubectl.list(&["services", "-n", NAMESPACE])? {
            let host = format!("{}.{NAMESPACE}.svc", name(&service));
            lines.push(format!("127.0.0.1 {host}"));
            if service["spec"]["clusterIP"] == "None" {
                let set = text(&service["spec"]["selector"]["app.kubernetes.io/name"]);
                lines.extend([
                    format!("127.0.0.1 {set}-0.{host}"),
                    format!("127.0.0.1 {set}-standby-0.{host}"),
                ]);
                let replicas = match is_coordinator(set) {
                    true => {
                        self.kubectl.get(&["statefulset", set, "-n", NAMESPACE])?["spec"]["replicas"].as_u64()
                    }
                    false => None,
                };
                let others = (1..replicas.unwrap_or(1)).map(|ordinal| format!("{set}-{ordinal}"));
                lines.extend(others.map(|other| format!("{} {other}.{host} {host}", address(&other))));
            }
        }
        let file = self.folder.join(format!("{}.hosts", name(pod)));
        std::fs::write(&file, lines.join("\n") + "\n")?;
        Ok(file)
    }

    fn volume(&self, pod: &Value, volume: &Value) -> Result<PathBuf> {
        let own = format!("{}/{}", text(&pod["metadata"]["uid"]), text(&volume["name"]));
        let claim = volume["persistentVolumeClaim"]["claimName"].as_str();
        let directory = self.folder.join("volumes").join(claim.unwrap_or(&own));
        std::fs::create_dir_all(&directory)?;
        for source in items(&volume["projected"]["sources"]).chain([volume]) {
            for (path, bytes) in self.files(pod, source)? {
                let path = directory.join(path);
                std::fs::create_dir_all(path.parent().unwrap_or(&directory))?;
                std::fs::write(path, bytes)?;
            }
        }
        Ok(directory)
    }

    /// The files of a volume or of one source of a projected volume.
    fn files(&self, pod: &Value, source: &Value) -> Result<Vec<(String, Vec<u8>)>> {
        let file = |item: &Value, bytes: &[u8]| (text(&item["path"]).to_owned(), bytes.to_vec());
        let downward = items(&source["downwardAPI"]["items"]);
        let mut files: Vec<_> = downward.map(|item| file(item, field(pod, item).as_bytes())).collect();
        if let Some(item) = source.get("serviceAccountToken") {
            let account = text(&pod["spec"]["serviceAccountName"]);
            files.push(file(
                item,
                self.kubectl.run(&["create", "token", account, "-n", NAMESPACE])?.trim().as_bytes(),
            ));
        }
        for kind in ["configMap", "secret"] {
            let Some(reference) = source.get(kind) else { continue };
            let object_name = reference["secretName"].as_str().unwrap_or_else(|| text(&reference["name"]));
            let object = match self.kubectl.get(&[kind, object_name, "-n", NAMESPACE]) {
                Err(_) if reference["optional"] == true => continue,
                object => object?,
            };
            for (key, value) in object["data"].as_object().into_iter().flatten() {
                let bytes = match kind {
                    "secret" => base64::engine::general_purpose::STANDARD.decode(text(value))?,
                    _ => text(value).into(),
                };
                match reference.get("items") {
                    None => files.push((key.clone(), bytes)),
                    Some(chosen) => files.extend(
                        items(chosen).find(|item| item["key"] == **key).map(|item| file(item, &bytes)),
                    ),
                }
            }
        }
        Ok(files)
    }
}

/// The pod's field that `selector.fieldRef` names.
fn field<'a>(pod: &'a Value, selector: &Value) -> &'a str {
    let path = text(&selector["fieldRef"]["fieldPath"]);
    match path.strip_prefix("metadata.labels['").and_then(|rest| rest.strip_suffix("']")) {
        Some(label) => text(&pod["metadata"]["labels"][label]),
        None => text(path.split('.').fold(pod, |value, key| &value[key])),
    }
}

fn metrics_address(pod: &Value) -> String {
    let port = items(&pod["spec"]["containers"][0]["ports"]).find(|port| port["name"] == "metrics");
    format!("{}:{}", address(name(pod)), port.map_or(&Value::Null, |port| &port["containerPort"]))
}

fn is_coordinator(name: &str) -> bool {
    name.contains("-coordinator")
}

/// The IP address of the pod with this name.
fn address(pod: &str) -> String {
    let ordinal =
        pod.rsplit('-').next().and_then(|last| last.parse::<u8>().ok()).filter(|_| is_coordinator(pod));
    format!("127.0.0.{}", 1 + ordinal.unwrap_or(0))
}
