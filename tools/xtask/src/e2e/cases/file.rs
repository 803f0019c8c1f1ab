//! A case file: Kubernetes objects below a header of comments. CONTRIBUTING.md describes the header.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::super::plane::stages::KUBELET;
use super::catalogue::Class;
use super::figure::Expectation;

const PROGRAMS: [&str; 4] = ["provider", "shard", "operator", "pod-controller"];

/// The header of a case file.
#[derive(Debug, Default)]
pub(super) struct Case {
    /// The file's name without its extension.
    pub(super) name: String,
    pub(super) path: PathBuf,
    pub(super) fleet: Vec<Class>,
    /// Each is a program followed by flags for it.
    pub(super) flags: Vec<Vec<String>>,
    /// The text of the operator's `--disruption-file`.
    pub(super) disruption: Option<String>,
    /// The files of `deploy/rbac` that it needs besides the usual ones.
    pub(super) rights: Vec<&'static str>,
    /// Whether it has a CapacityBuffer or a ProvisioningRequest.
    pub(super) has_reservations: bool,
    pub(super) steps: Vec<Step>,
    pub(super) expect: Vec<Expectation>,
    /// Whether it has an `until` step or a `kubelet.example/` annotation. Its outcome then depends on how its times
    /// compare with BigFleet's timers and with Kubernetes' own, which cannot be shortened.
    pub(super) real_time: bool,
}

/// One `# step:` line. Durations are as written, before they are divided by the speed.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Start BigFleet.
    Start,
    /// Apply the objects with this `stage` label.
    Apply(String),
    /// Wait until exactly this many pods run.
    Running(usize),
    /// Wait until no pod, Node or UpcomingNode has changed for this long.
    Settle(Duration),
    Wait(Duration),
    /// Run kubectl; the argument `NODE` stands for the first Node.
    Kubectl(Vec<String>),
    /// Wait until the test holds, but no longer than this. Running out of time is not an error.
    Until(Expectation, Duration),
    /// Wait until the test holds.
    Reach(Expectation),
    /// From now on, record the lowest number of Ready pods with this `app` label.
    Track(String),
    /// The kubelets in this zone die, and its new hosts never finish booting.
    Outage(String),
    /// The provider announces that it will take back the host of the first Node.
    Interrupt,
    /// Kill a program and start it again. Any flags replace those of the header.
    Restart(String, Vec<String>),
}

impl Case {
    /// Reads a file. An error names the file and the line.
    pub(super) fn read(path: &Path) -> Result<Self> {
        let text =
            std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let case = Self::parse(&text).with_context(|| path.display().to_string())?;
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        Ok(Self { name, path: std::path::absolute(path)?, ..case })
    }

    /// The sum of the times in its steps, when it is played at `speed`.
    pub(super) fn waits(&self, speed: u32) -> Duration {
        let length = |step: &Step| match step {
            Step::Wait(time) | Step::Settle(time) | Step::Until(_, time) => *time,
            _ => Duration::ZERO,
        };
        self.steps.iter().map(length).sum::<Duration>() / if self.real_time { 1 } else { speed }
    }

    fn parse(text: &str) -> Result<Self> {
        let mut case = Self::default();
        for (number, line) in (1..).zip(text.lines()) {
            if let Some((key, value)) = line.strip_prefix("# ").and_then(|line| line.split_once(": ")) {
                case.add(key, value).with_context(|| format!("line {number}"))?;
            }
        }
        if case.fleet.is_empty() || case.expect.is_empty() || !case.steps.contains(&Step::Start) {
            bail!("a case needs the lines `# fleet: ...`, `# step: start` and `# expect: ...`");
        }
        let tracks = case.steps.iter().any(|step| matches!(step, Step::Track(_)));
        if !tracks && case.expect.iter().any(Expectation::needs_tracking) {
            bail!("`fewest_ready` needs the line `# step: track APP`");
        }
        case.real_time = case.steps.iter().any(|step| matches!(step, Step::Until(..)))
            || text.lines().any(|line| !line.starts_with('#') && line.contains(KUBELET));
        case.has_reservations = text.contains("autoscaling.x-k8s.io");
        let rights = [
            ("bigfleet.lucy.sh/move-by", "restart-deployments.yaml"),
            ("--steering", "operator-steering.yaml"),
        ];
        case.rights =
            rights.into_iter().filter(|(sign, _)| text.contains(sign)).map(|(_, file)| file).collect();
        Ok(case)
    }

