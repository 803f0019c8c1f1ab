//! Runs kubectl with one kubeconfig and parses its JSON output.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

/// The number of kubectl processes that `Kubectl::create` runs in parallel.
const LANES: usize = 4;

/// kubectl for one identity.
#[derive(Debug, Clone)]
pub(super) struct Kubectl {
    program: PathBuf,
    kubeconfig: PathBuf,
}

impl Kubectl {
    /// Creates a wrapper that runs `program` with `kubeconfig`.
    pub(super) fn new(program: PathBuf, kubeconfig: &Path) -> Self {
        Self { program, kubeconfig: kubeconfig.to_owned() }
    }

    /// The same program for another identity.
    pub(super) fn with_kubeconfig(&self, kubeconfig: &Path) -> Self {
        Self::new(self.program.clone(), kubeconfig)
    }

    /// The kubeconfig.
    pub(super) fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }

    /// Builds a kubectl command without running it.
    pub(super) fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(args).env("KUBECONFIG", &self.kubeconfig).env("KUBERC", "off");
        // A call is short and mostly start-up. On one thread and without garbage collection it takes a quarter less CPU.
        command.env("GOMAXPROCS", "1").env("GOGC", "off").env("GOMEMLIMIT", "512MiB");
        // Cache discovery data next to the kubeconfig instead of in the user's home directory.
        command.env("KUBECACHEDIR", self.kubeconfig.with_extension("cache"));
        command
    }

    /// Runs kubectl with `input` on stdin and returns its stdout.
    ///
    /// # Errors
    /// kubectl fails. The error contains its stderr.
    pub(super) fn call(&self, args: &[&str], input: &str) -> Result<String> {
        let shown = args.join(" ");
        let mut command = self.command(args);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child =
            command.spawn().with_context(|| format!("cannot start {}", self.program.display()))?;
        let mut pipe = child.stdin.take().context("no standard input")?;
        // Write and read concurrently, so that a long input and a long output cannot deadlock.
        let output = std::thread::scope(|scope| {
            let feed = scope.spawn(move || pipe.write_all(input.as_bytes()));
            let output = child.wait_with_output();
            // If kubectl fails early, the write fails too. The exit status reports the cause.
            let _ = feed.join();
            output
        })?;
        if !output.status.success() {
            bail!("kubectl {shown}: {}", String::from_utf8_lossy(&output.stderr).trim());
        }
        String::from_utf8(output.stdout).context("kubectl printed what is not UTF-8")
    }

    /// Runs kubectl without input.
    pub(super) fn run(&self, args: &[&str]) -> Result<String> {
        self.call(args, "")
    }

    /// One object or list.
    pub(super) fn get(&self, args: &[&str]) -> Result<Value> {
        let all: Vec<&str> = ["get", "-o", "json"].into_iter().chain(args.iter().copied()).collect();
        Ok(serde_json::from_str(&self.run(&all)?)?)
    }

    /// The items of a list.
    pub(super) fn list(&self, args: &[&str]) -> Result<Vec<Value>> {
        match self.get(args)?["items"].take() {
            Value::Array(items) => Ok(items),
            other => bail!("kubectl get {} gave no list but {other}", args.join(" ")),
        }
    }

    /// Creates or updates objects with server-side apply.
    pub(super) fn apply(&self, objects: &str) -> Result<String> {
        self.call(&["apply", "--server-side", "--force-conflicts", "--validate=strict", "-f", "-"], objects)
    }

    /// Creates many objects. kubectl limits itself to 50 requests a second, so several processes share the
    /// work.
    pub(super) fn create(&self, objects: &[Value]) -> Result<()> {
        let share = objects.len().div_ceil(LANES).max(1);
        std::thread::scope(|scope| {
            let lane =
                |some: &[Value]| self.call(&["create", "--validate=false", "-f", "-"], &list(some)).map(drop);
            let lanes: Vec<_> = objects.chunks(share).map(|some| scope.spawn(move || lane(some))).collect();
            lanes.into_iter().try_for_each(|lane| match lane.join() {
                Ok(result) => result,
                Err(_) => bail!("a thread that called kubectl panicked"),
            })
        })
    }

    /// Runs a command that must fail with an error that contains `because`.
    pub(super) fn refused(&self, args: &[&str], input: &str, because: &str) -> Result<()> {
        match self.call(args, input) {
            Ok(_) => bail!("`kubectl {}` was not refused; expected {because:?}", args.join(" ")),
            Err(error) if error.to_string().contains(because) => Ok(()),
            Err(error) => bail!("refused otherwise than by {because:?}: {error}"),
        }
    }
}

/// Wraps the objects in a Kubernetes `List`.
pub(super) fn list(items: &[Value]) -> String {
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}
