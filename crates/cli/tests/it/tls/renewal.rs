//! Renewal of a cluster's certificate. `cargo xtask e2e-install` tests the whole path, with a real API server.

use std::time::{Duration, SystemTime};

use bigfleet_net::channel;
use bigfleet_net::tls::issue::{Authority, write_private};
use bigfleet_net::tls::{Expect, Identity, Role, Tls};
use bigfleet_proto::v1alpha1::RenewCertificateRequest;
use bigfleet_proto::v1alpha1::cluster_certificates_client::ClusterCertificatesClient;
use rcgen::{
    CertificateParams, CertificateRevocationListParams, KeyIdMethod, KeyPair, RevokedCertParams, SanType,
};
use tonic::Code;

use super::fleet::{Certs, Fleet};
use crate::process::{eventually, run, stderr};

const DAY: Duration = Duration::from_hours(24);

fn read(certs: &Certs, path: &str) -> String {
    std::fs::read_to_string(certs.dir().join(path)).unwrap()
}

fn signer(certs: &Certs) -> rcgen::Issuer<'static, KeyPair> {
    let key = KeyPair::from_pem(&read(certs, "ca.key")).unwrap();
    rcgen::Issuer::from_ca_cert_pem(&read(certs, "ca.crt"), key).unwrap()
}

/// Replaces the certificate of `east` by one with the same key and the serial number 7. It lasts 30 days, and is `age` old.
fn backdate(certs: &Certs, age: Duration) -> Tls {
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI("bigfleet://cluster/east".try_into().unwrap())];
    params.serial_number = Some(7.into());
    params.not_before = (SystemTime::now() - age).into();
    params.not_after = params.not_before + 30 * DAY;
    let key = KeyPair::from_pem(&read(certs, "east/tls.key")).unwrap();
    write_private(&certs.files("east").cert, &params.signed_by(&key, &signer(certs)).unwrap().pem()).unwrap();
    Tls::load(certs.files("east")).unwrap()
}

fn renew(certs: &Certs, cluster: &str, tls: &Tls) -> Result<Vec<u8>, String> {
    let renewed = Authority::open(certs.dir()).unwrap().renew(cluster, &tls.certificate_der());
    renewed.map_err(|refusal| refusal.to_string())
}

fn days_left(tls: &Tls) -> u64 {
    let left = tls.certificate().validity.unwrap().1.duration_since(SystemTime::now()).unwrap_or_default();
    (left + DAY / 2).as_secs() / DAY.as_secs()
}

fn connect(fleet: &Fleet, address: &str, tls: &Tls) -> Result<(), String> {
    let options = channel::Options::with_tls(Some(tls.expecting(Expect::Role(Role::Shard))));
    fleet.runtime.block_on(Box::pin(channel::probe(address, &options))).map(drop)
}

