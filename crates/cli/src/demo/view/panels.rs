//! The panels below the tables: actions, pods that get no node, messages, and the note on what is simulated.

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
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
    let whose = format!("{} in {} gets no node: ", line.deployment, line.cluster);
    Line::from(vec![Span::styled(whose, Style::new().fg(Color::Yellow)), Span::raw(line.why.as_str())])
}

/// Draws the compact form of all panels: the first shortfall or else the last action, the latest messages,
/// and the note on what is simulated.
pub(super) fn latest(frame: &mut Frame<'_>, area: Rect, picture: &Picture) {
    let event = picture.unmet.first().map(unmet_line).or_else(|| picture.actions.last().map(action_line));
    let [first, told, note] =
        Layout::vertical([Constraint::Length(1), Constraint::Fill(1), Constraint::Length(1)]).areas(area);
    frame.render_widget(event.unwrap_or_default(), first);
    frame.render_widget(messages(picture), told);
    let simulated = "Simulated: the cloud, its prices and the clusters. The decisions are real.";
    frame.render_widget(Line::styled(simulated, Color::DarkGray), note);
}

/// The latest messages, newest first.
fn messages(picture: &Picture) -> Paragraph<'_> {
    let lines = picture.story.iter().rev().enumerate().map(|(age, line)| {
        let text = line.trim_prefix("scenario day: ");
        Line::styled(text, if age == 0 { Modifier::BOLD } else { Modifier::DIM })
    });
    Paragraph::new(Vec::from_iter(lines)).wrap(Wrap { trim: true })
}

/// Draws the Deployments whose pods get no node.
pub(super) fn unmet(frame: &mut Frame<'_>, area: Rect, picture: &Picture) {
    let mut lines = Vec::from_iter(picture.unmet.iter().map(unmet_line));
    if lines.is_empty() {
        let text = if picture.cycle.is_some() { "none" } else { "not known" };
        lines.push(Line::styled(text, Style::new().fg(Color::DarkGray)));
    }
    frame.render_widget(Paragraph::new(lines).block(framed("Pods that get no node")), area);
}

/// Draws the latest messages.
pub(super) fn story(frame: &mut Frame<'_>, area: Rect, picture: &Picture) {
    frame.render_widget(messages(picture).block(framed("What happens, newest first")), area);
}

/// Draws the note on what is simulated.
pub(super) fn honesty(frame: &mut Frame<'_>, area: Rect) {
    let lines: Vec<_> = HONESTY.into_iter().map(Line::from).collect();
    let panel = Paragraph::new(lines).wrap(Wrap { trim: true }).block(framed("What is simulated"));
    frame.render_widget(panel, area);
}
