//! The tables: Deployments, each cluster's nodes, and machines by class and state.

use bigfleet_types::{CapacityType, MachineState};
use ratatui::layout::Constraint;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Cell, Paragraph, Row, Table};

use crate::demo::cluster::PODS_PER_LEVEL;
use crate::demo::picture::{NodeLine, Picture, STATES};

/// The Deployments of each cluster; the chosen row is marked.
pub(super) fn deployments(picture: &Picture, chosen: usize) -> Table<'static> {
    let clusters = picture.clusters.iter();
    let rows = clusters.flat_map(|c| c.deployments.iter().enumerate().map(move |(n, d)| (c, d, n == 0)));
    let rows = rows.enumerate().map(|(at, (cluster, deployment, is_first))| {
        let pending = Cell::from(deployment.pending.to_string());
        let row = Row::new([
            Cell::from(if is_first { cluster.name.clone() } else { String::new() }),
            Cell::from(format!("{} {}", if at == chosen { '>' } else { ' ' }, deployment.name)),
            Cell::from(deployment.priority.to_string()),
            Cell::from(format!("{}/{}", deployment.running, deployment.wanted)),
            pending.style(if deployment.pending == 0 { Color::DarkGray } else { Color::Yellow }),
        ]);
        if at == chosen { row.style(Style::new().fg(Color::Cyan).add_modifier(Modifier::BOLD)) } else { row }
    });
    let header =
        Row::new(["cluster", "  Deployment", "priority", "Running", "Pending"]).style(Modifier::BOLD);
    Table::new(rows, [10, 20, 8, 8, 7].map(Constraint::Length)).header(header)
}

/// A node's bar, by the number of its pods.
const BARS: [&str; PODS_PER_LEVEL as usize + 1] = ["_", "▁", "▂", "▃", "▄", "▅", "▆", "▇"];
const OWNED: Color = Color::Green;
const SPOT: Color = Color::Cyan;
const ON_DEMAND: Color = Color::Yellow;
const CORDONED: Color = Color::Red;

/// A legend, and a line for each cluster with a bar for each of its nodes.
pub(super) fn nodes(picture: &Picture) -> Paragraph<'static> {
    let bar = |node: &NodeLine| {
        let colour = match node.capacity_type {
            _ if node.cordoned => CORDONED,
            CapacityType::Spot => SPOT,
            CapacityType::OnDemand => ON_DEMAND,
            _ => OWNED,
        };
        Span::styled(BARS[node.pods.min(BARS.len() - 1)], colour)
    };
    let legend = [("owned ", OWNED), ("spot ", SPOT), ("on-demand ", ON_DEMAND), ("cordoned", CORDONED)];
    let head = Span::styled("cluster    nodes evicted  how full each node is: ", Modifier::BOLD);
    let mut lines = vec![Line::from_iter([head].into_iter().chain(legend.map(|(w, c)| Span::styled(w, c))))];
    for cluster in &picture.clusters {
        let figures = format!("{:<10} {:<5} {:<8} ", cluster.name, cluster.nodes.len(), cluster.evicted);
        let lost = (cluster.lost > 0).then(|| Span::raw(format!(" {} pods lost their node", cluster.lost)));
        let bars = cluster.nodes.iter().map(bar);
        lines.push(Line::from_iter([Span::raw(figures)].into_iter().chain(bars).chain(lost)));
    }
    Paragraph::new(lines)
}

/// The machines table in one line.
pub(super) fn machine_totals(picture: &Picture) -> Line<'static> {
    let [offered, creating, idle, joining, nodes, draining, deleting, failed] = picture.totals();
    let (coming, leaving) = (creating + joining, draining + deleting);
    Line::from(vec![
        Span::styled("machines   ", Modifier::BOLD),
        Span::raw(format!(
            "{nodes} in use, {coming} joining, {leaving} leaving, {idle} idle, {failed} failed, {offered} to buy"
        )),
    ])
}

/// Short names of the states, in the order of [`STATES`].
const SHORT: [&str; 8] = ["offer", "new", "idle", "join", "node", "drain", "del", "fail"];

/// Machines by class and state, with the sums below.
pub(super) fn machines(picture: &Picture) -> Table<'static> {
    let numbers = |counts: [usize; 8]| {
        counts.into_iter().zip(STATES).map(|(count, state)| {
            let text = if count == 0 { "\u{b7}".to_owned() } else { count.to_string() };
            Cell::from(text).style(if count == 0 { Style::new().fg(Color::DarkGray) } else { colour(state) })
        })
    };
    let rows = picture.classes.iter().map(|class| {
        let head = [class.name.clone(), class.capacity_type.to_owned(), format!("{:.2}", class.price)];
        Row::new(head.map(Cell::from).into_iter().chain(numbers(class.counts)))
    });
    let total = ["all", "", ""].map(Cell::from).into_iter().chain(numbers(picture.totals()));
    let rows = rows.chain([Row::new(total).style(Modifier::BOLD)]);
    let widths = [12, 10, 4].into_iter().chain([5; 8]).map(Constraint::Length);
    let header = Row::new(["class", "paid as", "$/h"].into_iter().chain(SHORT)).style(Modifier::BOLD);
    Table::new(rows, widths).header(header)
}

fn colour(state: MachineState) -> Style {
    Style::new().fg(match state {
        MachineState::Speculative => Color::DarkGray,
        MachineState::Idle => Color::Blue,
        MachineState::Configured => Color::Green,
        MachineState::Failed => Color::Red,
        MachineState::Creating
        | MachineState::Configuring
        | MachineState::Draining
        | MachineState::Deleting => Color::Yellow,
    })
}