#[test]
fn a_renewal_outlasts_the_certificate_in_the_files_until_that_is_revoked() {
    let fleet = Fleet::start(1);
    let (certs, shard) = (&fleet.certs, fleet.shard_addr.to_string());
    let renewed = renew(certs, "east", &backdate(certs, 20 * DAY)).unwrap();

    let tls = backdate(certs, 31 * DAY);
    connect(&fleet, &shard, &tls).unwrap_err();
    tls.use_renewed(&renewed).unwrap();
    assert_eq!(days_left(&tls), 30);
    tls.require_identity(Vec::from_iter(Identity::of_uri("bigfleet://cluster/east"))).unwrap();
    connect(&fleet, &shard, &tls).unwrap();

    let now = SystemTime::now();
    let list = CertificateRevocationListParams {
        this_update: (now - DAY).into(),
        next_update: (now + DAY).into(),
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: vec![RevokedCertParams {
            serial_number: 7.into(),
            revocation_time: (now - DAY).into(),
            reason_code: None,
            invalidity_date: None,
        }],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    write_private(&certs.dir().join("crl"), &list.signed_by(&signer(certs)).unwrap().pem().unwrap()).unwrap();
    let line = format!(
        "shard --listen=127.0.0.1:0 --metrics-addr=0 --provider-addr={} --dry-run --data-dir={1}/strict --tls-crl={1}/crl",
        fleet.provider_addr,
        certs.dir().display()
    );
    let mut strict = certs.start("shard-0", &Vec::from_iter(line.split(' ')));
    let refusal = connect(&fleet, &strict.ready("shard").to_string(), &tls).unwrap_err();
    assert!(refusal.contains("revoked"), "{refusal}");
}

#[test]
fn a_renewal_survives_a_reload_and_gives_way_to_a_new_key() {
    let certs = Certs::new(&["cluster/east"]);
    let tls = backdate(&certs, 20 * DAY);
    let renewed = renew(&certs, "east", &tls).unwrap();
    tls.use_renewed(&renewed).unwrap();

    let mut registry = prometheus_client::registry::Registry::default();
    tls.register(&mut registry);
    backdate(&certs, 21 * DAY);
    eventually("the reload", || {
        tls.look();
        let mut metrics = String::new();
        prometheus_client::encoding::text::encode(&mut metrics, &registry).unwrap();
        metrics.contains("bigfleet_tls_reload_total{result=\"ok\"} 1").then_some(())
    });
    assert_eq!(tls.certificate_der(), renewed);

    certs.issue(&["cluster/east", "--days=5"]);
    eventually("the new certificate", || (days_left(&tls) == 5).then_some(()));
    assert_eq!(tls.use_renewed(&renewed).unwrap_err().to_string(), "it is for another key");
    assert!(tls.use_renewed(b"text").unwrap_err().to_string().contains("not an X.509 certificate"));
    assert_eq!(days_left(&tls), 5);
}

#[test]
fn only_a_valid_certificate_of_that_cluster_and_ca_is_renewed() {
    let (certs, foreign) =
        (Certs::new(&["cluster/east", "shard/west", "admin"]), Certs::new(&["cluster/east"]));
    let load = |certs: &Certs, name| Tls::load(certs.files(name)).unwrap();
    for (cluster, tls, reason) in [
        ("west", load(&certs, "east"), "shows: cluster/east"),
        ("west", load(&certs, "west"), "shows: shard/west"),
        ("", load(&certs, "admin"), "shows: admin"),
        ("east", load(&foreign, "east"), "another CA"),
        ("east", backdate(&certs, 31 * DAY), "has expired"),
    ] {
        let refusal = renew(&certs, cluster, &tls).unwrap_err();
        assert!(refusal.contains(reason), "{refusal}");
    }
}

#[test]
fn a_shard_without_an_issuer_says_so_and_only_to_the_cluster_itself() {
    let fleet = Fleet::start(1);
    for (cluster, code, reason) in [
        ("east", Code::FailedPrecondition, "no --certificate-issuer-addr"),
        ("west", Code::PermissionDenied, "a certificate of cluster/west"),
    ] {
        let status = fleet.runtime.block_on(Box::pin(async {
            let options = fleet.certs.options("east", Expect::Role(Role::Shard));
            let channel = channel::connect_lazy(&fleet.shard_addr.to_string(), &options).unwrap();
            let request = RenewCertificateRequest { cluster_id: cluster.into(), ..Default::default() };
            ClusterCertificatesClient::new(channel).renew_certificate(request).await.unwrap_err()
        }));
        assert!(status.code() == code && status.message().contains(reason), "{status}");
    }
}

#[test]
fn the_flags_of_renewal_are_refused_without_tls() {
    let data = tempfile::tempdir().unwrap();
    let shard = format!(
        "shard --provider-addr=127.0.0.1:1 --certificate-issuer-addr=127.0.0.1:1 --data-dir={}",
        data.path().display()
    );
    for line in ["operator --cluster-id=east --shard-addr=127.0.0.1:1 --renew-certificate", &shard] {
        let output = run(&Vec::from_iter(line.split(' ')));
        assert!(
            output.status.code() == Some(2) && stderr(&output).contains("--tls-cert"),
            "{}",
            stderr(&output)
        );
    }
}
