//! B1201 to B1205: property tests. The same `--random-seed` generates the same cases.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::chance::Rng;
use pb::MachineState as S;
use tonic::Code;

use super::fencing::{follow, small};
use crate::behaviour::{Behaviour, behaviours};
use crate::check::{Check, answers, code, ensure, equal, fenced, not_fenced, ok, refused};
use crate::context::{CLUSTER, Context, Kind, Token, metadata, token};
use crate::record;

pub(super) const TABLE: &[Behaviour] = behaviours![Extension, Core:
    "B1201" [Core] => tokens_follow_the_oracle;
        "Over hundreds of tokens near the mark, exactly the newer ones are accepted."
        "Compare the epoch, then the sequence number, even if negative once a token is stored; store each token that passes."
    "B1202" [Core] => metadata_round_trips;
        "Generated metadata are returned unchanged on Get and List, binding after binding."
        "Keep the map as it came; replace it at Configure and clear it at the end of a Drain."
    "B1203" [Core] => lifecycles_follow_the_model;
        "In random sequences of calls the four legal edges succeed, and everything else changes nothing."
        "Make every state change in one function, driven by a table of the four transitions."
    "B1204" [Core] => only_the_fence_fences;
        "When several shards take turns on several machines, exactly the stale tokens get FAILED_PRECONDITION."
        "Store the highest token per (shard_id, machine_id), and use FAILED_PRECONDITION for stale tokens only."
    "B1205" [Core] => codes_follow_the_rules;
        "Generated malformed requests get INVALID_ARGUMENT or NOT_FOUND as the contract says, never FAILED_PRECONDITION."
        "Check in this order, each with its own code: request validity, fencing token, existence, machine state."
];

async fn tokens_follow_the_oracle(c: &Context) -> Check {
    let (id, shard) = (c.speculative().await?, c.unique("b1201"));
    let mut rng = c.rng(1201);
    let mut highest = (1_i64, 1_i64);
    let mut stream = vec![highest];
    for _ in 0..200 {
        let (epoch, sequence) = match small(&mut rng, 6) {
            0 => highest,
            // Sequence numbers near the mark may be negative. They must compare like any others.
            1 => (highest.0, highest.1 + small(&mut rng, 5) - 2),
            2 => ((highest.0 + small(&mut rng, 3) - 1).max(1), highest.1 + small(&mut rng, 5) - 2),
            3 => (highest.0 + 1, small(&mut rng, 3)),
            4 => (highest.0, highest.1 + 1 + small(&mut rng, 3)),
            _ => (1 + small(&mut rng, 6), small(&mut rng, 8)),
        };
        highest = highest.max((epoch, sequence));
        stream.push((epoch, sequence));
    }
    follow(c, &id, &shard, stream).await
}

fn text(rng: &mut impl Rng) -> String {
    let ranges: [(u32, u64); 5] =
        [(0x20, 0x5f), (0, 0x20), (0xa0, 0x300), (0x4e00, 0x1000), (0x1f300, 0x200)];
    (0..rng.below(24))
        .filter_map(|_| {
            let at = usize::try_from(rng.below(8)).unwrap_or(0).min(7);
            // Plain ASCII half of the time.
            let (from, size) = ranges.get(at.saturating_sub(3)).copied().unwrap_or((0x20, 0x5f));
            char::from_u32(from + u32::try_from(rng.below(size)).unwrap_or(0))
        })
        .collect()
}

async fn metadata_round_trips(c: &Context) -> Check {
    let id = c.idle().await?;
    let mut rng = c.rng(1202);
    for case in 0..12 {
        let md: BTreeMap<_, _> =
            (0..rng.below(12)).map(|n| (format!("{}-{n}", text(&mut rng)), text(&mut rng))).collect();
        let cluster = format!("conformance-b1202-{case}");
        let bound = c.bind(&id, &cluster, &md).await?;
        equal(&format!("case {case}: shard_metadata on Get"), &bound.shard_metadata, &md)?;
        equal(&format!("case {case}: cluster"), &bound.cluster, &cluster)?;
        let listed = c.listed(&[S::Configured]).await?;
        let found = listed.into_iter().find(|m| m.id == id).map(|m| m.shard_metadata);
        equal(&format!("case {case}: shard_metadata on List"), &found, &Some(md))?;
        let idle = c.free(&id).await?;
        ensure(idle.cluster.is_empty() && idle.shard_metadata.is_empty(), || {
            format!("case {case}: cluster or shard_metadata is still set after the Drain")
        })?;
    }
    Ok(())
}

fn edge(from: S, kind: Kind) -> Option<S> {
    match (from, kind) {
        (S::Speculative, Kind::Create) | (S::Configured, Kind::Drain) => Some(S::Idle),
        (S::Idle, Kind::Configure) => Some(S::Configured),
        (S::Idle, Kind::Delete) => Some(S::Speculative),
        _ => None,
    }
}

fn target(kind: Kind) -> S {
    match kind {
        Kind::Create | Kind::Drain => S::Idle,
        Kind::Configure => S::Configured,
        Kind::Delete => S::Speculative,
    }
}

