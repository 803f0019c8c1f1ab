//! Runs the suite: for each lane it starts a provider, detects optional features, and runs the behaviours in order.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use bigfleet_proto::v1alpha1 as pb;
use pb::MachineState as S;
use tonic::Code;

use crate::authority::Authority;
use crate::behaviour::{Behaviour, Feature, Only, Profile};
use crate::check::{Check, Stop, code, ok};
use crate::context::{Context, Features, Programs, Run, Settings, transitional};
use crate::family;
use crate::lane::Lane;
use crate::launch::{Launch, LaunchError, Running, Spec};
use crate::report::{Finding, Outcome, Probes, Report};

/// The number of Speculative slots in the core lane.
const CORE_SEED: u32 = 256;
/// The number of Speculative slots in the fault lane.
const FAULT_SEED: u32 = 64;

/// The provider under test.
#[derive(Clone)]
pub enum Subject {
    /// A provider that is already running at `host:port`. Behaviours that must start or kill it are skipped.
    Address(String),
    /// A provider that the suite starts, once for each lane.
    Program {
        /// The provider under test.
        program: Arc<dyn Launch>,
        /// The provider for the fault lane; often the same program.
        fault: Arc<dyn Launch>,
        /// The provider's name in reports.
        name: String,
    },
}

/// The options of a run.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The claimed profiles. `cloud`, `spot` and `bare-metal` imply `core`.
    pub profiles: BTreeSet<Profile>,
    /// Restricts the run to matching behaviours. `None` runs all that the profiles require.
    pub only: Option<Only>,
    /// Timeouts and sizes.
    pub settings: Settings,
    /// Issues a certificate for each shard id, so that the suite runs under TLS. `None` means plaintext.
    pub authority: Option<Arc<Authority>>,
}

/// Why the suite could not run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The target address is invalid.
    #[error("{0}; nothing was tested")]
    Address(String),
    /// The provider could not be started or killed.
    #[error(transparent)]
    Launch(#[from] LaunchError),
    /// The provider failed the initial List call.
    #[error("the provider at {addr} does not answer a List: {status}; nothing was tested")]
    Silent {
        /// The address.
        addr: String,
        /// The status of that call.
        status: String,
    },
    /// `only` matches no behaviour.
    #[error("--only {only} matches no behaviour of the profiles {profiles}; --list prints the behaviours")]
    Nothing {
        /// The patterns.
        only: String,
        /// The claimed profiles.
        profiles: String,
    },
}

