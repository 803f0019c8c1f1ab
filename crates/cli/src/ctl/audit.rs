//! `bigfleet ctl audit`: filters audit log files of any size and version.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use bigfleet_inspect::names::POLICY_KIND;
use bigfleet_proto::v1alpha1::ActionFilter;
use bigfleet_shard::audit::{KEPT_FILES, Line, rotated_path};
use clap::ArgMatches;

use super::actions::{self, HEADERS};
use super::output::{List, notice};
use super::{Context, names, time};
use crate::outcome::Outcome;

/// The number of records printed per page.
const PAGE: usize = 1000;
/// A longer line cannot be a record, and is not read into memory.
const LINE_BYTES: u64 = 1 << 20;
/// A longer line than this is not skipped as damage, because it may never end.
const DAMAGE_MIB: u64 = 256;
/// The maximum number of cluster names kept as suggestions for a misspelt `--cluster`.
const NAMES: usize = 10_000;

pub(super) fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let filter = actions::filter(matches)?;
    let mut list = List::new(context, HEADERS).narrow(&actions::WIDE_ONLY);
    let (mut page, mut clusters) = (Vec::new(), BTreeSet::new());
    for path in matches.get_many::<PathBuf>("files").into_iter().flatten() {
        let older = (1..=KEPT_FILES).rev().map(|generation| rotated_path(path, generation));
        for path in older.filter(|older| matches.get_flag("rotated") && older.exists()).chain([path.clone()])
        {
            read(&path, |line| {
                for cluster in [&line.cluster, &line.need_cluster] {
                    if (clusters.len() < NAMES || *cluster == filter.cluster_id)
                        && !clusters.contains(cluster)
                    {
                        clusters.insert(cluster.clone());
                    }
                }
                page.extend(is_wanted(&filter, &line).then_some(line));
                if page.len() < PAGE { Ok(()) } else { list.page(&std::mem::take(&mut page), actions::cells) }
            })?;
        }
    }
    if !filter.cluster_id.is_empty() && !clusters.contains(&filter.cluster_id) {
        let known = clusters.iter().map(String::as_str);
        return Err(names::unknown_cluster(&filter.cluster_id, "does not appear in the audit log", known));
    }
    list.page(&page, actions::cells)?;
    list.finish()
}

fn is_wanted(filter: &ActionFilter, line: &Line) -> bool {
    let is_among = |wanted: &[String], value| wanted.is_empty() || wanted.contains(value);
    let (since, until) = (filter.since_unix_nanos, filter.until_unix_nanos);
    let is_in_range = |time: i64| time >= since && (until == 0 || time < until);
    (filter.cluster_id.is_empty() || [&line.cluster, &line.need_cluster].contains(&&filter.cluster_id))
        && (filter.machine_id.is_empty() || filter.machine_id == line.machine)
        && is_among(&filter.kinds, &line.kind)
        && is_among(&filter.outcomes, &line.outcome)
        && line.need.starts_with(&filter.fingerprint_prefix)
        && ((since, until) == (0, 0) || time::parse(&line.time).is_some_and(is_in_range))
}

/// Passes every record of a file to `take`. Other lines are skipped and reported, because a crash can truncate the last one.
fn read(path: &Path, mut take: impl FnMut(Line) -> Outcome) -> Outcome {
    let unreadable = || format!("cannot read the audit log {}", path.display());
    let mut file = BufReader::new(bigfleet_input::open(path).with_context(unreadable)?.0);
    let (mut bytes, mut records, mut skipped, mut first_skipped) = (Vec::new(), 0_u64, 0_u64, None);
    for number in 1_u64.. {
        bytes.clear();
        if file.by_ref().take(LINE_BYTES).read_until(b'\n', &mut bytes).with_context(unreadable)? == 0 {
            break;
        }
        if !bytes.ends_with(b"\n") {
            let mut rest = file.by_ref().take(DAMAGE_MIB << 20);
            rest.skip_until(b'\n').with_context(unreadable)?;
            if rest.limit() == 0 {
                let advice = "give the file of a shard's --audit-log";
                let path = path.display();
                return Err(anyhow!(
                    "{path}:{number}: is longer than the limit of {DAMAGE_MIB} MiB; {advice}"
                )
                .into());
            }
        }
        match serde_json::from_slice::<Line>(&bytes) {
            Ok(line) if line.kind == POLICY_KIND || (!line.kind.is_empty() && !line.machine.is_empty()) => {
                records += 1;
                take(line)?;
            }
            _ if bytes.trim_ascii().is_empty() => {}
            _ => {
                skipped += 1;
                first_skipped.get_or_insert(number);
            }
        }
    }
    let (Some(first), path) = (first_skipped, path.display()) else { return Ok(()) };
    if records == 0 {
        return Err(anyhow!("{path} contains no audit record; give the file of a shard's --audit-log").into());
    }
    notice(&format!("{path}:{first}: not an audit record; lines skipped in this file: {skipped}"));
    Ok(())
}
