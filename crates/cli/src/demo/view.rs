//! The live view: draws a [`Picture`] and nothing else, so that it can be tested without a terminal.

mod panels;
mod tables;

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Clear, Paragraph, Wrap};

use super::keys::{HELP, Overlay};
use super::picture::Picture;

/// The user's current selection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Choice {
    /// A row of the Deployments table.
    pub(crate) row: usize,
    pub(crate) overlay: Overlay,
}

/// The width of the demand table with its border, and of both tables side by side.
const DEMAND_WIDTH: u16 = 60;
const TABLES_WIDTH: u16 = DEMAND_WIDTH + 78;
/// Heights of the tables with their borders.
const DEMAND_HEIGHT: u16 = 10;
const MACHINES_HEIGHT: u16 = 10;
const NODES_HEIGHT: u16 = 6;

/// Below this height, frames are left out and the lists show one line each.
const FULL_HEIGHT: u16 = 48;
const FULL_HEIGHT_SIDE_BY_SIDE: u16 = 34;

/// The screen area of each panel.
struct Areas {
    demand: Rect,
    machines: Rect,
    nodes: Rect,
    lists: Rect,
    honesty: Rect,
}

/// Lays out the panels. On a narrow terminal the tables are stacked. The note on what is simulated always
/// gets its rows, and the lists get the remaining space.
fn areas(screen: Rect) -> Areas {
    let honest_lines = if screen.width < 112 { 7 } else { 5 };
    let room = screen.height.saturating_sub(honest_lines);
    let side_by_side = screen.width >= TABLES_WIDTH;
    let tables = if side_by_side { MACHINES_HEIGHT } else { DEMAND_HEIGHT + MACHINES_HEIGHT }.min(room);
    let nodes = NODES_HEIGHT.min(room - tables);
    let lengths = [tables, nodes, room - tables - nodes, honest_lines].map(Constraint::Length);
    let [tables, nodes, lists, honesty] = Layout::vertical(lengths).areas(screen);
    let [demand, machines] = if side_by_side {
        Layout::horizontal([Constraint::Length(DEMAND_WIDTH), Constraint::Fill(1)]).areas(tables)
    } else {
        Layout::vertical([Constraint::Length(DEMAND_HEIGHT), Constraint::Fill(1)]).areas(tables)
    };
    Areas { demand, machines, nodes, lists, honesty }
}

/// Draws the whole view. It fits 80 columns and 24 rows, and is clipped on smaller terminals.
pub(crate) fn render(frame: &mut Frame<'_>, picture: &Picture, choice: Choice) {
    let screen = frame.area();
    let notices = Vec::from_iter(picture.notices.iter().map(|notice| Line::from(notice.as_str())));
    let lengths = [1, u16::try_from(notices.len()).unwrap_or(0), 1].map(Constraint::Length);
    let [head, body, below, foot] =
        Layout::vertical([lengths[0], Constraint::Fill(1), lengths[1], lengths[2]]).areas(screen);
    frame.render_widget(header(picture, screen.width), head);
    frame.render_widget(Paragraph::new(notices).style(Color::Cyan), below);
    frame.render_widget(footer(), foot);
    if screen.height < if screen.width >= TABLES_WIDTH { FULL_HEIGHT_SIDE_BY_SIDE } else { FULL_HEIGHT } {
        compact(frame, body, picture, choice.row);
    } else {
        full(frame, body, picture, choice.row);
    }
    match choice.overlay {
        Overlay::None => {}
        Overlay::Help => help(frame, picture),
        Overlay::Scenarios => scenarios(frame),
    }
}

fn compact(frame: &mut Frame<'_>, area: Rect, picture: &Picture, row: usize) {
    let tables = [DEMAND_HEIGHT - 2, NODES_HEIGHT - 2, 1].map(Constraint::Length);
    let [demand, nodes, machines, rest] =
        Layout::vertical(tables.into_iter().chain([Constraint::Fill(1)])).areas(area);
    frame.render_widget(tables::deployments(picture, row), demand);
    frame.render_widget(tables::nodes(picture), nodes);
    frame.render_widget(tables::machine_totals(picture), machines);
    panels::latest(frame, rest, picture);
}

