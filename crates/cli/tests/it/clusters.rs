//! Simulated clusters with real operators in the default `pods` mode. Their hosts are driven by the provider's
//! boot command, and survive a provider crash.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bigfleet_net::clock::SystemClock;
use bigfleet_operator::memory::{self, MemoryCluster};
use bigfleet_operator::template::Template;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_operator::{placement, service};
use bigfleet_types::chance::{Rng as _, Seeded};
use bigfleet_types::{ClusterId, MachineId, keys};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

/// The script that the provider runs for each Configure and Drain. It forwards the request to a listener in
/// this process and waits for the result.
const BOOT: &str = r#"#!/usr/bin/env bash
set -euo pipefail
exec 3<>"/dev/tcp/127.0.0.1/$1"
{
    printf '%s\n' "$BIGFLEET_OPERATION" "$BIGFLEET_MACHINE_ID" "$BIGFLEET_INSTANCE_TYPE" "$BIGFLEET_CLUSTER"
    printf '%s\n' "${BIGFLEET_GRACE_SECONDS:-0}"
    if [ "$BIGFLEET_OPERATION" = Configure ]; then cat; fi
    printf '\n.\n'
} >&3
read -r answer <&3
if [ "$answer" != ok ]; then
    echo "$answer" >&2
    exit 1
fi
"#;

/// A drain's grace period is ten minutes, but a node that is not empty after this long is not being drained
/// at all.
const LONGEST_DRAIN: Duration = Duration::from_secs(60);

/// One cluster and its operator.
pub(crate) struct Cluster {
    pub(crate) memory: MemoryCluster,
    pub(crate) operator: service::Handle,
}

/// Simulates the hosts.
struct Hosts {
    clusters: BTreeMap<String, MemoryCluster>,
    chance: Mutex<Seeded>,
    /// How often each machine has joined, so that a late drain does not remove the node of a later join.
    lives: Mutex<BTreeMap<MachineId, u64>>,
}

impl Cluster {
    /// Starts an empty cluster, whose operator retries until it connects to `shard`.
    pub(crate) fn start(name: &str, shard: u16, seed: u64, stop: &CancellationToken) -> Self {
        let (id, clock) = (ClusterId::parse(name).unwrap(), Arc::new(SystemClock::start()));
        let config = memory::Config { seed, ..memory::Config::default() };
        let memory = MemoryCluster::start(id, config, clock, stop.clone());
        Self { operator: operate(&memory, shard, stop), memory }
    }

    /// Restarts the operator with another shard's address.
    pub(crate) async fn move_to(&mut self, shard: u16, stop: &CancellationToken) {
        std::mem::replace(&mut self.operator, operate(&self.memory, shard, stop)).stop().await;
    }
}

fn operate(memory: &MemoryCluster, shard: u16, stop: &CancellationToken) -> service::Handle {
    let (id, clock) = (memory.id().clone(), Arc::new(SystemClock::start()));
    let template = Template::parse(memory::blob::TEMPLATE).unwrap();
    let blobs = Bootstrap::new(id.clone(), Some(template), Statics::default(), Duration::from_secs(600));
    let mut options = service::Options::new(id, format!("127.0.0.1:{shard}"));
    options.core.rollup_interval = Duration::from_secs(1);
    options.session.initial_backoff = Duration::from_millis(100);
    options.session.max_backoff = Duration::from_millis(400);
    options.core.placement = Some(placement::Config::default());
    let shell = Arc::new(memory.clone());
    service::start(options, Arc::new(blobs), shell, clock, stop).unwrap()
}

