//! The former names of public items still work.
#![allow(deprecated, reason = "these tests are about the deprecated names")]

use bigfleet_engine::{Content, Effort, Policy};

use crate::dsl::{cluster, engine, gpu, gpu_need, lines, secs};

#[test]
fn former_names_forward_to_the_new_ones() {
    let mut engine = engine(Policy::default(), &[gpu("m")], &[("a", &[gpu_need(0, 1)])]);
    assert_eq!(lines(&engine.decide(secs(0))), ["Bootstrap m a"]);
    engine.decide(secs(0));
    assert_eq!(engine.effort(), Effort::default());

    engine.forget();
    engine.decide(secs(0));
    let Effort { needs, .. } = engine.effort();
    assert!(needs > 0);
    assert_eq!(lines(&engine.decide_afresh(secs(0))), ["Bootstrap m a"]);
    assert_eq!(engine.effort().needs, needs);

    assert!(engine.heard(&cluster("a")) && !engine.heard(&cluster("b")));
    let content: Content = engine.content();
    assert_eq!(content.heard(), [cluster("a")]);
}
