//! The checks of a change, and those of a release.

use super::needs::Need;

/// Commands that pass or fail together.
#[derive(Debug)]
pub(super) struct Check {
    pub(super) name: &'static str,
    pub(super) needs: &'static [Need],
    /// Arguments of cargo. `SEED` stands for a fresh seed, `FOLDER` for the run's folder and `RELEASE` for the name of
    /// the files of `cargo xtask dist`.
    pub(super) commands: &'static [&'static str],
}

const fn check(name: &'static str, needs: &'static [Need], commands: &'static [&'static str]) -> Check {
    Check { name, needs, commands }
}

const GO: Need = Need::Program("go");
const CHARTS: &[Need] = &[GO, Need::Sandbox, Need::Program("prometheus"), Need::Program("promtool")];
const IMAGE: &[Need] = &[CHARTS[0], CHARTS[1], CHARTS[2], CHARTS[3], Need::Program("umoci")];
const STORY: &[Need] = &[GO, Need::Hosts, Need::Program("python3")];
const TWO_CLUSTERS: &[Need] = &[STORY[0], STORY[1], STORY[2], Need::Program("nft")];
const BROWSER: &[Need] = &[Need::Program("npm"), Need::Browser];
const BOOK: Check = check("book", &[Need::Program("mdbook")], &["xtask book"]);

/// The longest come first, and those that compute are between those that wait.
pub(super) const STORIES: &[Check] = &[
    check("charts", CHARTS, &["xtask e2e-install"]),
    check("simulators", &[], &["xtask test-slow --only simulators --short"]),
    check("cases", &[GO], &["xtask e2e-cases"]),
    check("nodes", &[GO, Need::Hosts], &["xtask e2e-nodes"]),
    check("karpenter", STORY, &["xtask e2e-nodes --script providers/karpenter/e2e/story.py -- short"]),
    check("shards", &[], &["xtask e2e-fleet"]),
    check("kubernetes", &[GO], &["xtask e2e --short"]),
    check("dashboard", BROWSER, &["xtask dashboard -- scenarios.spec.ts format.spec.ts"]),
    check("servers", &[], &["xtask test-slow --only servers --short"]),
    check("trial", &[GO], &["xtask trial --check"]),
    BOOK,
];

pub(super) const RELEASE: &[Check] = &[
    check("test", &[Need::Program("cargo-deny")], &["xtask test", "xtask lint"]),
    BOOK,
    check("simulators", &[], &["xtask test-slow --only simulators"]),
    check("servers", &[], &["xtask test-slow --only servers"]),
    check("shards", &[], &["xtask e2e-fleet"]),
    check("dashboard", BROWSER, &["xtask dashboard"]),
    check("kubernetes", &[GO], &["xtask e2e"]),
    check("charts", CHARTS, &["xtask e2e-install"]),
    check("trial", &[GO], &["xtask trial --check"]),
    check("cases", &[GO], &["xtask e2e-cases --all"]),
    check("pod-controller", &[GO], &["xtask e2e-cases --pod-controller finished-job describe-pod"]),
    check("nodes", &[GO, Need::Hosts], &["xtask e2e-nodes --all"]),
    check("cluster-api", STORY, &["xtask e2e-nodes --script providers/cluster-api/e2e/story.py"]),
    check("ec2", STORY, &["xtask e2e-nodes --script providers/ec2/e2e/story.py"]),
    check(
        "karpenter",
        TWO_CLUSTERS,
        &["xtask e2e-nodes --script providers/karpenter/e2e/story.py --second-cluster"],
    ),
    check("karpenter-aws", STORY, &["xtask e2e-nodes --script providers/karpenter/e2e/aws.py"]),
    check("kill9", &[], &["xtask kill9 --points 50", "xtask kill9 --provider --points 200"]),
    check("conformance", &[Need::Program("python3")], &["xtask certify", "xtask certify --tls"]),
    check("engine-seeds", &[], &["xtask properties --cases 10000", "xtask sim --first SEED --seeds 1000"]),
    check(
        "pod-seeds",
        &[],
        &["xtask sim pods --first SEED --seeds 1000", "xtask sim pods --pools --first SEED --seeds 500"],
    ),
    check("fleet-seeds", &[], &["xtask sim fleet --first SEED --seeds 1000", "xtask sim rebalance"]),
    check("upgrade", &[GO], &["xtask e2e-upgrade"]),
    check(
        "install",
        &[GO],
        &[
            "install --locked --path crates/cli --root FOLDER",
            "xtask e2e-cases --bigfleet FOLDER/bin/bigfleet",
        ],
    ),
    check(
        "image",
        IMAGE,
        &[
            "xtask dist --out FOLDER/dist --provider karpenter,ec2,cluster-api --check",
            "xtask e2e-install --image FOLDER/dist/RELEASE.oci.tar",
        ],
    ),
];

/// The arguments of cargo that any check runs.
pub(crate) fn commands() -> impl Iterator<Item = &'static str> {
    STORIES.iter().chain(RELEASE).flat_map(|check| check.commands).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_runs_the_suite_of_every_story() {
        for story in STORIES {
            let subcommand = |check: &Check| check.commands[0].split(' ').nth(1);
            let whole = RELEASE.iter().find(|check| check.name == story.name);
            assert_eq!(whole.and_then(subcommand), subcommand(story), "{}", story.name);
        }
        assert!(RELEASE.iter().flat_map(|check| check.commands).all(|line| !line.contains("--short")));
    }
}