/// Simulates the hosts of `clusters`, each with 4 cores. Returns the provider's `--boot-command`.
pub(crate) async fn start_hosts(
    folder: &Path,
    clusters: &[Cluster],
    seed: u64,
    stop: &CancellationToken,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let boot_command = format!("bash {} {}", script(folder).display(), listener.local_addr().unwrap().port());
    let hosts = Hosts {
        clusters: clusters.iter().map(|c| (c.memory.id().to_string(), c.memory.clone())).collect(),
        chance: Mutex::new(Seeded::new(seed)),
        lives: Mutex::default(),
    };
    tokio::spawn(stop.clone().run_until_cancelled_owned(run_hosts(listener, Arc::new(hosts))));
    boot_command
}

fn script(folder: &Path) -> PathBuf {
    let path = folder.join("boot.sh");
    std::fs::write(&path, BOOT).unwrap();
    path
}

async fn run_hosts(listener: TcpListener, hosts: Arc<Hosts>) {
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        let hosts = Arc::clone(&hosts);
        tokio::spawn(async move {
            // Ignore the incomplete request of a script that was killed.
            if let Ok((mut stream, order)) = Order::read(stream).await {
                let answer = match hosts.obey(order).await {
                    Ok(()) => "ok\n".to_owned(),
                    Err(error) => format!("{error}\n"),
                };
                // The write fails if the script was killed meanwhile. The host has still done the work.
                let _ = stream.write_all(answer.as_bytes()).await;
            }
        });
    }
}

/// A request from the boot script.
struct Order {
    joins: bool,
    machine: MachineId,
    instance_type: String,
    cluster: String,
    blob: String,
}

impl Order {
    async fn read(stream: TcpStream) -> std::io::Result<(TcpStream, Self)> {
        let mut reader = BufReader::new(stream);
        let mut words = Vec::new();
        for _ in 0..5 {
            words.push(line(&mut reader).await?);
        }
        let mut blob = String::new();
        loop {
            let line = line(&mut reader).await?;
            if line == "." {
                break;
            }
            blob.push_str(&line);
            blob.push('\n');
        }
        let order = Self {
            joins: words[0] == "Configure",
            machine: MachineId::parse(&words[1]).unwrap(),
            instance_type: words[2].clone(),
            cluster: words[3].clone(),
            blob,
        };
        Ok((reader.into_inner(), order))
    }
}

async fn line(reader: &mut BufReader<TcpStream>) -> std::io::Result<String> {
    let mut line = String::new();
    if reader.read_line(&mut line).await? == 0 {
        return Err(std::io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line.trim_end_matches('\n').to_owned())
}

impl Hosts {
    async fn obey(&self, order: Order) -> Result<(), String> {
        let pause = Duration::from_millis(50 + self.chance.lock().unwrap().below(500));
        let cluster =
            self.clusters.get(&order.cluster).ok_or_else(|| format!("no cluster {:?}", order.cluster))?;
        if order.joins {
            *self.lives.lock().unwrap().entry(order.machine.clone()).or_default() += 1;
            tokio::time::sleep(pause).await;
            let labels = BTreeMap::from([(keys::INSTANCE_TYPE.to_owned(), order.instance_type)]);
            let amounts =
                BTreeMap::from([("cpu".to_owned(), "4".to_owned()), ("pods".to_owned(), "110".to_owned())]);
            let joined = cluster.join(&order.machine, order.blob.as_bytes(), labels, &amounts).await;
            return joined.map(|_| ()).map_err(|error| error.to_string());
        }
        let life = self.lives.lock().unwrap().get(&order.machine).copied();
        tokio::time::sleep(pause).await;
        // The operator empties the node; the host waits for that, as a graceful shutdown does.
        let begin = Instant::now();
        let empty = |view: &memory::View| {
            let node = view.nodes.iter().find(|node| node.machine == order.machine);
            node.is_none_or(|node| node.pods == 0)
        };
        while !empty(&cluster.view()) {
            if begin.elapsed() > LONGEST_DRAIN {
                return Err(format!("nobody emptied the node of {}", order.machine));
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let lives = self.lives.lock().unwrap();
        if lives.get(&order.machine).copied() == life {
            cluster.remove_node(&order.machine);
        }
        Ok(())
    }
}
