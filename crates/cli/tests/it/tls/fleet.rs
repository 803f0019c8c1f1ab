//! A provider, a shard and coordinators as processes, all with TLS.

use std::net::SocketAddr;
use std::path::Path;

use bigfleet_load::cluster::{Need, SEEDED_TYPE};
use bigfleet_load::operator::{self, Operator};
use bigfleet_net::channel;
use bigfleet_net::tls::{Expect, Files, Role, Tls};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::process::{Program, bigfleet, eventually, finish, run, stderr, stdout};
use crate::quorum::Quorum;

/// The directory of `bigfleet certs`, which also holds logs.
pub(super) struct Certs(TempDir);

impl Certs {
    pub(super) fn new(args: &[&str]) -> Self {
        let certs = Self(tempfile::tempdir().unwrap());
        certs.issue(args);
        certs
    }

    pub(super) fn dir(&self) -> &Path {
        self.0.path()
    }

    pub(super) fn issue(&self, args: &[&str]) {
        let output = run(&[&["certs", "--dir", self.dir().to_str().unwrap()], args].concat());
        assert!(output.status.success(), "{}", stderr(&output));
    }

    pub(super) fn files(&self, name: &str) -> Files {
        let dir = self.dir().join(name);
        Files { cert: dir.join("tls.crt"), key: dir.join("tls.key"), ca: dir.join("ca.crt") }
    }

    pub(super) fn flags(&self, name: &str) -> Vec<String> {
        let Files { cert, key, ca } = self.files(name);
        [("cert", cert), ("key", key), ("ca", ca)]
            .map(|(flag, path)| format!("--tls-{flag}={}", path.display()))
            .into()
    }

    pub(super) fn options(&self, name: &str, expect: Expect) -> channel::Options {
        channel::Options::with_tls(Some(Tls::load(self.files(name)).unwrap().expecting(expect)))
    }

    /// Starts a program with the certificate `name`.
    pub(super) fn start(&self, name: &str, args: &[&str]) -> Program {
        let flags = self.flags(name);
        let args: Vec<&str> = args.iter().copied().chain(flags.iter().map(String::as_str)).collect();
        let (_, log) = tempfile::NamedTempFile::new_in(self.dir()).unwrap().keep().unwrap();
        Program::start(&args, &log)
    }
}

pub(super) struct Fleet {
    pub(super) runtime: Runtime,
    pub(super) coordinators: Quorum,
    pub(super) provider: Program,
    pub(super) provider_addr: SocketAddr,
    pub(super) shard: Program,
    pub(super) shard_addr: SocketAddr,
    pub(super) shard_metrics: SocketAddr,
    pub(super) certs: Certs,
}

impl Fleet {
    pub(super) fn start(replicas: usize) -> Self {
        let certs = Certs::new(&[
            "shard/shard-0",
            "shard/other",
            "provider/fakecloud",
            "cluster/east",
            "admin",
            "readonly",
        ]);
        certs.issue(&["coordinator/coordinator-0", "coordinator/coordinator-1", "coordinator/coordinator-2"]);
        let mut coordinators = Quorum::new(&certs.dir().join("quorum"), replicas, &[]);
        std::fs::create_dir(certs.dir().join("quorum")).unwrap();
        coordinators.use_tls(certs.flags("{id}"), certs.flags("admin"));
        coordinators.start_all();
        let args = [
            "provider",
            "fakecloud",
            "--addr=127.0.0.1:0",
            "--metrics-addr=0",
            "--seed-machines=64",
            "--instant",
        ];
        let mut provider = certs.start("fakecloud", &args);
        let provider_addr = provider.ready("provider");
        std::fs::write(certs.dir().join("denied"), "").unwrap();
        let line = format!(
            "shard --id=shard-0 --listen=127.0.0.1:0 --metrics-addr=127.0.0.1:0 --require-tls --provider-id=fakecloud \
             --provider-addr={provider_addr} --coordinator-addr={} --coordinator-heartbeat-interval=1s \
             --data-dir={1}/data --identity-denylist={1}/denied",
            coordinators.addresses(),
            certs.dir().display()
        );
        let mut shard = certs.start("{id}", &Vec::from_iter(line.split(' ')));
        let (shard_addr, shard_metrics) = (shard.ready("shard"), shard.ready("shard-metrics"));
        Self {
            runtime: Runtime::new().unwrap(),
            coordinators,
            provider,
            provider_addr,
            shard,
            shard_addr,
            shard_metrics,
            certs,
        }
    }

    /// Opens a session for `cluster` with its certificate, and asks for two machines.
    pub(super) fn operator(&self, cluster: &str) -> Operator {
        self.operator_with(cluster, cluster)
    }

    pub(super) fn operator_with(&self, certificate: &str, cluster: &str) -> Operator {
        let _inside = self.runtime.enter();
        let options = operator::Options {
            channel: self.certs.options(certificate, Expect::Role(Role::Shard)),
            ..Default::default()
        };
        let needs = vec![Need { instance_type: SEEDED_TYPE, priority: 1, machines: 2 }];
        Operator::start(&self.shard_addr.to_string(), cluster.to_owned(), needs, &options, 0.0)
    }

    pub(super) fn settle(&self, operator: &Operator, machines: u32) {
        eventually("the machines", || {
            let status = operator.status();
            assert_eq!(status.error, None, "{}", self.shard.logged());
            (status.binds == machines).then_some(())
        });
    }

    /// Runs `ctl` against the shard with the certificate `name`. Returns all that it printed.
    #[track_caller]
    pub(super) fn ctl(&self, status: i32, name: &str, args: &[&str]) -> String {
        let mut command = bigfleet(&["ctl", &format!("--shard={}", self.shard_addr)]);
        command.args(self.certs.flags(name)).args(args);
        let output = finish(command);
        let printed = stdout(&output) + &stderr(&output);
        assert_eq!(output.status.code(), Some(status), "{args:?}: {printed}");
        printed
    }
}
