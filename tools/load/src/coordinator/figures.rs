//! Coordinator benchmark results and their targets.

use std::time::Duration;

use super::failover::Failover;
use super::scale::Usage;

/// One result.
#[derive(Debug, Clone)]
pub struct Figure {
    /// The figure's name, including its unit.
    pub name: String,
    value: f64,
    decimals: usize,
    at_most: Option<f64>,
}

impl Figure {
    fn new(name: impl Into<String>, value: f64, decimals: usize) -> Self {
        Self { name: name.into(), value, decimals, at_most: None }
    }

    fn at_most(self, most: f64) -> Self {
        Self { at_most: Some(most), ..self }
    }

    /// Whether it has a target and misses it. A value that is not a number misses.
    #[must_use]
    pub fn is_missed(&self) -> bool {
        self.at_most.is_some_and(|most| self.value.is_nan() || self.value > most)
    }
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

/// The figures of a fail-over run whose longest election timeout was `election_timeout`.
#[must_use]
pub fn failover(result: &Failover, election_timeout: Duration) -> Vec<Figure> {
    let times = &result.recoveries;
    let percentile = |percent: usize| {
        times.get((times.len() * percent).div_ceil(100).saturating_sub(1)).copied().map_or(f64::NAN, millis)
    };
    vec![
        Figure::new("Leader kills", times.len() as f64, 0),
        Figure::new("Acknowledged writes", result.acknowledged as f64, 0),
        Figure::new("Acknowledged writes lost", result.lost as f64, 0).at_most(0.0),
        Figure::new("Writes stuck", result.stuck as f64, 0).at_most(0.0),
        Figure::new("Recovery, median (ms)", percentile(50), 0),
        Figure::new("Recovery, p99 (ms)", percentile(99), 0).at_most(millis(election_timeout * 3)),
        Figure::new("Recovery, longest (ms)", percentile(100), 0),
        Figure::new("Longest write of a client with back-off (ms)", millis(result.longest_write), 0),
    ]
}

/// The figures of two fleets, each with its number of shards. The second is ten times the first.
#[must_use]
pub fn scale(small: (u32, Usage), large: (u32, Usage)) -> Vec<Figure> {
    let mut figures = Vec::new();
    for (shards, usage) in [small, large] {
        figures.extend([
            Figure::new(format!("{shards} shards: peak memory (MB)"), usage.peak_rss / 1e6, 0).at_most(256.0),
            Figure::new(
                format!("{shards} shards: CPU to register and assign (s)"),
                usage.setup_cpu.as_secs_f64(),
                2,
            ),
            Figure::new(format!("{shards} shards: CPU while steady (s)"), usage.steady_cpu.as_secs_f64(), 2),
            Figure::new(format!("{shards} shards: changes of leader"), usage.elections as f64, 0),
        ]);
    }
    let ratio = |name, cpu: fn(&Usage) -> Duration| {
        let name = format!("CPU of {} shards over {}, {name}", large.0, small.0);
        Figure::new(name, cpu(&large.1).div_duration_f64(cpu(&small.1)), 1).at_most(12.0)
    };
    figures.extend([
        ratio("while steady", |usage| usage.steady_cpu),
        ratio("whole run", |usage| usage.total_cpu),
    ]);
    figures
}

/// A Markdown table.
#[must_use]
pub fn table(figures: &[Figure]) -> String {
    let width = figures.iter().map(|figure| figure.name.len()).max().unwrap_or(0);
    let line = |[name, value, target, verdict]: [&str; 4]| {
        format!("| {name:width$} | {value:>8} | {target:12} | {verdict:7} |\n")
    };
    let mut text = line(["Figure", "Measured", "Target", "Verdict"]) + &line(["---", "---:", "---", "---"]);
    for figure in figures {
        let target = figure.at_most.map(|most| format!("at most {most:.0}")).unwrap_or_default();
        let verdict = figure.at_most.map_or("", |_| if figure.is_missed() { "MISSED" } else { "met" });
        text += &line([&figure.name, &format!("{:.*}", figure.decimals, figure.value), &target, verdict]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missed(figures: &[Figure]) -> Vec<&str> {
        figures.iter().filter(|figure| figure.is_missed()).map(|figure| figure.name.as_str()).collect()
    }

    #[test]
    fn three_slow_recoveries_of_300_meet_the_target_and_four_or_a_lost_write_miss() {
        let second = Duration::from_secs(1);
        let run = |slow: usize, lost| {
            let recoveries = [vec![second * 3; 300 - slow], vec![second * 4; slow]].concat();
            failover(&Failover { recoveries, lost, ..Default::default() }, second)
        };
        assert!(missed(&run(3, 0)).is_empty());
        assert_eq!(missed(&run(4, 1)), ["Acknowledged writes lost", "Recovery, p99 (ms)"]);
        assert_eq!(table(&run(4, 1)).matches("MISSED").count(), 2);
    }

    #[test]
    fn memory_and_each_cpu_ratio_have_a_target() {
        let usage = |steady, total, peak_rss| {
            let (steady_cpu, total_cpu) = (Duration::from_secs(steady), Duration::from_secs(total));
            Usage { setup_cpu: Duration::ZERO, steady_cpu, total_cpu, peak_rss, elections: 0 }
        };
        let small = (20, usage(1, 2, 1e6));
        assert!(missed(&scale(small, (200, usage(12, 24, 256e6)))).is_empty());
        assert_eq!(missed(&scale(small, (200, usage(13, 25, 257e6)))).len(), 3);
    }
}