/// A progress event.
#[derive(Debug)]
pub enum Event<'a> {
    /// A lane is starting.
    Lane {
        /// The lane.
        lane: Lane,
        /// The address; empty when the lane's behaviours start providers themselves.
        addr: &'a str,
        /// The number of behaviours in the lane.
        behaviours: usize,
    },
    /// A behaviour is starting.
    Begun(&'a Behaviour),
    /// A behaviour has finished.
    Found(&'a Finding),
}

/// Runs the suite against `subject` and reports events to `progress`. Must run on a tokio runtime.
///
/// # Errors
/// The suite could not run. Contract violations are part of the report, not errors.
pub async fn run(
    subject: &Subject,
    options: &Options,
    progress: &mut (dyn FnMut(&Event<'_>) + Send),
) -> Result<Report, Error> {
    run_with(subject, options, &[], progress).await
}

/// Like [`run`], and also claims the profile `single-use`, which implies `cloud`.
///
/// # Errors
/// As [`run`].
pub async fn run_single_use(
    subject: &Subject,
    options: &Options,
    progress: &mut (dyn FnMut(&Event<'_>) + Send),
) -> Result<Report, Error> {
    let mut options = options.clone();
    options.profiles.insert(Profile::Cloud);
    let mut report = run_with(subject, &options, family::single_use(), progress).await?;
    report.reasons.push("the run included the single-use profile".to_owned());
    Ok(report)
}

async fn run_with(
    subject: &Subject,
    options: &Options,
    more: &'static [Behaviour],
    progress: &mut (dyn FnMut(&Event<'_>) + Send),
) -> Result<Report, Error> {
    let began = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let profiles = with_core(&options.profiles);
    let chosen: Vec<_> = family::all()
        .chain(more)
        .filter(|behaviour| behaviour.profiles.iter().any(|profile| profiles.contains(profile)))
        .filter(|behaviour| options.only.as_ref().is_none_or(|only| only.takes(behaviour.id)))
        .collect();
    if let Some(only) = options.only.as_ref().filter(|_| chosen.is_empty()) {
        let names: Vec<_> = profiles.iter().map(|p| p.name()).collect();
        return Err(Error::Nothing { only: only.to_string(), profiles: names.join(",") });
    }
    let (programs, name) = match subject {
        Subject::Address(addr) => (Programs::default(), addr.clone()),
        Subject::Program { program, fault, name } => {
            (Programs { subject: Some(Arc::clone(program)), fault: Some(Arc::clone(fault)) }, name.clone())
        }
    };
    let mut suite = Suite {
        subject,
        options,
        programs,
        run: Arc::new(Run::new(began.as_millis())),
        probes: Probes::default(),
        findings: Vec::new(),
        left_behind: Vec::new(),
    };
    for lane in [Lane::Core, Lane::Fault, Lane::Durable, Lane::Scale] {
        let behaviours: Vec<_> = chosen.iter().copied().filter(|b| b.lane == lane).collect();
        if !behaviours.is_empty() {
            suite.lane(lane, &behaviours, progress).await?;
        }
    }
    let profiles: Vec<_> = profiles.into_iter().collect();
    let only = options.only.as_ref().map(ToString::to_string);
    let (verdict, mut reasons) = Report::judge(&suite.findings, &profiles, only.as_deref());
    if profiles.contains(&Profile::Spot) && suite.probes.spot == Some(false) {
        reasons.push(
            "the provider has no SPOT machine, so the spot profile tested nothing specific to spot"
                .to_owned(),
        );
    }
    Ok(Report {
        verdict,
        reasons,
        subject: name,
        profiles,
        only,
        unix_seconds: began.as_secs(),
        tls: options.authority.is_some(),
        random_seed: options.settings.random_seed,
        probes: suite.probes,
        findings: suite.findings,
        left_behind: suite.left_behind,
    })
}

fn with_core(claimed: &BTreeSet<Profile>) -> BTreeSet<Profile> {
    let mut profiles = claimed.clone();
    if claimed.iter().any(|p| matches!(p, Profile::Cloud | Profile::Spot | Profile::BareMetal)) {
        profiles.insert(Profile::Core);
    }
    profiles
}

struct Suite<'a> {
    subject: &'a Subject,
    options: &'a Options,
    programs: Programs,
    run: Arc<Run>,
    probes: Probes,
    findings: Vec<Finding>,
    left_behind: Vec<String>,
}

impl Suite<'_> {
    async fn lane(
        &mut self,
        lane: Lane,
        behaviours: &[&'static Behaviour],
        progress: &mut (dyn FnMut(&Event<'_>) + Send),
    ) -> Result<(), Error> {
        let mut running = self.start(lane).await?;
        // The durable lane's behaviours start providers of their own.
        let addr = match (&running, self.subject) {
            (Some(running), _) => running.addr().to_owned(),
            (None, Subject::Address(addr)) => addr.clone(),
            (None, Subject::Program { .. }) => String::new(),
        };
        progress(&Event::Lane { lane, addr: &addr, behaviours: behaviours.len() });
        let dialled = if addr.is_empty() { "127.0.0.1:1" } else { &addr };
        let mut features = Features::default();
        if lane != Lane::Durable {
            let mut probe = self.context(dialled, features)?;
            if let Err(status) =
                probe.list(pb::ListFilter { max_results: 1, ..pb::ListFilter::default() }).await
            {
                return Err(Error::Silent { addr, status: crate::check::shown(&status) });
            }
            // Assume that undetermined features are supported, so that their behaviours report the problem.
            features = Features { delete: true, revision: true };
            let probed = self.probe(&probe).await;
            features.delete = probed.delete.unwrap_or(true);
            features.revision = probed.since_revision.unwrap_or(true);
            self.note(probed);
            probe.features = features;
            self.left_behind.extend(probe.clean_up().await);
        }
        for behaviour in behaviours {
            progress(&Event::Begun(behaviour));
            let finding = self.behaviour(behaviour, dialled, features).await?;
            progress(&Event::Found(&finding));
            self.findings.push(finding);
        }
        if let Some(running) = &mut running {
            running.kill().await?;
        }
        Ok(())
    }

    async fn start(&self, lane: Lane) -> Result<Option<Box<dyn Running>>, LaunchError> {
        let Subject::Program { program, fault, .. } = self.subject else { return Ok(None) };
        let spec = |seed, transition_timeout| Spec { lane, seed, state: None, transition_timeout };
        match lane {
            Lane::Core => program.start(&spec(CORE_SEED, None)).await.map(Some),
            Lane::Fault => fault.start(&spec(FAULT_SEED, Some(family::failure::TIMEOUT))).await.map(Some),
            Lane::Scale => program.start(&spec(self.options.settings.scale_seed, None)).await.map(Some),
            Lane::Durable => Ok(None),
        }
    }

    fn context(&self, addr: &str, features: Features) -> Result<Context, Error> {
        let Options { settings, authority, .. } = self.options;
        Context::new(addr, &self.run, &self.programs, settings, authority.clone(), features)
            .map_err(|stop| Error::Address(stop.into_reason()))
    }

    /// Keeps the first lane's results, because later lanes may run other programs.
    fn note(&mut self, probed: Probes) {
        if self.probes == Probes::default() {
            self.probes = probed;
        }
    }

    /// Detects optional features with one machine. Undetermined ones stay `None`.
    async fn probe(&self, c: &Context) -> Probes {
        let mut probes = Probes::default();
        if let Err(stop) = detect_features(c, &mut probes).await {
            tracing::warn!(
                reason = stop.into_reason(),
                "could not detect all optional features; assuming that the rest are supported"
            );
        }
        probes
    }

    async fn behaviour(
        &mut self,
        behaviour: &'static Behaviour,
        addr: &str,
        features: Features,
    ) -> Result<Finding, Error> {
        let context = self.context(addr, features)?;
        let absent = behaviour.needs.filter(|feature| match feature {
            Feature::Delete => !features.delete,
            Feature::Revision => !features.revision,
        });
        let begun = Instant::now();
        let ended = match absent {
            Some(feature) => {
                Err(Stop::NotApplicable(format!("the provider does not support {}", feature.name())))
            }
            None => (behaviour.probe)(&context).await,
        };
        let seconds = begun.elapsed().as_secs_f64();
        let calls = context.calls();
        let outcome = match ended {
            Ok(()) => Outcome::Passed,
            Err(Stop::Broken(what)) => Outcome::Failed(what),
            Err(Stop::Skipped(why)) => Outcome::Skipped(why),
            Err(Stop::NotApplicable(why)) => Outcome::NotApplicable(why),
        };
        self.left_behind.extend(context.clean_up().await);
        let calls = if matches!(outcome, Outcome::Failed(_)) { calls } else { Vec::new() };
        Ok(Finding {
            id: behaviour.id,
            series: behaviour.series,
            lane: behaviour.lane,
            clause: behaviour.clause,
            mend: behaviour.mend,
            outcome,
            seconds,
            calls,
        })
    }
}

async fn detect_features(c: &Context, probes: &mut Probes) -> Check {
    let machines = c.listed(&[]).await?;
    probes.spot = Some(machines.iter().any(|m| m.capacity_type() == pb::CapacityType::Spot));
    let before = c.cursor().await?;
    let id = c.speculative().await?;
    let ack = ok("Create", c.create(&id).await)?;
    probes.asynchronous = Some(ack.machine.is_some_and(|m| transitional(m.state())));
    c.reach(&id, S::Idle).await?;
    let after = c.cursor().await?;
    probes.since_revision = Some(!before.is_empty() && before != after);
    let delete = c.delete(&id).await;
    probes.delete = Some(code(&delete) != Code::Unimplemented);
    if delete.is_ok() {
        c.reach(&id, S::Speculative).await?;
    }
    Ok(())
}
