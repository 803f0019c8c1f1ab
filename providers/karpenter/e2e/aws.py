#!/usr/bin/env python3
"""Follows the guide beside Karpenter's real AWS controller, on a fake AWS.

    cargo xtask e2e-nodes --script providers/karpenter/e2e/aws.py -- [CHAPTER...]

The controller listens on all addresses, so it must run only in that scene, whose network namespace reaches nothing.
"""

import sys
from pathlib import Path

import guide
import kubelets
import story
from aws_chapters import CHAPTERS, check, failures
from eks import Eks
from fake_aws import Cloud
from tools import say, start, until

from cluster import POOL

METRICS = "/api/v1/namespaces/kube-system/services/karpenter:8080/proxy/metrics"


def build(folder: Path) -> None:
    story.build_provider(folder)
    # Without optimisation, because compiling the AWS SDK takes a quarter of an hour otherwise.
    cache, source = story.build_tool("aws-controller", "github.com/aws/karpenter-provider-aws", "-l -N")
    (folder / "aws-karpenter").symlink_to(cache / "controller")
    (folder / "karpenter").symlink_to(source)


def play(names: list[str]) -> None:
    assert set(names) <= set(CHAPTERS), f"the chapters are {list(CHAPTERS)}"
    story.link_provider()
    start("proxy", "kubectl", "proxy")
    cloud = Cloud(guide.DOCS.parent / "crates/catalogue/data")
    cloud.serve()
    kubelets.start(cloud)
    prod = Eks("prod", 0)
    prod.install()
    prod.add_class("default")
    prod.add_pool("default")
    prod.run("inflate", 5, {"cpu": "1"}, {POOL: "default"})
    prod.await_pods("inflate", 5)
    until("Karpenter exports prices", lambda: "_price_estimate{" in prod.kubectl("get", "--raw", METRICS))

    install, take_over, give_back, uninstall = guide.commands("karpenter.md")
    spec, pods = prod.get("nodepool", "default")["spec"], prod.running()
    for command in [install, take_over]:
        guide.follow(command, has_prices=False)
    check("the takeover has moved no pod", lambda: prod.running() == pods)
    for chapter in names or CHAPTERS:
        say(f"chapter {chapter}")
        CHAPTERS[chapter](prod)
    guide.follow(give_back)
    check("the NodePool is as before", lambda: prod.get("nodepool", "default")["spec"] == spec)
    check("each instance has a claim", lambda: len(cloud.running()) == len(prod.claims()), 120)
    guide.follow(uninstall)
    sys.exit(f"these checks have failed: {failures}" if failures else 0)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["build", folder]:
            build(Path(folder))
        case ["play", *names]:
            play(names)
        case _:
            sys.exit(__doc__)
