//! Makes sure that no due node is forgotten: all get their turn, and one that waits long gets a Warning.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::command::Command;
use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::offers::Offers;
use crate::placement::model::cluster::ByNode;
use crate::placement::model::reason::Reason;

const WARN_AFTER: Duration = Duration::from_secs(600);
/// Events expire after an hour.
const WARN_EVERY: Duration = Duration::from_secs(3600);
const WARNINGS_PER_TICK: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// When each due node was last checked.
    checked: ByNode<UnixNanos>,
    warned: ByNode<UnixNanos>,
    /// When the owner of each crowded node that is not due was last told.
    warned_of_daemon: ByNode<UnixNanos>,
    /// When a node of each reason last began to be emptied.
    started: BTreeMap<Reason, UnixNanos>,
}

impl Backlog {
    pub(super) fn record_start(&mut self, now: UnixNanos, reason: Reason) {
        self.started.insert(reason, now);
    }

    /// At most `count` due nodes to check next. The reasons alternate, starting with the one that has waited longest.
    /// Within a reason, nodes whose pods have failed come first.
    pub(super) fn next(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &Offers,
        count: usize,
    ) -> Vec<Arc<str>> {
        let due = &context.due.nodes;
        self.checked.retain(|node, _| due.contains_key(node));
        let mut nodes: Vec<_> = due.iter().map(|(node, (reason, _))| (node, *reason)).collect();
        let bound_at = |node: &str| context.machines.of_node(node).map(|(_, machine)| machine.bound_at);
        nodes.sort_by_cached_key(|(node, _)| {
            (!offers.is_remedy(context, node), self.checked.get(*node).copied(), bound_at(node))
        });
        let mut ranks: BTreeMap<Reason, usize> = BTreeMap::new();
        let mut turns = Vec::with_capacity(nodes.len());
        for (node, reason) in nodes {
            let rank = ranks.entry(reason).or_default();
            turns.push((*rank, self.started.get(&reason), reason, node));
            *rank += 1;
        }
        turns.sort_unstable();
        let next: Vec<Arc<str>> = turns.into_iter().take(count).map(|(.., node)| node.clone()).collect();
        self.checked.extend(next.iter().map(|node| (node.clone(), context.now)));
        next
    }

    /// Counts the due nodes by reason and obstacle, and adds the Warnings that are due to `commands`.
    pub(super) fn review(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &Offers,
        commands: &mut Vec<Command>,
    ) -> BTreeMap<(&'static str, &'static str), u64> {
        let (now, due) = (context.now, &context.due.nodes);
        self.warned.retain(|node, at| due.contains_key(node) && now.since(*at) < WARN_EVERY);
        let (mut counts, limit) = (BTreeMap::new(), commands.len() + WARNINGS_PER_TICK);
        let last_start = self.started.iter().filter(|(reason, _)| reason.is_due()).map(|(_, at)| *at).max();
        for (node, (reason, since)) in due {
            let obstacle = offers.obstacle(context, node);
            *counts.entry((reason.name(), obstacle.as_ref().map_or("none", Obstacle::label))).or_default() +=
                1;
            let Some(obstacle) = obstacle else { continue };
            // In a large rollout most nodes only wait for their turn. A request for a machine ends by itself.
            let progress = last_start.filter(|_| obstacle.is_queue());
            if now.since(progress.unwrap_or(*since).max(*since)) >= WARN_AFTER
                && !matches!(obstacle, Obstacle::AwaitsMachine(_))
                && commands.len() < limit
                && !self.warned.contains_key(node)
            {
                self.warned.insert(node.clone(), now);
                let lack =
                    if obstacle.is_lack_of_room() { ", and no machines can take its pods" } else { "" };
                let message = describe_wait(*reason, &format!("{obstacle}{lack}"));
                commands.push(Command::Warn {
                    node: node.clone(),
                    reason: "BigFleetReplacementBlocked",
                    message,
                });
            }
        }
        self.warn_of_daemons(context, commands, limit);
        counts
    }

    /// Tells of the nodes on which a DaemonSet's pod stays Pending because drift is off, until `commands` has `limit` entries.
    fn warn_of_daemons(&mut self, context: DisruptionContext<'_>, commands: &mut Vec<Command>, limit: usize) {
        let (now, warned) = (context.now, &mut self.warned_of_daemon);
        warned.retain(|_, at| now.since(*at) < WARN_EVERY);
        for (node, crowded) in &context.due.crowded {
            let is_ours = context.machines.of_node(node).is_some() && context.due.left_alone(node).is_none();
            if is_ours
                && context.due.reason(node).is_none()
                && commands.len() < limit
                && !warned.contains_key(node)
            {
                warned.insert(node.clone(), now);
                let message = format!(
                    "{crowded}; give the DaemonSet a higher priority, or turn on drift to let BigFleet move pods for it"
                );
                commands.push(Command::Warn { node: node.clone(), reason: "BigFleetNodeTooSmall", message });
            }
        }
    }
}

pub(super) fn describe_wait(reason: Reason, obstacle: &str) -> String {
    format!("the node is due for replacement ({}), but {obstacle}", reason.name())
}
