//! Upgrades from an older release and rolls back, one program at a time, while a workload grows.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::super::suite::deployment;
use super::super::world::ensure;
use super::catalogue::Class;
use super::setup::Setup;
use super::testbed::{OPERATOR_RIGHTS, Testbed};
use crate::workspace;

/// In the order of `docs/upgrade.md`.
const PROGRAMS: [&str; 4] = ["provider", "shard", "operator-e2e", "pod-controller-e2e"];
/// Longer than the shard's default `--reclaim-after`.
const QUIET: Duration = Duration::from_secs(80);

/// `old` is the older `bigfleet`.
pub(super) fn run(old: &Path, setup: &Setup<'_>) -> Result<String> {
    let link = setup.folder.join("bigfleet");
    let select = |executable: &Path| {
        let next = setup.folder.join("bigfleet.next");
        std::os::unix::fs::symlink(std::path::absolute(executable)?, &next)?;
        std::fs::rename(next, &link)
    };
    select(old)?;
    // The older release does not know the flags that shorten timers.
    let linked = Setup { executable: &link, speed: 1, ..*setup };
    Testbed::new(&linked, &["e2e"], &[Class::new(&json!({}))?], "e2e/rbac/operator-0.1.0.yaml")?.run(|bed| {
        bed.start(&[])?;
        let mut machines = 0;
        grow(bed, &mut machines, None)?;
        select(setup.executable)?;
        bed.clusters[0]
            .kubectl()
            .apply(&std::fs::read_to_string(workspace::root().join(OPERATOR_RIGHTS))?)?;
        for program in PROGRAMS {
            grow(bed, &mut machines, Some(program)).with_context(|| format!("upgrading {program}"))?;
        }
        check_quiet(bed, machines)?;
        select(old)?;
        for program in PROGRAMS.into_iter().rev() {
            grow(bed, &mut machines, Some(program)).with_context(|| format!("rolling back {program}"))?;
        }
        check_quiet(bed, machines)
    })
}

/// Adds pods that fill one more machine, restarts a program while they are Pending, and waits until they run.
fn grow(bed: &mut Testbed, machines: &mut usize, restart: Option<&str>) -> Result<()> {
    *machines += 1;
    let spec =
        json!({"containers": [{"name": "c", "image": "app:1", "resources": {"requests": {"cpu": "4"}}}]});
    bed.clusters[0].kubectl().apply(&deployment("default", "web", 2 * *machines, &spec).to_string())?;
    if let Some(program) = restart {
        bed.restart(program)?;
    }
    bed.until("all pods to run", |bed| Ok(bed.clusters[0].running().count() == 2 * *machines))
}

fn check_quiet(bed: &mut Testbed, machines: usize) -> Result<String> {
    bed.wait(QUIET)?;
    let figure = bed.figure(0)?;
    let is_right = (figure.running, figure.machines, figure.joins) == (2 * machines, machines, machines);
    ensure(is_right && figure.evictions + figure.killed + figure.cordoned == 0, || {
        format!("expected {machines} machines that joined once, and no harm to a pod: {figure}")
    })?;
    Ok(figure.to_string())
}
