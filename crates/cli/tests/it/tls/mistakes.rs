//! Each mistake in a TLS set-up gets a message with its cause and remedy.

use std::time::{Duration, SystemTime};

use bigfleet_net::tls::Identity;
use bigfleet_net::tls::issue::Authority;

use super::fleet::{Certs, Fleet};
use super::matrix::issue_nameless;
use crate::process::{bigfleet, eventually, finish, get, run, stderr, stdout};

#[track_caller]
fn assert_says(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} is not in: {text}");
}

fn issue_until(certs: &Certs, name: &str, uri: &str, until: SystemTime) {
    let identity = Identity::of_uri(uri).unwrap();
    Authority::open(certs.dir()).unwrap().issue(&certs.dir().join(name), &identity, &[], until).unwrap();
}

#[test]
fn a_program_does_not_start_with_an_expired_certificate_or_another_ones() {
    let certs = Certs::new(&["cluster/east"]);
    issue_until(&certs, "old", "bigfleet://shard/s", SystemTime::now() - Duration::from_hours(3));
    let programs: [(&[&str], &str); 3] = [
        (&["shard", "--id=s", "--provider-addr=127.0.0.1:1"], "bigfleet://shard/s"),
        (&["coordinator", "--id=c-0"], "bigfleet://coordinator/c-0"),
        (&["operator", "--cluster-id=west", "--shard-addr=127.0.0.1:1"], "bigfleet://cluster/west"),
    ];
    let refusal = |args: &[&str], flags: Vec<String>| {
        let mut command = bigfleet(args);
        command.args(flags);
        let output = finish(command);
        assert_eq!(output.status.code(), Some(2), "{args:?}: {}", stderr(&output));
        stderr(&output)
    };
    for (args, uri) in programs {
        assert_says(&refusal(args, certs.flags("old")), &["old/tls.crt", "expired 3 hours ago; renew it"]);
        assert_says(
            &refusal(args, certs.flags("east")),
            &["east/tls.crt", uri, "shows: cluster/east", "bigfleet certs"],
        );
        assert_says(&refusal(args, vec!["--require-tls".into()]), &["--require-tls", "give --tls-cert"]);
        for missing in 0..3 {
            let mut flags = certs.flags("east");
            let flag = flags.remove(missing);
            assert_says(
                &refusal(args, flags),
                &[&format!("{} must be set together with", flag.split('=').next().unwrap())],
            );
        }
    }
    assert_says(&refusal(&["ctl", "status"], certs.flags("old")), &["old/tls.crt", "renew it"]);
    assert_says(
        &refusal(&["shard", "--id=S_1", "--provider-addr=p:1"], certs.flags("east")),
        &["\"S_1\" cannot be used with TLS"],
    );
    assert_says(
        &refusal(programs[0].0, vec!["--provider-id=p".into()]),
        &["--provider-id: only a certificate"],
    );
}

#[test]
fn doctor_names_each_seeded_fault() {
    let fleet = Fleet::start(1);
    let (coordinator, provider) = (
        format!("--coordinator={}", fleet.coordinators.address(0)),
        format!("--provider={}", fleet.provider_addr),
    );
    fleet.coordinators.leader();
    eventually("the first List", || (get(fleet.shard_metrics, "/readyz").0 == 200).then_some(()));
    let healthy = fleet.ctl(0, "readonly", &["doctor", &coordinator, &provider, "--no-headers"]);
    let (passed, others): (Vec<_>, Vec<_>) = healthy.lines().partition(|line| line.starts_with("OK"));
    assert!(passed.len() > 12 && others.len() == 1, "{healthy}");
    assert_says(others[0], &["WARN", "no limit"]);

    assert_says(&fleet.ctl(1, "shard-0", &["doctor"]), &["FAIL", "readonly", "shard/shard-0"]);
    let wrong_server = format!("--shard={}", fleet.provider_addr);
    let ctl = |flags: Vec<String>, target: &str| {
        let mut command = bigfleet(&["ctl", "doctor", target]);
        command.args(flags);
        let output = finish(command);
        assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
        stdout(&output)
    };
    assert_says(&ctl(fleet.certs.flags("admin"), &wrong_server), &["must be a shard", "provider/fakecloud"]);
    let shard = format!("--shard={}", fleet.shard_addr);
    assert_says(&ctl(Vec::new(), &shard), &["the server requires TLS; give --tls-cert"]);
    let strangers = Certs::new(&["admin"]);
    assert_says(
        &ctl(strangers.flags("admin"), &shard),
        &["not signed by an authority in --tls-ca", "admin/ca.crt"],
    );
    // Without a host check, as for a coordinator, the chain is still verified.
    assert_says(&ctl(strangers.flags("admin"), &coordinator), &["not signed by an authority"]);
    let trusting = [&strangers.flags("admin")[..2], &fleet.certs.flags("admin")[2..]].concat();
    assert_says(&ctl(trusting, &shard), &["refused --tls-cert", "its --tls-ca lacks the authority"]);
    issue_until(&fleet.certs, "old", "bigfleet://admin", SystemTime::now() - Duration::from_hours(3));
    assert_says(&ctl(fleet.certs.flags("old"), &shard), &["expired 3h", "renew it", "refused --tls-cert"]);
    assert_says(&fleet.shard.logged(), &["the client does not speak TLS; give --tls-cert"]);

    std::fs::write(fleet.certs.dir().join("data/PAUSE"), "").unwrap();
    eventually("the pause", || {
        (crate::process::metric(fleet.shard_metrics, "bigfleet_shard_actuation_paused") == Some(1.0))
            .then_some(())
    });
    assert_says(&fleet.ctl(1, "admin", &["doctor"]), &["FAIL", "remove the file PAUSE"]);
}

