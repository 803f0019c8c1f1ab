//! Reading the whole fleet without holding the table's lock for long.

use std::collections::BTreeSet;

use bigfleet_types::{MachineId, MachineState};
use parking_lot::MutexGuard;

use super::Provider;
use crate::table::{Page, Record};

/// Records read under one hold of the lock: a fraction of a millisecond.
const CHUNK: usize = 2048;

impl Provider {
    /// Collects what `pick` returns for each machine, in id order. Other calls run between chunks, so this is not a
    /// snapshot; but a machine that exists throughout is seen exactly once.
    pub(crate) async fn scan<T>(&self, mut pick: impl FnMut(&MachineId, &Record) -> Option<T>) -> Vec<T> {
        let (mut picked, mut after) = (Vec::new(), None);
        loop {
            let mut chunk = Vec::new();
            after = {
                let table = self.shared.journal.read();
                let records = table.records_after(after.as_ref(), CHUNK);
                let last = records.inspect(|(id, record)| chunk.extend(pick(id, record))).last();
                let last = last.map(|(id, _)| id.clone());
                MutexGuard::unlock_fair(table);
                last
            };
            if after.is_none() {
                return picked;
            }
            // Outside the lock, because growing a large vector may copy it.
            picked.append(&mut chunk);
            tokio::task::yield_now().await;
        }
    }

    /// Lists at most `limit` machines (0: all) in one of `states` (empty: any). The returned flag is true if the
    /// page continues from `cursor`.
    pub(super) async fn list(
        &self,
        states: &BTreeSet<MachineState>,
        limit: usize,
        cursor: &[u8],
    ) -> (Page, bool) {
        let shared = &self.shared;
        if limit > 0 && cursor.is_empty() {
            let list = |start| shared.journal.read().list(states, limit, cursor, start);
            return (shared.list_rotation.take(states, list), false);
        }
        let cursor = {
            let table = shared.journal.read();
            let continues = table.accepts_cursor(cursor);
            if continues || limit > 0 {
                return (table.list(states, limit, cursor, 0), continues);
            }
            // Taken before the scan, so that the next delta has whatever changes during it.
            table.head_cursor()
        };
        let wanted = |record: &Record| states.is_empty() || states.contains(&record.state());
        let machines = self.scan(|_, record| wanted(record).then(|| record.encoded())).await;
        (Page { machines, cursor, ..Page::default() }, false)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use prometheus_client::registry::Registry;

    use super::*;
    use crate::pretend::Pretend;
    use crate::{MemStore, NoFaults, Options, seeds};

    #[tokio::test]
    async fn other_calls_complete_in_the_middle_of_a_full_list() {
        let backend = Arc::new(Pretend::new("test", seeds::quarters("slot", CHUNK as u64 + 1), true));
        let (faults, store, mut registry) = (Arc::new(NoFaults), Box::new(MemStore), Registry::default());
        let provider = Provider::open(
            backend,
            faults,
            Options::default(),
            store,
            crate::server::Source::Backend,
            &mut registry,
        )
        .await
        .unwrap();
        let all = BTreeSet::new();
        let mut list = std::pin::pin!(provider.list(&all, 0, b""));
        assert!(futures::poll!(&mut list).is_pending());
        // In id order the list has passed the first of these and not reached the second.
        for id in ["slot-0", "slot-999"] {
            assert!(provider.fail(id, "broken").await.unwrap());
        }
        let (full, _) = list.await;
        let failed = |page: &Page| -> Vec<String> {
            let machines = page.machines.iter().map(|machine| machine.decode());
            machines.filter(|machine| machine.last_error == "broken").map(|machine| machine.id).collect()
        };
        assert_eq!((full.machines.len(), failed(&full)), (CHUNK + 1, vec!["slot-999".to_owned()]));
        let (delta, continues) = provider.list(&all, 0, &full.cursor).await;
        assert!(continues);
        assert_eq!(failed(&delta), ["slot-0", "slot-999"]);
        provider.close().await;
    }
}
