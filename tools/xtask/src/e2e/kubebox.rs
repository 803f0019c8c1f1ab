//! Builds the Kubernetes executables from `e2e/kubebox`, and caches them outside the checkout by a hash of their
//! sources.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use sha2::{Digest as _, Sha256};

use crate::workspace;

/// The source files that are hashed into the cache key, along with the Go version and the flags.
const INPUTS: [&str; 4] = ["go.mod", "go.sum", "main.go", "podresources.go"];
/// The names under which the multi-call executable can be run.
const NAMES: [&str; 8] = [
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kwok",
    "kubectl",
    "helm",
    "podresources",
];
/// The kwok stages that simulate kubelets. They are files in kwok's Go module.
const STAGES: [&str; 5] = [
    "node/fast/node-initialize",
    "node/heartbeat-with-lease/node-heartbeat-with-lease",
    "pod/fast/pod-ready",
    "pod/fast/pod-complete",
    "pod/fast/pod-delete",
];

/// A folder with all programs.
#[derive(Debug, Clone)]
pub(super) struct Kubebox {
    folder: PathBuf,
}

impl Kubebox {
    /// Finds the cached programs or builds them. The first build takes about ten minutes on two cores.
    ///
    /// # Errors
    /// Go is missing, or the build fails.
    pub(super) fn find_or_build() -> Result<Self> {
        let source = workspace::root().join("e2e/kubebox");
        let flags = link_flags(&source)?;
        let folder = cache()?.join(key(&source, &go_version()?, &flags)?);
        if !folder.join("kwok-stages.yaml").is_file() {
            println!("building Kubernetes, once on this machine: minutes to ten of them, 3.3 GiB of memory");
            build_folder(&folder, |partial| build_into(&source, &flags, partial))?;
        }
        Ok(Self { folder })
    }

    /// Finds or builds the executable that is kubelet and kubeadm, and returns its path.
    ///
    /// # Errors
    /// The build fails.
    pub(super) fn nodebox(&self) -> Result<PathBuf> {
        let source = workspace::root().join("e2e/kubebox");
        let main = std::fs::read(source.join("nodebox/main.go")).context("cannot read nodebox/main.go")?;
        // This folder's name covers the other inputs.
        let folder = self.folder.join(format!("nodebox-{}", hex::encode(&Sha256::digest(main)[..8])));
        if !folder.is_dir() {
            println!("building kubelet and kubeadm, once on this machine");
            let flags = link_flags(&source)?;
            build_folder(&folder, |partial| compile(&source, "./nodebox", &flags, &partial.join("nodebox")))?;
        }
        Ok(folder.join("nodebox"))
    }

    /// Returns the path of the program `name`.
    pub(super) fn program(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }
}

fn cache() -> Result<PathBuf> {
    let base = match std::env::var_os("XDG_CACHE_HOME").filter(|path| !path.is_empty()) {
        Some(path) => PathBuf::from(path),
        None => PathBuf::from(std::env::var_os("HOME").context("neither XDG_CACHE_HOME nor HOME is set")?)
            .join(".cache"),
    };
    Ok(base.join("bigfleet/kubebox"))
}

fn go<S: AsRef<OsStr>>(args: impl IntoIterator<Item = S>) -> Command {
    let mut go = Command::new("go");
    go.args(args);
    go.env("GOTOOLCHAIN", "local").env("GOWORK", "off").env("GOFLAGS", "").env("CGO_ENABLED", "0");
    go
}

