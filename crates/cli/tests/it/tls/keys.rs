//! A cluster's earlier keys. `cargo xtask e2e-install` tests the issuer's record, with a real API server.

use std::time::Duration;

use bigfleet_net::channel;
use bigfleet_net::tls::issue::{Authority, write_private};
use bigfleet_net::tls::keys::Keys;
use bigfleet_net::tls::{Expect, Role, Tls};
use bigfleet_proto::v1alpha1::cluster_certificates_client::ClusterCertificatesClient;
use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::shard_client::ShardClient;
use bigfleet_proto::v1alpha1::{Hello, OperatorMessage, RenewCertificateRequest, ShardMessage};
use futures::StreamExt as _;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use super::fleet::Certs;
use crate::process::{PATIENCE, Program};

const REFUSAL: &str = "`bigfleet certs add-cluster east`";

/// Issues another key of `east`, into the folder `name`.
fn issue(certs: &Certs, name: &str) -> Tls {
    certs.issue(&["cluster/east"]);
    std::fs::rename(certs.dir().join("east"), certs.dir().join(name)).unwrap();
    Tls::load(certs.files(name)).unwrap()
}

struct Shard {
    program: Program,
    address: String,
}

impl Shard {
    fn start(certs: &Certs, data: &str) -> Self {
        let line = format!(
            "shard --listen=127.0.0.1:0 --metrics-addr=0 --provider-addr={} --data-dir={1}/{data} \
             --cluster-keys-file={1}/fleet.json",
            crate::process::lasting_address(),
            certs.dir().display()
        );
        let mut program = certs.start("shard-0", &Vec::from_iter(line.split(' ')));
        Self { address: program.ready("shard").to_string(), program }
    }

    fn dial(&self, tls: &Tls) -> Channel {
        let options = channel::Options::with_tls(Some(tls.expecting(Expect::Role(Role::Shard))));
        channel::connect_lazy(&self.address, &options).unwrap()
    }

    /// Returns once the Hello is answered.
    async fn session(&self, tls: &Tls) -> Result<Streaming<ShardMessage>, Status> {
        let hello =
            Hello { cluster_id: "east".into(), protocol_version: "v1alpha1".into(), ..Hello::default() };
        let frames = futures::stream::iter([OperatorMessage { payload: Some(Payload::Hello(hello)) }]);
        let frames = frames.chain(futures::stream::pending());
        let mut answers = ShardClient::new(self.dial(tls)).session(frames).await?.into_inner();
        answers.message().await.map(|_| answers)
    }

    /// The shard has no issuer, so a renewal fails in any case.
    async fn renewal(&self, tls: &Tls) -> String {
        let request =
            RenewCertificateRequest { cluster_id: "east".into(), certificate: tls.certificate_der().into() };
        let mut client = ClusterCertificatesClient::new(self.dial(tls));
        client.renew_certificate(request).await.unwrap_err().message().to_owned()
    }

    async fn assert_refuses(&self, tls: &Tls) {
        let refusal = self.session(tls).await.unwrap_err();
        assert!(refusal.code() == Code::PermissionDenied && refusal.message().contains(REFUSAL), "{refusal}");
        assert!(self.renewal(tls).await.contains(REFUSAL));
    }
}

async fn end_of(mut session: Streaming<ShardMessage>) -> Status {
    let ending = async {
        loop {
            if let Err(status) = session.message().await.map(Option::unwrap) {
                return status;
            }
        }
    };
    tokio::time::timeout(PATIENCE, ending).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_earlier_key_is_refused_once_a_newer_one_has_connected_also_when_renewed_and_after_a_restart() {
    let certs = Certs::new(&["shard/shard-0"]);
    let (old, new) = (issue(&certs, "old"), issue(&certs, "new"));
    // Validities have whole seconds, and the renewal's must begin after the new key's.
    tokio::time::sleep(Duration::from_secs(1)).await;
    old.use_renewed(&Authority::open(certs.dir()).unwrap().renew("east", &old.certificate_der()).unwrap())
        .unwrap();

    let mut shard = Shard::start(&certs, "data");
    let open = shard.session(&old).await.unwrap();
    let _newer = shard.session(&new).await.unwrap();
    end_of(open).await;
    shard.assert_refuses(&old).await;

    shard.program.kill();
    let shard = Shard::start(&certs, "data");
    shard.assert_refuses(&old).await;
    shard.session(&new).await.unwrap();
    shard.session(&issue(&certs, "next")).await.unwrap();
    shard.assert_refuses(&new).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_operator_that_renews_a_newer_key_does_not_lock_out_the_leader() {
    let certs = Certs::new(&["shard/shard-0"]);
    let (old, new, shard) = (issue(&certs, "old"), issue(&certs, "new"), Shard::start(&certs, "data"));
    shard.session(&old).await.unwrap();
    assert!(shard.renewal(&new).await.contains("no --certificate-issuer-addr"));
    shard.session(&old).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_record_of_the_fleet_closes_a_session_at_another_shard_and_outlasts_a_lost_disk() {
    let certs = Certs::new(&["shard/shard-0"]);
    let (old, new) = (issue(&certs, "old"), issue(&certs, "new"));
    let (one, other) = (Shard::start(&certs, "one"), Shard::start(&certs, "other"));
    let open = other.session(&old).await.unwrap();
    one.session(&new).await.unwrap();

    let record = std::fs::read_to_string(certs.dir().join("one").join(Keys::FILE)).unwrap();
    write_private(&certs.dir().join("fleet.json"), &record).unwrap();
    assert!(end_of(open).await.message().contains(REFUSAL));
    let replacement = Shard::start(&certs, "empty");
    replacement.assert_refuses(&old).await;
    replacement.session(&new).await.unwrap();
}
