//! CPU time, which other work on the machine disturbs far less than elapsed time.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::time::{ClockId, clock_gettime};

/// Runs `work`, and returns its result and the CPU time that this thread spent on it.
pub(crate) fn timed<T>(work: impl FnOnce() -> T) -> Result<(T, Duration)> {
    let before = of_thread()?;
    let result = work();
    Ok((result, of_thread()? - before))
}

fn of_thread() -> Result<Duration> {
    clock_gettime(ClockId::ThreadCPUTime).try_into().context("the thread's CPU time is negative")
}

/// The CPU time of all child processes that have ended, in steps of 10 ms.
pub(crate) fn of_children() -> Result<Duration> {
    let text = fs::read_to_string("/proc/self/stat").context("cannot read /proc/self/stat")?;
    // The name in brackets may hold spaces; `cutime` and `cstime` are the 14th and 15th word after it.
    let after = text.rsplit_once(')').map_or("", |(_, after)| after);
    let ticks = |at| after.split_whitespace().nth(at).and_then(|word| word.parse::<u64>().ok());
    let (user, system) = ticks(13).zip(ticks(14)).context("/proc/self/stat has no times of children")?;
    Ok(Duration::from_millis((user + system) * 10))
}
