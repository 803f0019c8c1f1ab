//! Child processes and their CPU time, memory and metrics.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{ExitCode, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use http_body_util::BodyExt;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, setrlimit};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};

/// The unit of the times in `/proc/PID/stat`, which Linux fixes at 100 Hz.
const TICK: Duration = Duration::from_millis(10);

/// Raises this process's open-file limit to the hard limit, because each session needs a socket. Children
/// inherit the limit, which an older shard does not raise itself.
///
/// # Errors
/// When the kernel refuses.
pub fn raise_open_file_limit() -> Result<()> {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files })
        .context("cannot raise the open-file limit")
}

/// Returns the path of the `bigfleet` executable in this program's directory.
///
/// # Errors
/// When this program's path is unknown.
pub fn built_executable() -> Result<PathBuf> {
    Ok(std::env::current_exe().context("cannot find this program's folder")?.with_file_name("bigfleet"))
}

/// Runs the benchmark `name` and prints its error, if any. SIGINT or SIGTERM drops `workload`, which kills its processes.
pub async fn run_benchmark(name: &str, workload: impl Future<Output = Result<()>>) -> ExitCode {
    match until_signal(workload).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench {name}: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn until_signal(workload: impl Future<Output = Result<()>>) -> Result<()> {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    tokio::select! {
        result = workload => result,
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
    }
}

/// A shard, provider, coordinator or dashboard. Dropping it kills the process.
#[derive(Debug)]
pub struct Server {
    /// Its gRPC address; a dashboard's HTTP address.
    pub addr: String,
    metrics_addr: String,
    pid: u32,
    child: Child,
    log: PathBuf,
    exe: PathBuf,
    args: Vec<String>,
}

impl Server {
    /// Starts `exe` with `args` and its log in the file `log`, and waits without a time limit until it is ready.
    ///
    /// # Errors
    /// When it cannot be started or ends early.
    pub async fn start(exe: &Path, args: &[&str], log: PathBuf) -> Result<Self> {
        let mut child = Command::new(exe)
            .args(args)
            .args(["--metrics-addr", "127.0.0.1:0"])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(File::create(&log).with_context(|| format!("cannot create {}", log.display()))?)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("cannot start {}", exe.display()))?;
        let mut lines = BufReader::new(child.stdout.take().context("no standard output")?).lines();
        let pid = child.id().context("no process id")?;
        let mut server = Self {
            addr: String::new(),
            metrics_addr: String::new(),
            pid,
            child,
            log,
            exe: exe.to_owned(),
            args: args.iter().map(|arg| (*arg).to_owned()).collect(),
        };
        while server.addr.is_empty() || server.metrics_addr.is_empty() {
            let line = lines.next_line().await?.unwrap_or_default();
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["ready", name, addr] if name.contains("metrics") => {
                    addr.clone_into(&mut server.metrics_addr)
                }
                ["ready", _, addr] => addr.clone_into(&mut server.addr),
                _ => bail!("`{}` did not start: {}", args.join(" "), server.log_tail()),
            }
        }
        while server.get("/readyz").await?.0 != StatusCode::OK {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(server)
    }

    /// Sends SIGTERM and waits, without a time limit, for the process to end.
    ///
    /// # Errors
    /// When it has ended already.
    pub async fn terminate(&mut self) -> Result<ExitStatus> {
        let pid = self.child.id().and_then(|pid| Pid::from_raw(pid.cast_signed()));
        kill_process(pid.context("the process has ended")?, Signal::TERM)?;
        Ok(self.child.wait().await?)
    }

    /// Kills the process, and starts it again with the same arguments.
    pub(crate) async fn restart(&mut self) -> Result<()> {
        self.child.kill().await?;
        let args = Vec::from_iter(self.args.iter().map(String::as_str));
        *self = Self::start(&self.exe, &args, self.log.clone()).await?;
        Ok(())
    }

    /// Sends SIGSTOP. [`Self::stop`] and dropping still end the process.
    pub(crate) fn freeze(&self) -> Result<()> {
        Ok(kill_process(Pid::from_raw(self.pid.cast_signed()).context("no process id")?, Signal::STOP)?)
    }

    /// Kills the process and waits for it to exit, so that its memory is free for the next one.
    pub async fn stop(mut self) {
        // An error means that it has ended already.
        drop(self.child.kill().await);
    }

    /// The last lines of its log.
    #[must_use]
    pub fn log_tail(&self) -> String {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(5)..].join("\n")
    }

    /// User and system CPU time of all its threads so far, in steps of 10 ms.
    ///
    /// # Errors
    /// When the process is gone.
    pub fn cpu(&self) -> Result<Duration> {
        let path = format!("/proc/{}/stat", self.pid);
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
        // The name in brackets may hold spaces; `utime` and `stime` are the 12th and 13th word after it.
        let after = text.rsplit_once(')').map_or("", |(_, after)| after);
        let ticks = |at| after.split_whitespace().nth(at).and_then(|word| word.parse::<u32>().ok());
        let (user, system) = ticks(11).zip(ticks(12)).with_context(|| format!("{path} has no CPU times"))?;
        Ok(TICK * (user + system))
    }

    /// Resident memory in bytes.
    ///
    /// # Errors
    /// When the process is gone.
    pub fn rss(&self) -> Result<f64> {
        memory(self.pid, "VmRSS:").with_context(|| format!("the process has ended: {}", self.log_tail()))
    }

    /// The most resident memory that it has had, in bytes.
    ///
    /// # Errors
    /// When the process is gone.
    pub fn peak_rss(&self) -> Result<f64> {
        memory(self.pid, "VmHWM:").with_context(|| format!("the process has ended: {}", self.log_tail()))
    }

    /// Scrapes its metrics.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn metrics(&self) -> Result<Metrics> {
        Ok(Metrics(self.get("/metrics").await?.1))
    }

    async fn get(&self, path: &str) -> Result<(StatusCode, String)> {
        self.get_from(&self.metrics_addr, path).await
    }

    /// One HTTP request to one of its listeners.
    pub(crate) async fn get_from(&self, addr: &str, path: &str) -> Result<(StatusCode, String)> {
        let exchange = async {
            let stream = TokioIo::new(TcpStream::connect(addr).await?);
            let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
            tokio::spawn(connection);
            let request = Request::get(path).header("host", addr).body(String::new())?;
            let (head, body) = sender.send_request(request).await?.into_parts();
            anyhow::Ok((head.status, String::from_utf8(body.collect().await?.to_bytes().into())?))
        };
        exchange.await.with_context(|| format!("cannot get {path}: {}", self.log_tail()))
    }
}

