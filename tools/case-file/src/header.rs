//! The header of a case file.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use crate::{Class, Expectation};

/// The prefix of the annotations that tell a simulated kubelet how a pod behaves.
pub const KUBELET: &str = "kubelet.example/";
const PROGRAMS: [&str; 4] = ["provider", "shard", "operator", "pod-controller"];

/// The header of a case file.
#[derive(Debug, Clone, Default)]
pub struct Header {
    /// The machines.
    pub fleet: Vec<Class>,
    /// Each is a program followed by flags for it.
    pub flags: Vec<Vec<String>>,
    /// The text of the operator's `--disruption-file`.
    pub disruption: Option<String>,
    /// In order.
    pub steps: Vec<Step>,
    /// The outcome after the last step.
    pub expect: Vec<Expectation>,
    /// Whether it has an `until` step or a `kubelet.example/` annotation. Its outcome then depends on how its times
    /// compare with BigFleet's timers and with Kubernetes' own, which cannot be shortened.
    pub real_time: bool,
}

/// One `# step:` line. Durations are as written, before they are divided by the speed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Start BigFleet.
    Start,
    /// Apply the objects with this `stage` label.
    Apply(String),
    /// Wait until exactly this many pods run.
    Running(usize),
    /// Wait until no pod, Node or UpcomingNode has changed for this long.
    Settle(Duration),
    /// Wait this long.
    Wait(Duration),
    /// Run kubectl; the argument `NODE` stands for the first Node.
    Kubectl(Vec<String>),
    /// Wait until the test holds, but no longer than this. Running out of time is not an error.
    Until(Expectation, Duration),
    /// Wait until the test holds.
    Reach(Expectation),
    /// Fail unless the tests hold now.
    Check(Vec<Expectation>),
    /// From now on, count how many of the present Nodes are left.
    Mark,
    /// Wait until a pod with this `app` label has an Event from BigFleet whose type and message contain these words.
    /// The word `MACHINE` stands for the machine of the first Node.
    Told(String, Vec<String>),
    /// From now on, record the lowest number of Ready pods with this `app` label.
    Track(String),
    /// The kubelets in this zone die, and its new hosts never finish booting.
    Outage(String),
    /// The provider announces that it will take back the host of the first Node.
    Interrupt,
    /// Kill a program and start it again. Any flags replace those of the header.
    Restart(String, Vec<String>),
}

impl Header {
    /// The sum of the times in its steps, when it is played at `speed`.
    #[must_use]
    pub fn waits(&self, speed: u32) -> Duration {
        let length = |step: &Step| match step {
            Step::Wait(time) | Step::Settle(time) | Step::Until(_, time) => *time,
            _ => Duration::ZERO,
        };
        self.steps.iter().map(length).sum::<Duration>() / if self.real_time { 1 } else { speed }
    }

    /// Reads the header of a file. An error names the line.
    pub fn parse(text: &str) -> Result<Self> {
        let mut case = Self::default();
        for (number, line) in (1..).zip(text.lines()) {
            if let Some((key, value)) = line.strip_prefix("# ").and_then(|line| line.split_once(": ")) {
                case.add(key, value).with_context(|| format!("line {number}"))?;
            }
        }
        if case.expect.is_empty() || !case.steps.contains(&Step::Start) {
            bail!("a case needs the lines `# step: start` and `# expect: ...`");
        }
        case.check_order()?;
        case.real_time = case.steps.iter().any(|step| matches!(step, Step::Until(..)))
            || text.lines().any(|line| !line.starts_with('#') && line.contains(KUBELET));
        Ok(case)
    }

    /// Some counts exist only after a step.
    fn check_order(&self) -> Result<()> {
        let (mut is_tracked, mut is_marked) = (false, false);
        for step in self.steps.iter().chain([&Step::Check(self.expect.clone())]) {
            is_tracked |= matches!(step, Step::Track(_));
            is_marked |= *step == Step::Mark;
            let tests = match step {
                Step::Check(tests) => tests.as_slice(),
                Step::Until(test, _) | Step::Reach(test) => std::slice::from_ref(test),
                _ => &[],
            };
            for test in tests {
                ensure!(
                    is_tracked || !test.needs_tracking(),
                    "`{test}` needs an earlier `# step: track APP`"
                );
                ensure!(is_marked || !test.needs_mark(), "`{test}` needs an earlier `# step: mark`");
            }
        }
        Ok(())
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
            "expect" => self.expect.extend(Expectation::parse_all(value)?),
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
            ["check", _, ..] => Self::Check(Expectation::parse_all(&words[1..].join(" "))?),
            ["mark"] => Self::Mark,
            ["told", app, _, ..] => Self::Told(app.to_owned(), words[2..].to_vec()),
            ["track", app] => Self::Track(app.to_owned()),
            ["outage", zone] => Self::Outage(zone.to_owned()),
            ["interrupt"] => Self::Interrupt,
            ["restart", program, ..] if PROGRAMS.contains(&program) => {
                Self::Restart(program.to_owned(), words[2..].to_vec())
            }
            ["restart", ..] => bail!("`restart` must be followed by one of {}", PROGRAMS.join(", ")),
            _ => bail!(
                "a step is `start`, `apply STAGE`, `running N`, `settle S`, `wait S`, `until TEST S`, `reach TEST`, \
                 `check TEST ...`, `mark`, `told APP WORD ...`, `track APP`, \
                 `outage ZONE`, `interrupt`, `restart PROGRAM [FLAG ...]` or `kubectl ...`"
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
        let case =
            Header::parse(&format!("{HEADER}# step: kubectl patch -p '{{\"a\": 1}}'\n# step: wait 7\n"))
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
            assert_eq!(Header::parse(&format!("{HEADER}{more}\n")).unwrap().real_time, real_time, "{more}");
        }
    }

    #[test]
    fn fewest_ready_needs_a_tracked_app() {
        let untracked = format!("{HEADER}# expect: fewest_ready>=1\n");
        assert!(Header::parse(&untracked).is_err());
        assert!(Header::parse(&format!("{untracked}# step: track api\n")).is_ok());
    }

    #[test]
    fn a_count_cannot_be_tested_before_the_step_that_starts_it() {
        for (step, test) in [("mark", "check running==1 old==0"), ("track api", "reach zones==3")] {
            assert!(Header::parse(&format!("{HEADER}# step: {step}\n# step: {test}\n")).is_ok());
            let error = Header::parse(&format!("{HEADER}# step: {test}\n# step: {step}\n")).unwrap_err();
            assert!(error.to_string().contains("needs an earlier"), "{error}");
        }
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
            let error = Header::parse(&format!("{HEADER}# {bad}\n")).unwrap_err();
            assert_eq!(error.to_string(), "line 5", "{bad}");
        }
        assert!(Header::parse("# fleet: {}\n# step: start\n").is_err());
    }
}
