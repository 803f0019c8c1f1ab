//! The pods that are due for a decision. Unbound pods go first: they wait for a machine, whereas the requests of bound
//! pods can number hundreds of thousands after an installation.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// A pod's namespace and name.
pub type Key = Arc<(String, String)>;

/// Hands out each key to one worker at a time. A key that is pushed while it is being worked on comes out again.
#[derive(Debug, Default)]
pub(super) struct Queue {
    urgent: VecDeque<Key>,
    ordinary: VecDeque<Key>,
    /// The keys that are due, and whether each is urgent. A key that became urgent leaves a stale entry in `ordinary`.
    due: BTreeMap<Key, bool>,
    running: BTreeSet<Key>,
}

impl Queue {
    pub(super) fn push(&mut self, key: Key, urgent: bool) {
        if self.due.get(&key).is_some_and(|was_urgent| *was_urgent || !urgent) {
            return;
        }
        self.due.insert(key.clone(), urgent);
        if !self.running.contains(&key) {
            self.line(urgent).push_back(key);
        }
    }

    /// The next key, which counts as running until [`Self::finish`].
    pub(super) fn pop(&mut self) -> Option<Key> {
        loop {
            let key = self.urgent.pop_front().or_else(|| self.ordinary.pop_front())?;
            if !self.running.contains(&key) && self.due.remove(&key).is_some() {
                self.running.insert(key.clone());
                return Some(key);
            }
        }
    }

    pub(super) fn finish(&mut self, key: &Key) {
        self.running.remove(key);
        if let Some(urgent) = self.due.get(key).copied() {
            self.line(urgent).push_back(key.clone());
        }
    }

    /// The number of waiting entries, stale ones included.
    pub(super) fn len(&self) -> usize {
        self.urgent.len() + self.ordinary.len()
    }

    fn line(&mut self, urgent: bool) -> &mut VecDeque<Key> {
        if urgent { &mut self.urgent } else { &mut self.ordinary }
    }
}