fn go_version() -> Result<String> {
    let missing = "the local Kubernetes control plane is built with Go, and `go` cannot be run; \
                   install Go 1.27 or newer from https://go.dev/dl and put it on PATH";
    let output = go(["version"]).output().context(missing)?;
    if !output.status.success() {
        bail!("{missing} ({})", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Returns the linker flags. Kubernetes gets its version string from them.
fn link_flags(source: &Path) -> Result<String> {
    let text = std::fs::read_to_string(source.join("go.mod")).context("cannot read e2e/kubebox/go.mod")?;
    let version = text
        .lines()
        .find_map(|line| line.trim().strip_prefix("k8s.io/kubernetes v"))
        .context("e2e/kubebox/go.mod requires no k8s.io/kubernetes")?;
    let mut numbers = version.split('.');
    let (major, minor) = (numbers.next().unwrap_or_default(), numbers.next().unwrap_or_default());
    let set = |name: &str, value: &str| format!("-X k8s.io/component-base/version.{name}={value}");
    let version = set("gitVersion", &format!("v{version}"));
    Ok(format!("-s -w {version} {} {}", set("gitMajor", major), set("gitMinor", minor)))
}

fn key(source: &Path, go_version: &str, flags: &str) -> Result<String> {
    let mut hash = Sha256::new();
    for name in INPUTS {
        let bytes = std::fs::read(source.join(name)).with_context(|| format!("cannot read {name}"))?;
        hash.update(u64::try_from(bytes.len())?.to_le_bytes());
        hash.update(bytes);
    }
    for text in [go_version, flags].into_iter().chain(NAMES).chain(STAGES) {
        hash.update(text);
        hash.update([0]);
    }
    Ok(hex::encode(&hash.finalize()[..8]))
}

/// Makes a folder of the cache. `fill` gets an empty folder to write to.
pub(super) fn build_folder(folder: &Path, fill: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    let start = Instant::now();
    // Build in a sibling folder and rename it at the end, so that other runs never see a partial build.
    let partial = folder.with_extension(format!("partial.{}", std::process::id()));
    std::fs::create_dir_all(&partial).with_context(|| format!("cannot make {}", partial.display()))?;
    let result = fill(&partial).and_then(|()| {
        if folder.exists() {
            std::fs::remove_dir_all(folder)?;
        }
        std::fs::rename(&partial, folder).with_context(|| format!("cannot make {}", folder.display()))
    });
    if result.is_err() && partial.exists() {
        std::fs::remove_dir_all(&partial)?;
    }
    result?;
    println!("built in {:.1} minutes: {}", start.elapsed().as_secs_f64() / 60.0, folder.display());
    Ok(())
}

fn compile(source: &Path, package: &str, flags: &str, executable: &Path) -> Result<()> {
    // GOGC makes the compiler and linker collect garbage less often. Omitting DWARF saves a sixth of the
    // work.
    let mut build = go(["build", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags", flags, "-o"]);
    workspace::run(build.arg(executable).arg(package).current_dir(source).env("GOGC", "400"))
}

fn build_into(source: &Path, flags: &str, folder: &Path) -> Result<()> {
    compile(source, ".", flags, &folder.join("kubebox"))?;
    for name in NAMES {
        std::os::unix::fs::symlink("kubebox", folder.join(name))?;
    }
    let mut list = go(["list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/kwok"]);
    let output = list.current_dir(source).stderr(Stdio::inherit()).output()?;
    let module = PathBuf::from(String::from_utf8(output.stdout)?.trim());
    let mut stages = String::new();
    for name in STAGES {
        let file = module.join("kustomize/stage").join(name).with_extension("yaml");
        let text =
            std::fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
        stages.push_str("---\n");
        stages.push_str(&text);
    }
    Ok(std::fs::write(folder.join("kwok-stages.yaml"), stages)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_key_depends_on_every_input() {
        let source = workspace::root().join("e2e/kubebox");
        let copy = tempfile::tempdir().unwrap();
        for name in INPUTS {
            std::fs::copy(source.join(name), copy.path().join(name)).unwrap();
        }
        let base = key(copy.path(), "go1", "-s").unwrap();
        assert_eq!(base, key(&source, "go1", "-s").unwrap());
        assert_ne!(base, key(copy.path(), "go2", "-s").unwrap());
        assert_ne!(base, key(copy.path(), "go1", "-w").unwrap());
        for name in INPUTS {
            let file = copy.path().join(name);
            let text = std::fs::read_to_string(&file).unwrap();
            std::fs::write(&file, format!("{text}\n")).unwrap();
            assert_ne!(base, key(copy.path(), "go1", "-s").unwrap(), "{name}");
            std::fs::write(&file, text).unwrap();
        }
        assert!(key(Path::new("/nowhere"), "go1", "-s").is_err());
        // Every compiled file must be hashed.
        let mut compiled: Vec<String> = std::fs::read_dir(&source)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .filter(|name| name.ends_with(".go") || name.starts_with("go."))
            .collect();
        compiled.sort();
        let mut inputs = INPUTS.map(str::to_owned).to_vec();
        inputs.sort();
        assert_eq!(compiled, inputs);
    }

    #[test]
    fn link_flags_set_the_kubernetes_version() {
        let flags = link_flags(&workspace::root().join("e2e/kubebox")).unwrap();
        assert!(flags.contains("gitVersion=v1.") && flags.contains("gitMajor=1 "), "{flags}");
    }
}