    fn add(&mut self, key: &str, value: &str) -> Result<()> {
        let words = || shlex::split(value).context("a quote is not closed");
        match key {
            "fleet" => self.fleet.push(Class::new(&serde_json::from_str(value)?)?),
            "flags" => {
                let words = words()?;
                if !words.first().is_some_and(|program| PROGRAMS.contains(&program.as_str())) {
                    bail!("flags must follow one of {}", PROGRAMS.join(", "));
                }
                self.flags.push(words);
            }
            "disruption" => self.disruption = Some(value.to_owned()),
            "step" => self.steps.push(Step::parse(&words()?)?),
            "expect" => {
                for test in value.split_whitespace() {
                    self.expect.push(test.parse()?);
                }
            }
            // Other keys are ordinary comment text.
            _ => {}
        }
        Ok(())
    }
}

impl Step {
    fn parse(words: &[String]) -> Result<Self> {
        let seconds = |text: &str| {
            text.parse()
                .map(Duration::from_secs)
                .with_context(|| format!("{text:?} is not a number of seconds"))
        };
        Ok(match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["start"] => Self::Start,
            ["apply", stage] => Self::Apply(stage.to_owned()),
            ["running", pods] => Self::Running(pods.parse().context("not a number of pods")?),
            ["settle", time] => Self::Settle(seconds(time)?),
            ["wait", time] => Self::Wait(seconds(time)?),
            ["kubectl", _, ..] => Self::Kubectl(words[1..].to_vec()),
            ["until", test, time] => Self::Until(test.parse()?, seconds(time)?),
            ["reach", test] => Self::Reach(test.parse()?),
            ["track", app] => Self::Track(app.to_owned()),
            ["outage", zone] => Self::Outage(zone.to_owned()),
            ["interrupt"] => Self::Interrupt,
            ["restart", program, ..] if PROGRAMS.contains(&program) => {
                Self::Restart(program.to_owned(), words[2..].to_vec())
            }
            ["restart", ..] => bail!("`restart` must be followed by one of {}", PROGRAMS.join(", ")),
            _ => bail!(
                "a step is `start`, `apply STAGE`, `running N`, `settle S`, `wait S`, `until TEST S`, `reach TEST`, \
                 `track APP`, `outage ZONE`, `interrupt`, `restart PROGRAM [FLAG ...]` or `kubectl ...`"
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "# Right outcome: prose.\n# fleet: {}\n# step: start\n# expect: running==1\n";

    #[test]
    fn steps_keep_their_order_and_quoted_arguments() {
        let case = Case::parse(&format!("{HEADER}# step: kubectl patch -p '{{\"a\": 1}}'\n# step: wait 7\n"))
            .unwrap();
        let patch = Step::Kubectl(["patch", "-p", "{\"a\": 1}"].map(str::to_owned).to_vec());
        assert_eq!(case.steps, [Step::Start, patch, Step::Wait(Duration::from_secs(7))]);
    }

    #[test]
    fn a_deadline_or_a_kubelet_annotation_needs_real_time() {
        for (more, real_time) in [
            ("# step: reach machines==1", false),
            ("# Prose about kubelet.example/starts-in.", false),
            ("# step: until cents<=28 150", true),
            ("annotations: {kubelet.example/starts-in: 20s}", true),
        ] {
            assert_eq!(Case::parse(&format!("{HEADER}{more}\n")).unwrap().real_time, real_time, "{more}");
        }
    }

    #[test]
    fn fewest_ready_needs_a_tracked_app() {
        let untracked = format!("{HEADER}# expect: fewest_ready>=1\n");
        assert!(Case::parse(&untracked).is_err());
        assert!(Case::parse(&format!("{untracked}# step: track api\n")).is_ok());
    }

    #[test]
    fn a_bad_line_is_reported_with_its_number() {
        for bad in [
            "step: jump",
            "step: wait soon",
            "fleet: [",
            "expect: cost==1",
            "flags: kubelet -v",
            "step: until running==1",
            "step: reach cost==1",
            "step: restart kubelet",
        ] {
            let error = Case::parse(&format!("{HEADER}# {bad}\n")).unwrap_err();
            assert_eq!(error.to_string(), "line 5", "{bad}");
        }
        assert!(Case::parse("# fleet: {}\n# step: start\n").is_err());
    }
}
