//! The Lease in which a leader stores its epoch and files.

use std::assert_matches;

use bigfleet_kubernetes::lease::state::{Error, Files, Store};
use bigfleet_kubernetes::lease::{Leadership, Options};
use bigfleet_types::chance::{Rng as _, Seeded};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::fake_api::{Fake, status};
use crate::leader::elector;

const PATH: &str = "namespaces/sys/leases/state";

/// Each process wins an election of its own, so only the epoch keeps them apart.
async fn process(fake: &Fake, identity: &str) -> (Store, Leadership) {
    let leadership =
        elector(&Fake::default(), identity).acquire(&CancellationToken::new(), || {}).await.unwrap();
    (Store::new(fake.client(), Options::new("sys", "state", identity), leadership.term()), leadership)
}

fn files(entries: &[(&str, &str)]) -> Files {
    entries.iter().map(|(name, content)| ((*name).to_owned(), content.as_bytes().to_vec())).collect()
}

#[tokio::test(start_paused = true)]
async fn a_successor_gets_the_stored_files_and_a_higher_epoch_and_ends_its_predecessors_term() {
    let fake = Fake::default();
    let ((a, first), (b, _second)) = (process(&fake, "a").await, process(&fake, "b").await);
    let own = files(&[("kept", "1"), ("deleted", "2")]);
    assert_eq!(a.claim(None, &own, 100).await.unwrap(), (100, own));
    a.save("deleted", None).await.unwrap();
    a.save("empty", Some(b"")).await.unwrap();

    // The successor's clock is behind, and its disk is stale.
    let claimed = b.claim(Some(7), &files(&[("stale", "3")]), 50).await.unwrap();
    assert_eq!(claimed, (101, files(&[("kept", "1"), ("empty", "")])));
    let stored = fake.get(PATH);
    assert_matches!(a.save("kept", Some(b"late")).await, Err(Error::NotLeader(_)));
    assert_matches!(a.claim(Some(100), &files(&[]), 500).await, Err(Error::NotLeader(_)));
    assert!(first.lost().is_cancelled() && !first.term().is_held());
    assert_eq!(fake.get(PATH), stored);
}

#[tokio::test(start_paused = true)]
async fn local_files_replace_the_stored_ones_only_with_a_higher_epoch() {
    let (stored, local) = (files(&[("f", "stored")]), files(&[("g", "local")]));
    for (local_epoch, epoch, expected) in
        [(None, 11, &stored), (Some(10), 11, &stored), (Some(11), 12, &local)]
    {
        let fake = Fake::default();
        let [a, b, c] = [process(&fake, "a").await, process(&fake, "b").await, process(&fake, "c").await];
        a.0.claim(None, &stored, 10).await.unwrap();
        assert_eq!(b.0.claim(local_epoch, &local, 1).await.unwrap(), (epoch, expected.clone()));
        assert_eq!(&c.0.claim(None, &Files::new(), 1).await.unwrap().1, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_process_whose_term_has_ended_claims_nothing() {
    let fake = Fake::default();
    let (store, leadership) = process(&fake, "a").await;
    leadership.release().await;
    assert_matches!(store.claim(None, &Files::new(), 1).await, Err(Error::NotLeader(_)));
    assert_eq!(fake.get(PATH), None);
}

#[tokio::test(start_paused = true)]
async fn a_save_succeeds_again_after_a_failure_and_recreates_a_deleted_lease() {
    let fake = Fake::default();
    let ((a, _first), (b, _second)) = (process(&fake, "a").await, process(&fake, "b").await);
    a.claim(None, &files(&[("f", "1")]), 10).await.unwrap();
    fake.answer("PUT", "leases", 409, status(409, "Conflict", "it was modified"), 1);
    let error = a.save("g", Some(b"2")).await.unwrap_err();
    assert_eq!(error.to_string(), "cannot update the Lease sys/state: it was modified");
    fake.remove(PATH, false);
    a.save("g", Some(b"2")).await.unwrap();
    assert_eq!(b.claim(None, &Files::new(), 1).await.unwrap(), (11, files(&[("f", "1"), ("g", "2")])));
}

#[tokio::test(start_paused = true)]
async fn state_that_is_too_large_or_invalid_is_refused_with_the_reason() {
    let fake = Fake::default();
    let ((a, _first), (b, _second)) = (process(&fake, "a").await, process(&fake, "b").await);
    a.claim(None, &Files::new(), 10).await.unwrap();
    let mut chance = Seeded::new(1);
    let noise: Vec<u8> = (0..200_000).map(|_| u8::try_from(chance.below(256)).unwrap()).collect();
    let error = a.save("f", Some(&noise)).await.unwrap_err().to_string();
    assert!(error.contains("does not fit in the Lease sys/state") && error.contains("262144"), "{error}");
    a.save("f", Some(&vec![b'x'; 1_000_000])).await.unwrap();

    for key in ["file.bigfleet.lucy.sh/f", "bigfleet.lucy.sh/epoch"] {
        let mut lease = fake.get(PATH).unwrap();
        lease["metadata"]["annotations"][key] = json!("text");
        fake.put(PATH, lease, false);
        let error = b.claim(None, &Files::new(), 1).await.unwrap_err().to_string();
        assert!(
            error.starts_with(&format!("the annotation {key} of the Lease sys/state is invalid")),
            "{error}"
        );
    }
}
