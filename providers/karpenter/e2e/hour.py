#!/usr/bin/env python3
"""Plays an hour of `cargo xtask bench bill` in real time, with the real Karpenter controller and default timers.

    cargo xtask e2e-nodes --script providers/karpenter/e2e/hour.py -- AUTOSCALER [--load L] [--seed N] [--minutes N]

Every run of a seed starts from the nodes and pods that the simulator has after its warm-up, which buys what Karpenter
would. Karpenter launches all hosts. With `bigfleet`, the pool is taken over by the guide. With `observed`, BigFleet is
installed and Karpenter decides. Both check what `compare` has recorded.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
import threading
import time
import urllib.request
from collections import defaultdict, deque
from pathlib import Path
from statistics import fmean

import guide
import story
from tools import KUBERNETES, PROGRAMS, Json, api, items, run, say, start, until

from cluster import CAPACITY, POOL, TYPE, ZONE, Cluster, holds, is_in, name

POLICIES = {
    "bigfleet": "WhenEmptyOrUnderutilized",
    "karpenter": "WhenEmptyOrUnderutilized",
    "observed": "WhenEmptyOrUnderutilized",
    "balanced": "Balanced",
    "when-empty": "WhenEmpty",
}
CORE, APPS = "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default"
CLAIMS = "/apis/karpenter.sh/v1/nodeclaims"
NODE_CLASS = {"group": "karpenter.kwok.sh", "kind": "KWOKNodeClass", "name": "default"}
REQUIREMENTS = [is_in(ZONE, "zone-a"), is_in(CAPACITY, "on-demand")]
# Keeps the scheduler off the first nodes until their pods are bound.
HOLD = {"key": "hour.example/hold", "effect": "NoSchedule"}
SAMPLE_SECONDS = 5
# The part of a boot that follows the registration of the Node, in seconds.
READY_AFTER = 5


def build(folder: Path) -> None:
    story.build(folder)
    target = ["--workspace", "--bin=bill", "--message-format=json-render-diagnostics"]
    messages = map(json.loads, run("cargo", "build", "--locked", *target).splitlines())
    shutil.copy(next(one["executable"] for one in messages if one.get("executable")), folder / "bill")


def write_types(types: list[Json]) -> None:
    """kwok takes 100m and 10Mi off the capacity of each type."""
    for_kwok, for_provider = [], []
    for one in types:
        room = one["allocatable"]
        capacity = room | {"cpu": f"{int(room['cpu'][:-1]) + 100}m", "memory": f"{int(room['memory'][:-2]) + 10}Mi"}
        offerings = [{"Price": one["price"], "Available": True, "Requirements": REQUIREMENTS}]
        system = {"architecture": "amd64", "operatingSystems": ["linux"]}
        for_kwok.append({"name": one["name"], "offerings": offerings, "resources": capacity, **system})
        for_provider.append(one | {"arch": "amd64", "resources": capacity})
    Path("types.json").write_text(json.dumps(for_kwok))
    Path("prices.csv").write_text(json.dumps(for_provider))


def template(labels: Json, millicores: int, mib: int) -> Json:
    requests = {"cpu": f"{millicores}m", "memory": f"{mib}Mi"}
    container = {"name": "app", "image": "app:1", "resources": {"requests": requests}}
    return {"metadata": {"labels": labels}, "spec": {"nodeSelector": {POOL: "default"}, "containers": [container]}}


def create(path: str, object_name: str, **spec: object) -> None:
    api(path, "POST", {"metadata": {"name": object_name}, "spec": spec})


class Load:
    """The apps, and what has happened to their pods."""

    def __init__(self, load: Json) -> None:
        self.apps: list[Json] = load["apps"]
        self.changes = deque(load["changes"])
        self.pods: dict[str, Json] = {}
        self.created: set[int] = set()
        for at, size in enumerate(load["daemons"]):
            pod = template(labels := {"daemon": f"d{at}"}, *size)
            pod["spec"] |= {"priorityClassName": "system-node-critical", "tolerations": [{"operator": "Exists"}]}
            create(f"{APPS}/daemonsets", f"d{at}", selector={"matchLabels": labels}, template=pod)
        threading.Thread(target=self.watch, daemon=True).start()
        for at, app in enumerate(self.apps):
            if app["replicas"]:
                self.scale(at, app["replicas"])

    def scale(self, at: int, replicas: int) -> None:
        if at in self.created:
            api(f"{APPS}/deployments/a{at}", "PATCH", {"spec": {"replicas": replicas}})
            return
        self.created.add(at)
        app, selector = self.apps[at], {"matchLabels": {"app": f"a{at}"}}
        pod = template(selector["matchLabels"], app["millicores"], app["mib"])
        match app["kind"]:
            case {"Job": _}:
                pod["spec"]["restartPolicy"] = "Never"
                create("/apis/batch/v1/namespaces/default/jobs", f"a{at}", template=pod)
                return
            case {"Protected": _}:
                pod["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
            case {"Service": {"has_budget": True}}:
                budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
                create(budgets, f"a{at}", maxUnavailable=1, selector=selector)
        create(f"{APPS}/deployments", f"a{at}", replicas=replicas, selector=selector, template=pod)

    def advance(self, second: float) -> None:
        """Ends the Jobs whose time is over, and makes the changes that are due."""
        for pod in self.running():
            match self.apps[at := pod["app"]]["kind"]:
                case {"Protected": seconds} if time.monotonic() >= pod["bound"] + seconds:
                    self.scale(at, 0)
                case {"Job": seconds} if time.monotonic() >= pod["bound"] + seconds and at in self.created:
                    self.created.remove(at)
                    api(f"/apis/batch/v1/namespaces/default/jobs/a{at}?propagationPolicy=Background", "DELETE")
        while self.changes and self.changes[0][0] <= second:
            match self.changes.popleft():
                case [_, at, {"Replicas": replicas}]:
                    self.scale(at, replicas)
                case [_, at, "Rollout"]:
                    change = {"spec": {"template": {"metadata": {"annotations": {"release": "2"}}}}}
                    api(f"{APPS}/deployments/a{at}", "PATCH", change)

    def running(self) -> list[Json]:
        return [pod for pod in list(self.pods.values()) if "node" in pod and "gone" not in pod]

    def watch(self) -> None:
        version = ""
        while True:
            for line in urllib.request.urlopen(
                f"{KUBERNETES}{CORE}/pods?watch=1&labelSelector=app&resourceVersion={version}"
            ):
                event, now = json.loads(line), time.monotonic()
                metadata, spec = event["object"]["metadata"], event["object"]["spec"]
                version = metadata["resourceVersion"]
                new = {"name": metadata["name"], "app": int(metadata["labels"]["app"][1:]), "created": now}
                pod = self.pods.setdefault(metadata["uid"], new)
                if "nodeName" in spec and "node" not in pod:
                    pod |= {"bound": now, "node": spec["nodeName"]}
                if event["type"] == "DELETED" or "deletionTimestamp" in metadata:
                    pod.setdefault("gone", now)
                    if holds(event["object"], "DisruptionTarget"):
                        pod.setdefault("evicted", now)


def start_nodes(prod: Cluster, load: Load, nodes: list[tuple[str, list[int]]]) -> None:
    """Launches these types, and binds a pod of each listed app to them."""
    labels = {POOL: "default", "karpenter.kwok.sh/kwoknodeclass": "default"}
    owner = {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "name": "default", "blockOwnerDeletion": True}
    owners = [owner | {"uid": prod.get("nodepool", "default")["metadata"]["uid"]}]
    for at, (kind, _) in enumerate(nodes):
        requirements = [*REQUIREMENTS, is_in(TYPE, kind), is_in(POOL, "default")]
        spec = {"nodeClassRef": NODE_CLASS, "requirements": requirements, "startupTaints": [HOLD]}
        metadata = {"name": f"first-{at}", "labels": labels, "ownerReferences": owners}
        api(CLAIMS, "POST", {"apiVersion": "karpenter.sh/v1", "kind": "NodeClaim", "metadata": metadata, "spec": spec})
    until("the first nodes have registered", lambda: all(holds(claim, "Registered") for claim in items(CLAIMS)))
    until("the first pods exist", lambda: len(load.pods) == sum(app["replicas"] for app in load.apps))
    pending = defaultdict(list)
    for pod in load.pods.values():
        pending[pod["app"]].append(pod["name"])
    names = [api(f"{CLAIMS}/first-{at}")["status"]["nodeName"] for at in range(len(nodes))]
    for node, (_, apps) in zip(names, nodes, strict=True):
        for pod in (pending[app].pop() for app in apps if pending[app]):
            api(f"{CORE}/pods/{pod}/binding", "POST", {"metadata": {"name": pod}, "target": {"name": node}})
    prod.kubectl("taint", "nodes", *names, f"{HOLD['key']}-")
    until("the first nodes are initialized", lambda: all(holds(claim, "Initialized") for claim in items(CLAIMS)))


def sample(second: float, load: Load, reasons: dict[str, str]) -> Json:
    """Also notes why nodes are being removed."""
    claims = [claim for claim in items(CLAIMS) if holds(claim, "Launched")]
    for status in (claim["status"] for claim in claims):
        for condition in status["conditions"]:
            if condition["type"] == "DisruptionReason" and "nodeName" in status:
                reasons[status["nodeName"]] = condition["reason"].lower()
    for event in items(f"{CORE}/events?fieldSelector=reason=BigFleetReclaim"):
        if reason := re.search(r"\(([^,)]+)", event["message"]):
            reasons[event["involvedObject"]["name"]] = reason[1]
    pods = defaultdict(list)
    for pod in load.running():
        pods[pod["node"]].append(pod["app"])
    ready = {name(node): node for node in items("/api/v1/nodes") if holds(node, "Ready")}
    hosts, left, nodes = [], [], []
    for claim in claims:
        hosts.append(kind := claim["metadata"]["labels"][TYPE])
        if node := ready.get(claim["status"].get("nodeName")):
            taints = {taint["key"] for taint in node["spec"].get("taints", [])}
            is_cordoned = node["spec"].get("unschedulable", False) or "karpenter.sh/disrupted" in taints
            nodes.append({"cluster": 0, "instance_type": kind, "is_cordoned": is_cordoned, "pods": pods[name(node)]})
        elif "deletionTimestamp" in claim["metadata"]:
            left.append(kind)
    return {"at": second, "hosts": hosts, "left": left, "nodes": nodes}


def recorded(manager: str) -> tuple[float, float, int]:
    """The hours, dollars and evictions that the shard has recorded."""
    pools = json.loads(run("kubectl", "bigfleet", "compare", "--output=json"))
    period = pools and pools[0][manager]
    if not period:
        return 0, 0, 0
    return period["hours"], period["hours"] * (period["dollarsPerHour"] or 0), period["evictions"]


def estimate() -> float:
    """The share of the bill that `savings` promises now."""
    report = json.loads(run("bigfleet", "savings", "--prices=prices.csv", "--output=json"))
    return float(report["saving"]["dollarsPerHour"] / report["today"]["dollarsPerHour"])


def check_record(manager: str, before: tuple[float, float, int], dollars_per_hour: float, evictions: int) -> None:
    hours, dollars, evicted = (now - then for now, then in zip(recorded(manager), before, strict=True))
    say(f"in {hours:.2f} h, the shard has recorded ${dollars / hours:.4f} an hour and {evicted} evictions")
    say(f"this script has measured ${dollars_per_hour:.4f} an hour and {evictions} evictions")
    assert abs(dollars / hours / dollars_per_hour - 1) <= 0.02, "the recorded bill is wrong"
    assert abs(evicted - evictions) <= 0.02 * evictions, "the recorded evictions are wrong"


def play(autoscaler: str, kind: str, seed: int, minutes: int) -> None:
    bill = [str(PROGRAMS / "bill"), f"--load={kind}", f"--first={seed}", f"--hours={(minutes + 59) // 60}"]
    hour = json.loads(run(*bill, "--describe"))
    write_types(hour["types"])
    story.link_provider()
    prod = Cluster("prod", 8090)
    start("proxy", "kubectl", f"--kubeconfig={prod.kubeconfig}", "proxy")
    prod.install_karpenter()
    load = Load(hour["load"])
    pool = {"spec": {"nodeClassRef": NODE_CLASS, "requirements": REQUIREMENTS}}
    at_rest = {"template": pool, "limits": {"cpu": "0"}, "disruption": {"consolidateAfter": "Never"}}
    prod.apply("karpenter.sh/v1", "NodePool", "default", spec=at_rest)
    start_nodes(prod, load, hour["nodes"])
    prod.patch("kwoknodeclass", "default", {"spec": {"nodeRegistrationDelay": f"{hour['boot'] - READY_AFTER}s"}})
    install, take_over, _, _ = guide.commands("karpenter.md")
    manager = {"bigfleet": "bigfleet", "observed": "karpenter"}.get(autoscaler)
    if manager:
        guide.follow(install)
    disruption = {"consolidateAfter": "1m", "consolidationPolicy": POLICIES[autoscaler]}
    prod.patch("nodepool", "default", {"spec": {"limits": {"cpu": "10000"}, "disruption": disruption}})
    if autoscaler == "bigfleet":
        guide.follow(take_over)

    launches = prod.decisions()[0]
    if manager:
        until("the shard answers", lambda: subprocess.getstatusoutput("kubectl bigfleet compare")[0] == 0)
        until("the shard records the pool", lambda: recorded(manager)[0] > 0)
    before, estimates = recorded(manager) if manager else (0, 0, 0), []
    zero = time.monotonic() - hour["start"]
    samples: list[Json] = []
    reasons: dict[str, str] = {}
    while (second := time.monotonic() - zero) < hour["start"] + 60 * minutes:
        load.advance(second)
        samples.append(sample(second, load, reasons))
        if len(samples) % 60 == 1:
            say(f"{len(load.running())} pods on {len(samples[-1]['hosts'])} hosts")
            if autoscaler == "observed":
                estimates.append(estimate())
        time.sleep(max(0, zero + second + SAMPLE_SECONDS - time.monotonic()))

    if manager:
        # The last roll-up is still to come.
        time.sleep(15)
    pods, now = list(load.pods.values()), time.monotonic()
    evicted = [pod for pod in pods if "evicted" in pod]
    evictions = [(pod["evicted"] - zero, reasons.get(pod.get("node", ""), "other")) for pod in evicted]
    # A pod that has got no node has waited until it was deleted, or until now.
    ends = [(pod, pod.get("bound", pod.get("gone", now))) for pod in pods]
    bindings = [
        {"at": end - zero, "cluster": 0, "app": pod["app"], "waited": end - pod["created"]} for pod, end in ends
    ]
    Path("record.json").write_text(json.dumps({"samples": samples, "evictions": evictions, "bindings": bindings}))
    print(run(*bill, "--record=record.json").replace("| real |", f"| {autoscaler} |"), flush=True)
    protected = [pod["name"] for pod in evicted if "Protected" in load.apps[pod["app"]]["kind"]]
    say(f"protected pods that were evicted: {', '.join(protected) or 'none'}")
    launches = prod.decisions()[0] - launches
    say(f"Karpenter has decided on {launches} launches")
    assert autoscaler != "bigfleet" or not launches, "a healthy BigFleet has left a pod to Karpenter"
    assert autoscaler != "bigfleet" or not protected, "BigFleet has evicted a protected pod"
    if estimates:
        say(f"`savings` has promised {100 * fmean(estimates):.1f} % on average")
    if manager:
        prices = {one["name"]: one["price"] for one in hour["types"]}
        rate = fmean(sum(prices[host] for host in one["hosts"]) for one in samples)
        check_record(manager, before, rate, len(evicted))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["build", folder]:
            build(Path(folder))
        case ["play", *arguments]:
            parser = argparse.ArgumentParser()
            parser.add_argument("autoscaler", choices=POLICIES)
            parser.add_argument("--load", choices=["jobs", "no-jobs", "ci"], default="jobs")
            parser.add_argument("--seed", type=int, default=0)
            parser.add_argument("--minutes", type=int, default=60, help="the first 15 count apart")
            options = parser.parse_args(arguments)
            if options.minutes <= 15:
                parser.error("--minutes must be above 15, because the first 15 are not measured")
            play(options.autoscaler, options.load, options.seed, options.minutes)
        case _:
            sys.exit(__doc__)
