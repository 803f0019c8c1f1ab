//! The output of benchmarks that have limits.

use std::fmt;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::de::DeserializeOwned;

/// Named figures under headings; [`fmt::Display`] prints them.
#[derive(Debug, Default)]
pub struct Figures {
    lines: Vec<String>,
    heading: String,
    missed: Vec<String>,
}

impl Figures {
    pub(crate) fn heading(&mut self, text: impl Into<String>) {
        self.heading = text.into();
        self.lines.push(self.heading.clone());
    }

    /// A figure without a limit.
    pub(crate) fn show(&mut self, name: &str, value: impl fmt::Display) {
        self.lines.push(format!("  {name:<52} {value}"));
    }

    /// A figure that may be at most `limit`. `detail` follows it.
    pub(crate) fn at_most(&mut self, name: &str, value: f64, limit: f64, detail: &str) {
        let number = if value.fract() == 0.0 { value.to_string() } else { format!("{value:.3}") };
        let is_met = value <= limit;
        let verdict = if is_met { "met" } else { "MISSED" };
        self.show(name, format!("{number} (at most {limit}: {verdict}) {detail}").trim_end());
        if !is_met {
            self.missed.push(format!("{}: {name} is {number}, above {limit}", self.heading));
        }
    }

    /// # Errors
    /// A figure is above its limit; the error names all such figures.
    pub fn check(&self) -> Result<()> {
        ensure!(self.missed.is_empty(), "limits are missed:\n{}", self.missed.join("\n"));
        Ok(())
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// Returns the median, or the upper of the two middle values. An empty input gives NaN, which fails every
/// limit.
pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// Runs a `bigfleet-bench` executable and reads the JSON that it prints.
pub(crate) fn json_of<T: DeserializeOwned>(program: &Path, args: &[&str]) -> Result<T> {
    let command = format!("{} {}", program.display(), args.join(" "));
    let output = Command::new(program).args(args).stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("cannot start `{command}`"))?;
    ensure!(output.status.success(), "`{command}` failed ({})", output.status);
    serde_json::from_slice(&output.stdout)
        .with_context(|| format!("`{command}` printed no report; is it a bigfleet-bench executable?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_above_its_limit_or_without_a_value_fails_the_check() {
        let mut figures = Figures::default();
        figures.heading("Mixes");
        figures.at_most("rounds", 4.0, 4.0, "");
        assert!(figures.check().is_ok());
        figures.at_most("cost", 1.151, 1.15, "");
        figures.at_most("time", median([]), 2.0, "");
        let error = figures.check().unwrap_err().to_string();
        assert_eq!(
            error,
            "limits are missed:\nMixes: cost is 1.151, above 1.15\nMixes: time is NaN, above 2"
        );
    }
}