/// One scrape, in the text format.
#[derive(Debug)]
pub struct Metrics(String);

impl Metrics {
    /// The sum of all series with this name.
    ///
    /// # Errors
    /// When there is no such series, so that a renamed metric is not mistaken for zero.
    pub fn sum(&self, name: &str) -> Result<f64> {
        let series = self.0.lines().filter_map(|line| line.strip_prefix(name));
        let values = series.filter(|rest| rest.starts_with([' ', '{']));
        let values = values.filter_map(|rest| rest.rsplit(' ').next()?.parse::<f64>().ok());
        values.reduce(|sum, value| sum + value).with_context(|| format!("there is no metric {name}"))
    }

    /// Returns the upper bound of the bucket that holds the 99th percentile of the observations since
    /// `before`. The histogram `name` must have no labels.
    pub(crate) fn p99_since(&self, before: &Self, name: &str) -> Result<f64> {
        let prefix = format!("{name}_bucket{{le=\"");
        let buckets = |metrics: &Self| -> Vec<(f64, f64)> {
            let lines = metrics.0.lines().filter_map(|line| line.strip_prefix(&prefix)?.split_once("\"} "));
            lines.filter_map(|(bound, count)| bound.parse().ok().zip(count.parse().ok())).collect()
        };
        let added = buckets(self).into_iter().zip(buckets(before));
        let added = Vec::from_iter(added.map(|((bound, now), (_, then))| (bound, now - then)));
        let total = added.last().map_or(0.0, |(_, count)| *count);
        let bucket = added.into_iter().find(|(_, count)| total > 0.0 && *count >= 0.99 * total);
        Ok(bucket.with_context(|| format!("{name} has observed nothing"))?.0)
    }
}

/// A line of `/proc/PID/status`, in bytes.
fn memory(pid: u32, key: &str) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let kib = status.lines().find_map(|line| line.strip_prefix(key))?.split_whitespace().next()?;
    Some(kib.parse::<f64>().ok()? * 1024.0)
}

/// The peak resident memory of a command, in bytes. Blocks the thread.
///
/// The kernel drops the high-water mark when a process ends, so it is polled. A short command can end between two polls;
/// it is therefore repeated for half a second, and the largest value counts.
///
/// # Errors
/// When the command fails or takes longer than `limit`.
pub fn peak_rss(exe: &Path, args: &[String], limit: Duration) -> Result<f64> {
    let (start, shown, mut peak) = (Instant::now(), args.join(" "), 0.0_f64);
    while peak == 0.0 || start.elapsed() < Duration::from_millis(500) {
        let errors = tempfile::NamedTempFile::new()?;
        let mut child = std::process::Command::new(exe)
            .args(args)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(errors.reopen()?)
            .spawn()
            .with_context(|| format!("cannot start {}", exe.display()))?;
        let mut sample = 0.0;
        let status = loop {
            // The last sample counts: the first may still show this process, from before the child's exec.
            sample = memory(child.id(), "VmHWM:").unwrap_or(sample);
            if let Some(status) = child.try_wait()? {
                break status;
            }
            if start.elapsed() > limit {
                child.kill()?;
                child.wait()?;
                bail!("`{shown}` did not end within {limit:?}");
            }
            std::thread::sleep(Duration::from_micros(200));
        };
        peak = peak.max(sample);
        ensure!(
            status.success(),
            "`{shown}` failed ({status}): {}",
            fs::read_to_string(errors.path())?.trim()
        );
    }
    Ok(peak)
}
