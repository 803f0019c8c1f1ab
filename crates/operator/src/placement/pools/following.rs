//! Keeps a CapacityPool in step with each NodePool that is taken over. What a user has set in the CapacityPool stays.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::UnixNanos;
use serde_json::{Map, Value};

use crate::placement::model::io::{Effect, PoolWrite};
use crate::placement::model::pool::CapacityPool;
use crate::placement::model::pools::Pools;

/// A write that the watch has not shown by then is repeated.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Following {
    /// The writes that the watch has not shown, by pool, each with its time.
    writes: BTreeMap<String, (PoolWrite, UnixNanos)>,
}

impl Following {
    pub(crate) fn is_idle(&self) -> bool {
        self.writes.is_empty()
    }

    /// Writes the CapacityPools that differ from what they should be.
    pub(crate) fn update(
        &mut self,
        now: UnixNanos,
        cluster_id: &str,
        pools: &Pools,
        effects: &mut Vec<Effect>,
    ) {
        let (mut before, karpenter) = (std::mem::take(&mut self.writes), &pools.karpenter);
        let followers = karpenter.gated().filter_map(|(name, node_pool)| {
            follow(name, pools.objects.get(name), &node_pool.converted_spec(cluster_id))
        });
        // One that a user has changed stays, because its NodePool may be about to be created again.
        let orphans = pools.objects.iter().filter(|(name, pool)| {
            (karpenter.manages(name) || karpenter.deleted.contains(*name))
                && last_spec(pool) == Some(pool.spec())
        });
        let orphans = orphans.map(|(name, pool)| PoolWrite {
            name: name.clone(),
            before: Some(pool.spec()),
            after: None,
        });
        for write in followers.chain(orphans) {
            let sent = before
                .remove(&write.name)
                .filter(|(sent, at)| *sent == write && now.since(*at) < REPEAT_AFTER);
            effects.extend(sent.is_none().then(|| Effect::WritePool(Box::new(write.clone()))));
            self.writes.insert(write.name.clone(), sent.unwrap_or((write, now)));
        }
    }
}

fn last_spec(pool: &CapacityPool) -> Option<Value> {
    serde_json::from_str(pool.followed.as_deref()?).ok()
}

/// The write by which a CapacityPool follows a NodePool that converts to the `new` spec, if one is needed.
fn follow(name: &str, pool: Option<&CapacityPool>, new: &Value) -> Option<PoolWrite> {
    let (before, last) = (pool.map(CapacityPool::spec), pool.and_then(last_spec).unwrap_or_default());
    let spec = merge("spec", &last, before.as_ref().unwrap_or(&Value::Null), new);
    let is_current = before.as_ref() == Some(&spec) && last == *new;
    (!is_current).then(|| PoolWrite { name: name.to_owned(), before, after: Some((spec, new.to_string())) })
}

/// The value of a field that was `last` converted, is `present` now, and converts to `new`. Null is an absent field.
fn merge(field: &str, last: &Value, present: &Value, new: &Value) -> Value {
    match present {
        _ if present.is_null() || present == last => new.clone(),
        Value::Object(members) => {
            let keys =
                BTreeSet::from_iter(members.keys().chain(new.as_object().into_iter().flat_map(Map::keys)));
            let merged = keys.into_iter().map(|key| (key, merge(key, &last[key], &present[key], &new[key])));
            Value::from_iter(merged.filter(|(_, value)| !value.is_null()))
        }
        // The NodePool's requirements always apply, because its claims are made from them.
        Value::Array(all) if field == "requirements" => {
            let new = new.as_array().map_or(&[][..], Vec::as_slice);
            let is_converted = |one: &Value| match last.as_array() {
                Some(last) => last.contains(one) || new.contains(one),
                None => new.iter().any(|other| other["key"] == one["key"]),
            };
            Value::from_iter(new.iter().chain(all.iter().filter(|one| !is_converted(one))).cloned())
        }
        _ => present.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn spec(limits: Value, requirements: &[(&str, &str)]) -> Value {
        let requirements =
            Vec::from_iter(requirements.iter().map(|(key, value)| json!({"key": key, "values": [value]})));
        json!({"limits": limits, "template": {"spec": {"requirements": requirements}}})
    }

    #[test]
    fn an_edit_of_the_node_pool_takes_effect_beside_what_a_user_has_set() {
        let last = spec(json!({"cpu": "10", "memory": "1Ti", "nodes": "5"}), &[("type", "a")]);
        let present = spec(
            json!({"cpu": "10", "memory": "2Ti", "nodes": "5", "dollarsPerHour": "3"}),
            &[("type", "a"), ("zone", "z")],
        );
        let new = spec(json!({"cpu": "20", "memory": "3Ti"}), &[("type", "b")]);
        let merged = merge("spec", &last, &present, &new);
        assert_eq!(
            merged,
            spec(
                json!({"cpu": "20", "memory": "2Ti", "dollarsPerHour": "3"}),
                &[("type", "b"), ("zone", "z")]
            )
        );
        assert_eq!(merge("spec", &new, &merged, &new), merged);
    }

    #[test]
    fn a_pool_that_has_not_followed_before_keeps_its_settings_and_gets_the_present_requirements() {
        let present = spec(json!({"cpu": "800"}), &[("type", "a"), ("zone", "z")]);
        let new = spec(json!({"cpu": "200", "nodes": "5"}), &[("type", "b")]);
        let expected = spec(json!({"cpu": "800", "nodes": "5"}), &[("type", "b"), ("zone", "z")]);
        assert_eq!(merge("spec", &Value::Null, &present, &new), expected);
    }
}
