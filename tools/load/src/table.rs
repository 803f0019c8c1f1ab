//! The figures, their targets and the verdicts.

use crate::fleet::{Size, thousands};
use crate::results::{Measurement, Outcome, Variant};
use crate::stages::{Ramp, SoakResult, SteadyResult};

/// The backlogs that are compared.
pub const BACKLOGS: [u32; 2] = [2_000, 90_000];

const SIZES: [Size; 3] = [Size::SMALL, Size::MEDIUM, Size::LARGE];
const COLUMNS: [Variant; 3] = [Variant::Plain, Variant::Reports, Variant::Baseline];
const HEADER: [&str; 6] =
    ["Figure", "Without node reports", "With node reports", "Baseline", "Target", "Verdict"];

#[derive(Debug, Clone, Copy)]
enum Target {
    /// The figure is for information.
    None,
    Completes,
    AtMost(f64),
}

#[derive(Debug, Clone, Copy)]
struct Cell {
    value: f64,
    /// False if the value comes from a ramp that timed out.
    complete: bool,
}

impl From<f64> for Cell {
    fn from(value: f64) -> Self {
        Self { value, complete: true }
    }
}

fn ratio(above: Option<Cell>, below: Option<Cell>) -> Option<Cell> {
    let (above, below) = above.zip(below)?;
    Some(Cell { value: above.value / below.value, complete: above.complete && below.complete })
}

#[derive(Debug)]
struct Row {
    figure: String,
    decimals: usize,
    target: Target,
    /// In the order of [`COLUMNS`].
    cells: [Option<Cell>; 3],
}

impl Row {
    /// Whether the target is met; `None` without a target or a measurement. The baseline is not judged.
    fn verdict(&self) -> Option<bool> {
        let most = match self.target {
            Target::None => return None,
            Target::Completes => f64::INFINITY,
            Target::AtMost(most) => most,
        };
        let judged = self.cells[..2].iter().flatten();
        judged.map(|cell| cell.complete && cell.value <= most).reduce(|a, b| a && b)
    }

    fn texts(&self) -> [String; 6] {
        let [plain, reports, baseline] = self.cells.map(|cell| match cell {
            None => "-".to_owned(),
            Some(Cell { value, complete: true }) => format!("{value:.*}", self.decimals),
            Some(Cell { value, .. }) if value.is_finite() => {
                format!("{value:.*} (unfinished)", self.decimals)
            }
            Some(_) => "unfinished".to_owned(),
        });
        let target = match self.target {
            Target::None => String::new(),
            Target::Completes => "completes".to_owned(),
            Target::AtMost(most) => format!("at most {most}"),
        };
        let verdict = self.verdict().map_or("", |met| if met { "met" } else { "MISSED" });
        [self.figure.clone(), plain, reports, baseline, target, verdict.to_owned()]
    }
}

/// Finds the newest measurement of a workload.
struct Newest<'a>(&'a [Measurement]);

impl Newest<'_> {
    fn find<T>(&self, variant: Variant, pick: impl Fn(Outcome) -> Option<T>) -> Option<T> {
        self.0.iter().rev().filter(|m| m.variant == variant).find_map(|m| pick(m.outcome))
    }

    fn ms_per_bind(&self, variant: Variant, wanted: Ramp) -> Option<Cell> {
        self.find(variant, |outcome| match outcome {
            Outcome::Ramp(ramp, result) if ramp == wanted => Some(Cell {
                value: 1e3 * result.shard_cpu_seconds / f64::from(result.binds),
                complete: result.complete,
            }),
            _ => None,
        })
    }

    fn steady(&self, variant: Variant, wanted: Size, figure: impl Fn(SteadyResult) -> f64) -> Option<Cell> {
        self.find(variant, |outcome| match outcome {
            Outcome::Steady(size, result) if size == wanted => Some(figure(result).into()),
            _ => None,
        })
    }

    fn soak(&self, variant: Variant, figure: impl Fn(SoakResult) -> f64) -> Option<Cell> {
        self.find(variant, |outcome| match outcome {
            Outcome::Soak(Size::LARGE, result) => Some(figure(result).into()),
            _ => None,
        })
    }
}

/// Every figure beside its target.
#[derive(Debug)]
pub struct Table(Vec<Row>);