async fn lifecycles_follow_the_model(c: &Context) -> Check {
    let mut rng = c.rng(1203);
    for walk in 0..4 {
        let id = c.speculative().await?;
        let mut state = S::Speculative;
        for step in 0..10 {
            let kind = match rng.below(4) {
                0 => Kind::Create,
                1 => Kind::Configure,
                2 => Kind::Drain,
                _ => Kind::Delete,
            };
            let what = format!("walk {walk}, step {step}: {kind} at {state:?}");
            let answer = c.act(kind, &id, &Token::default()).await;
            if kind == Kind::Delete && !c.features.delete {
                refused(&what, &answer)?;
            } else if let Some(next) = edge(state, kind) {
                ok(&what, answer)?;
                c.reach(&id, next).await?;
                state = next;
            } else if state == target(kind) {
                // Depending on the machine's history, this is either a repeated call or a call in the wrong state.
                not_fenced(&what, &answer)?;
            } else {
                refused(&what, &answer)?;
            }
            let now = c.machine(&id).await?;
            ensure(now.state() == state, || format!("{what}: it is {:?} afterwards", now.state()))?;
        }
    }
    Ok(())
}

async fn only_the_fence_fences(c: &Context) -> Check {
    let ids = c.speculatives(4).await?;
    let shards: Vec<_> = (0..3).map(|n| c.unique(&format!("b1204-{n}"))).collect();
    let mut rng = c.rng(1204);
    let mut marks: BTreeMap<(usize, usize), (i64, i64)> = BTreeMap::new();
    let mut pick = |n: usize| usize::try_from(rng.below(u64::try_from(n).unwrap_or(1))).unwrap_or(0);
    for step in 0..120 {
        let (s, m, e, q) = (pick(shards.len()), pick(ids.len()), pick(3), pick(12));
        let mark = marks.get(&(s, m)).copied();
        // Once a mark exists, negative numbers must compare like any others.
        let below = if mark.is_some() { 2 } else { 0 };
        let (epoch, sequence) = (1 + i64::try_from(e).unwrap_or(0), i64::try_from(q).unwrap_or(0) - below);
        let (Some(shard), Some(id)) = (shards.get(s), ids.get(m)) else { continue };
        let answer = c.create_as(id, &token(shard, epoch, sequence)).await;
        let what =
            format!("step {step}: shard {s}, machine {m}, {}", record::token_after(epoch, sequence, mark));
        if mark.is_none_or(|mark| (epoch, sequence) > mark) {
            ok(&what, answer)?;
            marks.insert((s, m), (epoch, sequence));
        } else {
            fenced(&what, &answer)?;
        }
    }
    Ok(())
}

async fn codes_follow_the_rules(c: &Context) -> Check {
    let (idle, bound) = (c.idle().await?, c.configured("conformance-b1205").await?);
    let mut rng = c.rng(1205);
    let no_token = Token::default();
    for step in 0..40 {
        let kinds = [Kind::Create, Kind::Configure, Kind::Drain];
        let kind = kinds.get(usize::try_from(rng.below(3)).unwrap_or(0)).copied().unwrap_or(Kind::Create);
        let what = |text: &str| format!("step {step}: {text}");
        match rng.below(6) {
            0 => {
                answers(&what("no machine id"), &c.act(kind, "", &no_token).await, &[Code::InvalidArgument])?
            }
            1 => {
                let unknown = c.unique("ghost");
                answers(
                    &what("unknown machine"),
                    &c.act(kind, &unknown, &no_token).await,
                    &[Code::NotFound],
                )?;
            }
            2 => {
                let shard = c.unique("b1205");
                let bad = token(&shard, -1 - small(&mut rng, 9), small(&mut rng, 9));
                // Deliberately in the wrong state, so that nothing changes even if the provider accepts the token.
                let answer = c.act(Kind::Create, &bound, &bad).await;
                refused(&what("negative epoch in the wrong state"), &answer)?;
            }
            3 => {
                let large = (0..300).map(|n| (format!("k{n}"), "v".repeat(1024))).collect();
                let answer = c.configure_as(&bound, CLUSTER, &large, b"#", &no_token).await;
                not_fenced(&what("large metadata in the wrong state"), &answer)?;
            }
            4 => {
                let blob = vec![b'x'; 2 << 20];
                let answer = c.configure_as(&c.unique("ghost"), CLUSTER, &metadata(), &blob, &no_token).await;
                let allowed = [Code::NotFound, Code::InvalidArgument, Code::ResourceExhausted];
                answers(&what("large blob, unknown machine"), &answer, &allowed)?;
            }
            _ => {
                let answer = c.delete(&c.unique("ghost")).await;
                answers(&what("Delete, unknown machine"), &answer, &[Code::NotFound, Code::Unimplemented])?;
            }
        }
    }
    for (id, state) in [(&idle, S::Idle), (&bound, S::Configured)] {
        let m = c.machine(id).await?;
        ensure(m.state() == state, || format!("a malformed request moved {id} to {:?}", m.state()))?;
    }
    ensure(code(&c.get(&c.unique("ghost")).await) == Code::NotFound, || {
        "Get of an unknown machine must return NOT_FOUND".to_owned()
    })
}
