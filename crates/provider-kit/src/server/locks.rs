//! One lock per machine, held from planning a change until the change is durable.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use bigfleet_types::MachineId;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

/// The locks that are held or waited for.
#[derive(Debug, Default)]
pub(super) struct MachineLocks(Mutex<HashMap<MachineId, Arc<AsyncMutex<()>>>>);

/// A machine's lock, held until dropped.
#[derive(Debug)]
pub(super) struct MachineGuard {
    locks: Arc<MachineLocks>,
    id: MachineId,
    held: Option<OwnedMutexGuard<()>>,
}

impl MachineLocks {
    /// Waits for the lock of `id`.
    pub(super) async fn hold(self: &Arc<Self>, id: &MachineId) -> MachineGuard {
        let lock = {
            let mut map = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(map.entry(id.clone()).or_default())
        };
        MachineGuard { locks: Arc::clone(self), id: id.clone(), held: Some(lock.lock_owned().await) }
    }

    /// Blocks acquiring and removing locks until it is dropped.
    #[cfg(test)]
    pub(super) fn pause(&self) -> impl Drop + '_ {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).len()
    }
}

impl Drop for MachineGuard {
    fn drop(&mut self) {
        self.held = None;
        let mut map = self.locks.0.lock().unwrap_or_else(PoisonError::into_inner);
        // Only the map holds a reference, so no task is waiting, and none can start to while the map is locked.
        if map.get(&self.id).is_some_and(|lock| Arc::strong_count(lock) == 1) {
            map.remove(&self.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_lock_is_exclusive_and_is_removed_after_use() {
        let locks = Arc::new(MachineLocks::default());
        let (a, b) = (MachineId::trusted("a"), MachineId::trusted("b"));
        let first = locks.hold(&a).await;
        let other = locks.hold(&b).await;
        let waiting = tokio::spawn({
            let (locks, a) = (Arc::clone(&locks), a.clone());
            async move { drop(locks.hold(&a).await) }
        });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        drop(first);
        waiting.await.unwrap();
        drop(other);
        assert_eq!(locks.len(), 0);
    }
}
