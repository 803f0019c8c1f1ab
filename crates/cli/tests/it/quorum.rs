//! Coordinator replicas as processes, driven through `ctl`.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::ctl::ctl;
use crate::process::{Program, eventually, lasting_address};

/// The long election timeout keeps the leader's lease alive on an overloaded machine.
const COMMON: [&str; 4] = ["coordinator", "--bootstrap", "--metrics-addr=0", "--election-timeout=3s"];

struct Replica {
    grpc: SocketAddr,
    raft: SocketAddr,
    program: Option<Program>,
}

pub(crate) struct Quorum {
    folder: PathBuf,
    flags: &'static [&'static str],
    replicas: Vec<Replica>,
    /// The TLS flags of the replicas, and of `ctl`.
    tls: (Vec<String>, Vec<String>),
}

fn id(ordinal: usize) -> String {
    format!("coordinator-{ordinal}")
}

impl Quorum {
    /// Chooses addresses for `size` replicas, and starts none.
    pub(crate) fn new(folder: &Path, size: usize, flags: &'static [&'static str]) -> Self {
        let replicas = (0..size)
            .map(|_| Replica { grpc: lasting_address(), raft: lasting_address(), program: None })
            .collect();
        Self { folder: folder.to_owned(), flags, replicas, tls: Default::default() }
    }

    pub(crate) fn use_tls(&mut self, replica_flags: Vec<String>, ctl_flags: Vec<String>) {
        self.tls = (replica_flags, ctl_flags);
    }

    pub(crate) fn raft_address(&self, ordinal: usize) -> SocketAddr {
        self.replicas[ordinal].raft
    }

    pub(crate) fn address(&self, ordinal: usize) -> SocketAddr {
        self.replicas[ordinal].grpc
    }

    /// The value of `--coordinator`.
    pub(crate) fn addresses(&self) -> String {
        Vec::from_iter(self.replicas.iter().map(|replica| replica.grpc.to_string())).join(",")
    }

    pub(crate) fn data_dir(&self, ordinal: usize) -> String {
        self.folder.join(id(ordinal)).display().to_string()
    }

    /// The arguments differ only in what a StatefulSet gives each pod: its name, address and disk.
    pub(crate) fn start(&mut self, ordinal: usize) {
        let mut flags = vec![
            format!("--id={}", id(ordinal)),
            format!("--listen={}", self.replicas[ordinal].grpc),
            format!("--raft-bind={}", self.replicas[ordinal].raft),
            format!("--data-dir={}", self.data_dir(ordinal)),
        ];
        flags.extend((self.replicas.len() > 1).then(|| format!("--join-addr={}", self.addresses())));
        let flags = Vec::from_iter(flags.iter().chain(&self.tls.0).map(String::as_str));
        let args = [&COMMON[..], self.flags, &flags].concat();
        let log = self.folder.join(format!("{}.log", id(ordinal)));
        self.replicas[ordinal].program.insert(Program::start(&args, &log)).ready("coordinator");
    }

    pub(crate) fn start_all(&mut self) {
        (0..self.replicas.len()).for_each(|ordinal| self.start(ordinal));
    }

    pub(crate) fn kill(&mut self, ordinal: usize) {
        self.replicas[ordinal].program = None;
    }

    pub(crate) fn kill_all(&mut self) {
        (0..self.replicas.len()).for_each(|ordinal| self.kill(ordinal));
    }

    /// The `ctl` command that restores `backup` as the first replica.
    pub(crate) fn restore_command(&self, backup: &str) -> String {
        let (data_dir, raft) = (self.data_dir(0), self.replicas[0].raft);
        format!("snapshot restore --data-dir {data_dir} --node-id {} --raft-advertise {raft} {backup}", id(0))
    }

    /// Deletes every data directory, restores `backup` and starts all replicas.
    pub(crate) fn restore(&mut self, backup: &str) {
        self.kill_all();
        (0..self.replicas.len()).for_each(|ordinal| std::fs::remove_dir_all(self.data_dir(ordinal)).unwrap());
        self.ctl(0, &self.restore_command(backup));
        self.start_all();
    }

    /// The arguments after `ctl` for `command`, which is split at spaces. The timeout outlasts any election.
    pub(crate) fn args(&self, command: &str) -> Vec<String> {
        let line = format!("--coordinator={} --timeout=50 {command}", self.addresses());
        line.split(' ').map(str::to_owned).chain(self.tls.1.clone()).collect()
    }

    /// Runs `ctl`, which must end with `code`. Returns standard output for 0, else standard error.
    pub(crate) fn ctl(&self, code: i32, command: &str) -> String {
        ctl(code, &[&Vec::from_iter(self.args(command).iter().map(String::as_str))])
    }

    pub(crate) fn json(&self, command: &str) -> Value {
        serde_json::from_str(&self.ctl(0, &format!("{command} --output=json"))).unwrap()
    }

    /// The leader's ordinal.
    pub(crate) fn leader(&self) -> usize {
        eventually("a leader", || {
            self.json("raft members").as_array()?.iter().position(|member| member["role"] == "leader")
        })
    }

    pub(crate) fn wait_for_voters(&self) {
        eventually("every replica is a reachable voter", || {
            let is_voter = |member: &&Value| member["role"] != "learner" && member["reachable"] == true;
            (self.json("raft members").as_array()?.iter().filter(is_voter).count() == self.replicas.len())
                .then_some(())
        });
    }
}