impl Table {
    /// Builds the table. If a workload was measured more than once, the latest measurement counts.
    #[must_use]
    pub fn new(measurements: &[Measurement]) -> Self {
        let (newest, mut table) = (Newest(measurements), Self(Vec::new()));
        table.add_ramps(&newest);
        table.add_steady_cpu(&newest);
        table.add_tls(&newest);
        table.add_memory(&newest);
        table
    }

    fn add(
        &mut self,
        figure: impl Into<String>,
        decimals: usize,
        target: Target,
        cell: impl Fn(Variant) -> Option<Cell>,
    ) {
        self.0.push(Row { figure: figure.into(), decimals, target, cells: COLUMNS.map(cell) });
    }

    fn add_ramps(&mut self, newest: &Newest<'_>) {
        let [small, large] = BACKLOGS.map(Ramp::backlog);
        for ramp in [small, large] {
            let figure = format!("CPU per bind, backlog of {} at {} (ms)", thousands(ramp.binds), ramp.size);
            self.add(figure, 2, Target::Completes, |v| newest.ms_per_bind(v, ramp));
        }
        self.add("Large backlog against small (ratio)", 2, Target::AtMost(1.5), |v| {
            ratio(newest.ms_per_bind(v, large), newest.ms_per_bind(v, small))
        });
        let [small, medium, large] = SIZES.map(Ramp::of);
        for ramp in [small, medium, large] {
            let figure = format!("CPU per bind, ramp of {} at {} (ms)", thousands(ramp.binds), ramp.size);
            self.add(figure, 2, Target::Completes, |v| newest.ms_per_bind(v, ramp));
        }
        self.add("Largest ramp against smallest (ratio)", 2, Target::AtMost(2.0), |v| {
            ratio(newest.ms_per_bind(v, large), newest.ms_per_bind(v, small))
        });
    }

    fn add_steady_cpu(&mut self, newest: &Newest<'_>) {
        let cpu = |variant, size| newest.steady(variant, size, |result| result.cpu_percent);
        for size in SIZES {
            self.add(format!("CPU with unchanged roll-ups at {size} (% of a core)"), 1, Target::None, |v| {
                cpu(v, size)
            });
        }
        self.add(
            format!("The same at {} against the baseline (ratio)", Size::LARGE),
            2,
            Target::AtMost(0.2),
            |v| {
                ratio(cpu(v, Size::LARGE), cpu(Variant::Baseline, Size::LARGE))
                    .filter(|_| v != Variant::Baseline)
            },
        );
        self.add("Cycles started by unchanged roll-ups, worst size", 0, Target::AtMost(0.0), |v| {
            let cells =
                SIZES.into_iter().filter_map(|size| newest.steady(v, size, |result| result.extra_cycles()));
            cells.max_by(|a, b| a.value.total_cmp(&b.value))
        });
    }

    fn add_tls(&mut self, newest: &Newest<'_>) {
        let mut compare = |figure: String, cpu: &dyn Fn(Variant) -> Option<Cell>| {
            self.add(figure, 2, Target::AtMost(1.3), |v| {
                ratio(cpu(Variant::Tls), cpu(v)).filter(|_| v == Variant::Reports)
            });
        };
        let size = Size::LARGE;
        compare(format!("CPU per bind at {size}, TLS against plaintext (ratio)"), &|v| {
            newest.ms_per_bind(v, Ramp::of(size))
        });
        compare(format!("CPU with unchanged roll-ups at {size}, TLS against plaintext (ratio)"), &|v| {
            newest.steady(v, size, |result| result.cpu_percent)
        });
    }

    fn add_memory(&mut self, newest: &Newest<'_>) {
        let (small, large) = (Size::SMALL, Size::LARGE);
        let per_machine = |bytes: f64| bytes / f64::from(large.machines);
        self.add(format!("Shard RSS per machine at {large} (bytes)"), 0, Target::AtMost(1_000.0), |v| {
            newest.steady(v, large, |result| per_machine(result.shard_rss))
        });
        self.add("The same in the last tenth of a soak (bytes)", 0, Target::AtMost(1_000.0), |v| {
            newest.soak(v, |result| per_machine(result.last_rss))
        });
        self.add("Last tenth of the soak against the first (ratio)", 2, Target::AtMost(1.05), |v| {
            newest.soak(v, |result| result.last_rss / result.first_rss)
        });
        self.add("Length of the soak (minutes)", 0, Target::None, |v| {
            newest.soak(v, |result| result.seconds / 60.0)
        });
        self.add(
            format!("`fakecloud` RSS per machine at {large} (bytes)"),
            0,
            Target::AtMost(1_500.0),
            |v| newest.steady(v, large, |result| per_machine(result.provider_rss)),
        );
        let ctl = |variant, size| newest.steady(variant, size, |result| result.ctl_peak_rss / 1e6);
        for size in [small, large] {
            let figure = format!("Peak RSS of `ctl machines --state Failed` at {size} (MB)");
            self.add(figure, 0, Target::None, |v| ctl(v, size));
        }
        self.add("Large fleet against small (ratio)", 2, Target::AtMost(1.25), |v| {
            ratio(ctl(v, large), ctl(v, small))
        });
    }

