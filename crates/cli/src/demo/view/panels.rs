//! The panels below the tables: actions, unmet Needs, messages, and the note on what is simulated.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Paragraph, Wrap};

use super::framed;
use crate::demo::HONESTY;
use crate::demo::picture::{ActionLine, Picture, UnmetLine};

/// Draws the shard's actions with their reasons, newest first.
pub(super) fn actions(frame: &mut Frame<'_>, area: Rect, picture: &Picture) {
    let lines = Vec::from_iter(picture.actions.iter().rev().map(action_line));
    frame.render_widget(Paragraph::new(lines).block(framed("Actions")), area);
}

fn action_line(action: &ActionLine) -> Line<'_> {
    let good = action.outcome == "success";
    let outcome = Style::new().fg(if good { Color::Green } else { Color::Red });
    Line::from(vec![
        Span::styled(format!("{} ", action.clock), Style::new().fg(Color::DarkGray)),
        Span::raw(action.headline.as_str()),
        Span::styled(format!(" {} ", if good { "ok" } else { &action.outcome }), outcome),
        Span::styled(action.why.as_str(), Style::new().fg(Color::DarkGray)),
    ])
}

fn unmet_line(line: &UnmetLine) -> Line<'_> {
    let whose = format!("{} (priority {}) lacks {}: ", line.cluster, line.priority, line.missing);
    Line::from(vec![Span::styled(whose, Style::new().fg(Color::Yellow)), Span::raw(line.why.as_str())])
}

/// Draws the compact form of all panels: the first shortfall or else the last action, the latest messages,
/// and the note on what is simulated.
pub(super) fn latest(frame: &mut Frame<'_>, area: Rect, picture: &Picture) {
    let event = picture.unmet.first().map(unmet_line).or_else(|| picture.actions.last().map(action_line));
    let room = usize::from(area.height.saturating_sub(2));
    let mut lines = vec![event.unwrap_or_default()];
    lines.extend(
        picture.story[picture.story.len().saturating_sub(room)..]
            .iter()
            .map(|line| Line::from(line.as_str())),
    );
    lines.resize(room + 1, Line::default());
    lines.push(Line::styled(
        "Simulated: the cloud, its prices and the clusters. No saving is measured.",
        Color::DarkGray,
    ));
    frame.render_widget(Paragraph::new(lines), area);
}

/// Draws the unmet Needs.
pub(super) fn unmet(frame: &mut Frame<'_>, area: Rect, picture: &Picture) {
    let mut lines = Vec::from_iter(picture.unmet.iter().map(unmet_line));
    if lines.is_empty() {
        let text = if picture.cycle.is_some() { "none: every Need is satisfied" } else { "not known" };
        lines.push(Line::styled(text, Style::new().fg(Color::DarkGray)));
    }
    frame.render_widget(Paragraph::new(lines).block(framed("Shortfalls")), area);
}

/// Draws the latest messages, newest at the bottom.
pub(super) fn story(frame: &mut Frame<'_>, area: Rect, picture: &Picture) {
    let room = usize::from(area.height.saturating_sub(2));
    let newest = picture.story.len().saturating_sub(room);
    let lines: Vec<_> = picture.story[newest..].iter().map(|line| Line::from(line.as_str())).collect();
    frame.render_widget(Paragraph::new(lines).block(framed("What happens")), area);
}

/// Draws the note on what is simulated.
pub(super) fn honesty(frame: &mut Frame<'_>, area: Rect) {
    let lines: Vec<_> = HONESTY.into_iter().map(Line::from).collect();
    let panel = Paragraph::new(lines).wrap(Wrap { trim: true }).block(framed("What is simulated"));
    frame.render_widget(panel, area);
}