#[test]
fn a_shard_accepts_a_provider_without_a_uri_and_says_what_is_wrong_with_others() {
    let fleet = Fleet::start(1);
    issue_nameless(&fleet);
    issue_until(
        &fleet.certs,
        "hostless",
        "bigfleet://provider/p",
        SystemTime::now() + Duration::from_hours(3),
    );
    let fakecloud = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0"];
    let [mut public, mut hostless] = ["nameless", "hostless"].map(|name| fleet.certs.start(name, &fakecloud));
    let mut plain = crate::process::Program::start(&fakecloud, &fleet.certs.dir().join("plain.log"));
    let [public, hostless, plain] =
        [&mut public, &mut hostless, &mut plain].map(|program| program.ready("provider"));
    for (provider, flag, problem) in [
        (public, "--require-tls", None),
        (public, "--provider-id=p", Some("must be provider/p, but its certificate shows: no URI")),
        (hostless, "--provider-id=p", None),
        (hostless, "--require-tls", Some("does not name the host 127.0.0.1")),
        (plain, "--provider-plaintext", None),
        (plain, "--require-tls", Some("the server does not speak TLS")),
    ] {
        let data = tempfile::tempdir().unwrap();
        let line = format!(
            "shard --id=other --listen=127.0.0.1:0 --metrics-addr=127.0.0.1:0 --provider-addr={provider} {flag} --data-dir={}",
            data.path().display()
        );
        let mut shard = fleet.certs.start("other", &Vec::from_iter(line.split(' ')));
        let metrics = shard.ready("shard-metrics");
        eventually(problem.unwrap_or("readiness"), || match problem {
            Some(problem) => shard.logged().contains(problem).then_some(()),
            None => (get(metrics, "/readyz").0 == 200).then_some(()),
        });
    }
    let output = run(&["ctl", "doctor", &format!("--provider={plain}")]);
    assert_says(&stdout(&output), &["WARN", "no TLS", "Get is answered"]);
}

#[test]
fn each_provider_has_its_own_identity_and_authority() {
    let [own, other] = [(); 2].map(|()| Certs::new(&["shard/shard-0", "provider/cloud"]));
    let args = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0"];
    let mut providers = [&own, &own, &other].map(|certs| certs.start("cloud", &args));
    let [right, wrong, foreign] = providers.each_mut().map(|provider| provider.ready("provider"));
    let line = format!(
        "shard --listen=127.0.0.1:0 --metrics-addr=127.0.0.1:0 --data-dir={}/data --provider-failover-after=1s \
         --cycle-interval=100ms --provider=right={right},wrong={wrong},foreign={foreign} \
         --provider-option=right.id=cloud,wrong.id=racks {}",
        own.dir().display(),
        other.flags("shard-0").join(" ").replace("--tls", "--provider-option=foreign.tls")
    );
    let mut shard = own.start("shard-0", &Vec::from_iter(line.split(' ')));
    let metrics = shard.ready("shard-metrics");
    let up =
        |name| crate::process::metric(metrics, &format!("bigfleet_shard_provider_up{{provider=\"{name}\"}}"));
    eventually("two providers are up", || {
        (["right", "wrong", "foreign"].map(up) == [1.0, 0.0, 1.0].map(Some)).then_some(())
    });
}