    /// The figures that miss their target.
    #[must_use]
    pub fn misses(&self) -> Vec<&str> {
        self.0.iter().filter(|row| row.verdict() == Some(false)).map(|row| row.figure.as_str()).collect()
    }

    /// The measured rows and columns, aligned for a terminal.
    #[must_use]
    pub fn text(&self) -> String {
        let measured = self.0.iter().filter(|row| row.cells.iter().any(Option::is_some));
        let lines: Vec<[String; 6]> =
            [HEADER.map(str::to_owned)].into_iter().chain(measured.map(Row::texts)).collect();
        let width = |column: usize| lines.iter().map(|line| line[column].len()).max().unwrap_or(0);
        let aligned = |line: &[String; 6]| {
            let cells = (0..).zip(line).filter(|(at, _)| lines[1..].iter().any(|row| row[*at] != "-"));
            let cells = Vec::from_iter(cells.map(|(at, cell)| format!("{cell:0$}", width(at))));
            cells.join("  ").trim_end().to_owned() + "\n"
        };
        lines.iter().map(aligned).collect()
    }

    /// Every row, as a Markdown table.
    #[must_use]
    pub fn markdown(&self) -> String {
        let rows: String = self.0.iter().map(|row| format!("| {} |\n", row.texts().join(" | "))).collect();
        format!("| {} |\n|---|--:|--:|--:|---|---|\n{rows}", HEADER.join(" | "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stages::RampResult;

    fn backlog(variant: Variant, asked: u32, binds: u32, ms_per_bind: f64) -> Measurement {
        let result = RampResult {
            complete: binds == asked,
            binds,
            seconds: 1.0,
            shard_cpu_seconds: f64::from(binds) * ms_per_bind / 1e3,
            provider_cpu_seconds: 0.0,
            cycles: 1.0,
        };
        Measurement { variant, outcome: Outcome::Ramp(Ramp::backlog(asked), result) }
    }

    #[test]
    fn a_ratio_above_its_target_is_a_miss_until_a_later_measurement_meets_it() {
        let mut measured = vec![
            backlog(Variant::Reports, 2_000, 2_000, 0.2),
            backlog(Variant::Reports, 90_000, 90_000, 0.4),
        ];
        assert_eq!(Table::new(&measured).misses(), ["Large backlog against small (ratio)"]);
        measured.push(backlog(Variant::Reports, 90_000, 90_000, 0.25));
        let table = Table::new(&measured);
        assert!(table.misses().is_empty());
        assert!(
            table
                .markdown()
                .contains("| Large backlog against small (ratio) | - | 1.25 | - | at most 1.5 | met |")
        );
    }

    #[test]
    fn an_unfinished_ramp_is_a_miss_unless_it_is_the_baselines() {
        let table = Table::new(&[backlog(Variant::Baseline, 90_000, 0, 0.0)]);
        assert!(table.misses().is_empty() && table.text().contains("unfinished"));
        let table = Table::new(&[backlog(Variant::Plain, 90_000, 100, 0.1)]);
        assert_eq!(table.misses(), ["CPU per bind, backlog of 90,000 at 100K/500 (ms)"]);
    }

    #[test]
    fn a_results_file_gives_the_same_table() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("results.jsonl");
        let measured =
            [backlog(Variant::Plain, 2_000, 2_000, 0.2), backlog(Variant::Baseline, 90_000, 7, 9.0)];
        measured.iter().for_each(|measurement| measurement.append_to(&path).unwrap());
        assert_eq!(
            Table::new(&crate::results::read(&path).unwrap()).markdown(),
            Table::new(&measured).markdown()
        );
    }
}