fn full(frame: &mut Frame<'_>, area: Rect, picture: &Picture, row: usize) {
    let Areas { demand, machines, nodes, lists, honesty } = areas(area);
    let [actions, told] =
        Layout::horizontal([Constraint::Percentage(50), Constraint::Percentage(50)]).areas(lists);
    let unmet_lines = u16::try_from(picture.unmet.len().clamp(1, 4)).unwrap_or(4);
    let [unmet, story] =
        Layout::vertical([Constraint::Length(unmet_lines + 2), Constraint::Min(3)]).areas(told);
    frame.render_widget(tables::deployments(picture, row).block(framed("Deployments")), demand);
    frame.render_widget(tables::nodes(picture).block(framed("Nodes")), nodes);
    frame.render_widget(tables::machines(picture).block(framed("Machines")), machines);
    panels::actions(frame, actions, picture);
    panels::unmet(frame, unmet, picture);
    panels::story(frame, story, picture);
    panels::honesty(frame, honesty);
}

/// A framed panel's border with its title.
fn framed(title: &'static str) -> Block<'static> {
    Block::bordered().title(Span::styled(format!(" {title} "), Style::new().add_modifier(Modifier::BOLD)))
}

fn header(picture: &Picture, width: u16) -> Line<'static> {
    let bold = Style::new().add_modifier(Modifier::BOLD);
    let mut spans = vec![
        Span::styled(" BigFleet demo ", bold.add_modifier(Modifier::REVERSED)),
        Span::raw(format!("  {:.0} s up  ", picture.uptime.as_secs_f64())),
        Span::styled(format!("list ${:.2} an hour", picture.dollars_per_hour), bold.fg(Color::Yellow)),
    ];
    if picture.cycle.is_none() {
        spans.push(Span::styled("  the shard does not answer", bold.fg(Color::Red)));
    }
    if picture.paused {
        spans.push(Span::styled("  PAUSED", bold.fg(Color::Magenta)));
    }
    if picture.broken {
        spans.push(Span::styled("  PROVIDER BROKEN", bold.fg(Color::Red)));
    }
    let saving = picture.peak_dollars_per_hour - picture.dollars_per_hour;
    if saving >= 0.005 {
        spans.push(Span::styled(format!("  saving ${saving:.2} against the peak"), bold.fg(Color::Green)));
    }
    if let Some(after) = picture.first_bound.filter(|_| width >= 112) {
        spans.push(Span::raw(format!("  first node after {:.1} s", after.as_secs_f64())));
    }
    Line::from(spans)
}

fn footer() -> Line<'static> {
    let keys = "up/down select  +/- scale  k kill  p pause  b break  s scenario  ? help  q quit";
    Line::styled(keys, Style::new().fg(Color::DarkGray))
}

fn help(frame: &mut Frame<'_>, picture: &Picture) {
    let keys = HELP.map(|(keys, what)| Line::from(format!("{keys:>9}  {what}")));
    let mut lines: Vec<Line<'_>> = keys.into();
    lines.push(Line::default());
    lines.extend(picture.hints.iter().map(|hint| Line::from(hint.as_str())));
    over(frame, "Keys and addresses", lines);
}

fn scenarios(frame: &mut Frame<'_>) {
    let lines = [
        "d  day: traffic rises and falls, and the nodes are consolidated",
        "m  move: machines go from cluster-a to cluster-b, and nothing is bought",
        "c  critical: nothing can be bought, so data/etl gives way to checkout",
        "a  saturate: the owned machines are full, so spot and on-demand are bought",
        "",
        "any other key: close. Starting a scenario cancels the running one.",
    ];
    over(frame, "Which scenario?", lines.map(Line::from).into());
}

/// Draws lines in a centred pop-up.
fn over(frame: &mut Frame<'_>, title: &'static str, lines: Vec<Line<'_>>) {
    let area = frame.area();
    let widest = lines.iter().map(Line::width).max().unwrap_or(0);
    let width = u16::try_from(widest + 4).unwrap_or(u16::MAX).min(area.width);
    let rows =
        lines.iter().map(|line| line.width().div_ceil(usize::from(width.saturating_sub(2).max(1))).max(1));
    let height = u16::try_from(rows.sum::<usize>() + 2).unwrap_or(u16::MAX).min(area.height);
    let middle =
        Rect { x: area.x + (area.width - width) / 2, y: area.y + (area.height - height) / 2, width, height };
    frame.render_widget(Clear, middle);
    frame.render_widget(Paragraph::new(lines).wrap(Wrap { trim: false }).block(framed(title)), middle);
}

#[cfg(test)]
mod tests;
