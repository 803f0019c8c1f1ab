//! Times the phases of a cycle. Every instant belongs to exactly one phase, so the phases sum to the cycle's
//! duration.

use std::time::Duration;

use bigfleet_engine::Phase;

use crate::metrics::Metrics;

/// Reads a monotonic clock. It measures cycles, which spaces them under a backlog; no decision depends on it.
pub type Stopwatch = Box<dyn Fn() -> Duration + Send>;

/// A phase of a cycle as the metrics name it.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CyclePhase {
    /// Applying Lists and Gets since the previous cycle.
    Reconcile,
    /// Updating the engine's indexes.
    SnapRead,
    /// Folding, credit and acquisition.
    Phase1,
    /// Preemption.
    Phase2,
    /// Reclaims and deletes.
    Phase3,
    /// Verdicts, safety limits and queueing.
    Emit,
    /// Starting actions on free workers.
    Execute,
    /// Everything else: gauges, shortfalls and published results.
    Other,
}

impl CyclePhase {
    /// In the order of their declaration, which numbers them.
    const ALL: [Self; 8] = [
        Self::Reconcile,
        Self::SnapRead,
        Self::Phase1,
        Self::Phase2,
        Self::Phase3,
        Self::Emit,
        Self::Execute,
        Self::Other,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Reconcile => "reconcile",
            Self::SnapRead => "snapread",
            Self::Phase1 => "phase1",
            Self::Phase2 => "phase2",
            Self::Phase3 => "phase3",
            Self::Emit => "emit",
            Self::Execute => "execute",
            Self::Other => "other",
        }
    }
}

impl From<Phase> for CyclePhase {
    fn from(phase: Phase) -> Self {
        match phase {
            Phase::Settle => Self::SnapRead,
            Phase::Fold | Phase::Phase1 => Self::Phase1,
            Phase::Phase2 => Self::Phase2,
            Phase::Phase3 => Self::Phase3,
            Phase::Verdicts => Self::Emit,
            Phase::Other => Self::Other,
        }
    }
}

/// Measures one cycle, if there is a clock.
#[derive(Debug)]
pub(crate) struct PhaseTimer {
    /// When the current phase began.
    begun: Option<Duration>,
    took: [Duration; CyclePhase::ALL.len()],
}

impl PhaseTimer {
    /// Starts timing a cycle. `reconcile` is the time spent on Lists and Gets since the previous one.
    pub(crate) fn begin(clock: Option<&Stopwatch>, reconcile: Duration) -> Self {
        let mut timer =
            Self { begun: clock.map(|read| read()), took: [Duration::ZERO; CyclePhase::ALL.len()] };
        timer.add(CyclePhase::Reconcile, reconcile);
        timer
    }

    /// Adds the time since the previous call to `phase`.
    pub(crate) fn end(&mut self, phase: CyclePhase, clock: Option<&Stopwatch>) {
        let (Some(begun), Some(now)) = (self.begun, clock.map(|read| read())) else { return };
        self.add(phase, now.saturating_sub(begun));
        self.begun = Some(now);
    }

    fn add(&mut self, phase: CyclePhase, time: Duration) {
        self.took[phase as usize] += time;
    }

    /// The duration of the cycle without its reconcile phase.
    pub(crate) fn own_time(&self) -> Duration {
        self.took.iter().sum::<Duration>().saturating_sub(self.took[CyclePhase::Reconcile as usize])
    }

    /// The name and the time of each phase.
    pub(crate) fn phases(&self) -> impl Iterator<Item = (&'static str, Duration)> {
        CyclePhase::ALL.into_iter().map(CyclePhase::name).zip(self.took)
    }

    /// Records each phase, and their sum, in the histograms.
    pub(crate) fn observe(&self, metrics: &Metrics) {
        if self.begun.is_none() {
            return;
        }
        for (took, phase) in self.took.iter().zip(CyclePhase::ALL) {
            let labels = [("phase", phase.name())];
            metrics.cycle_phase_duration_seconds.get_or_create(&labels).observe(took.as_secs_f64());
        }
        metrics.cycle_duration_seconds.observe(self.took.iter().sum::<Duration>().as_secs_f64());
    }
}
