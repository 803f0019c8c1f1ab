#!/usr/bin/env python3
"""The provider with moto and a real control plane. Run it with `cargo xtask e2e-nodes --script`."""

import base64
import json
import os
import random
import shutil
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

import account
import kubelets
from proxy import PAGE
from stage import APPS, EXECUTABLE, NAME, Provider, Stage, command, demand, environment, is_told, running
from tools import PROGRAMS, PROVIDER, Json, api, from_yaml, run, say, start, until

# On two cores a burst can delay the operator's Lease, and nothing here would restart its pod.
TIMERS = (
    "--set shard.extraArgs='{--cycle-interval=2s,--reclaim-after=10s}'"
    " --set operator.extraArgs='{--rollup-interval=2s,--leader-elect=false}'"
    " --set shard.reclaimCapFraction=1"
)
BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"


def build(folder: Path) -> None:
    """Runs before the scene, which has no network.

    PROVIDER_EXECUTABLE names a provider that is already built, and SCENES selects those that follow the guide.
    """
    selected = os.environ.get("SCENES", "").split() or list(SCENES)
    if not set(selected) <= set(SCENES):
        sys.exit(f"SCENES has an unknown name; choose from: {' '.join(SCENES)}")
    (folder / "scenes").write_text(" ".join(selected))
    executable = os.environ.get("PROVIDER_EXECUTABLE")
    if not executable:
        manifest = f"--manifest-path={PROVIDER}/Cargo.toml"
        messages = run("cargo", "build", "--locked", manifest, "--message-format=json-render-diagnostics")
        executable = json.loads(messages.splitlines()[-2])["executable"]
    shutil.copy(executable, folder / EXECUTABLE)
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    # A virtual environment works only with the Python that made it.
    moto = cache / f"bigfleet/moto-{sys.implementation.cache_tag}"
    if not (moto / "bin/pip").exists():
        run(sys.executable, "-m", "venv", moto)
    run(moto / "bin/pip", "install", "--quiet", "--no-compile", f"--requirement={PROVIDER}/e2e/requirements.txt")
    (folder / "moto").symlink_to(moto)


def guide(stage: Stage) -> None:
    shutil.copytree(PROVIDER, "providers/ec2", ignore=shutil.ignore_patterns("target"))
    Path("image/rootfs", EXECUTABLE).symlink_to((PROGRAMS / EXECUTABLE).resolve())
    values = Path("providers/ec2/example-values.yaml")
    text = values.read_text().replace("subnet-aaaa, subnet-bbbb", ", ".join(stage.cloud.account.subnets))
    variables = [{"name": name, "value": value} for name, value in environment(NAME).items()]
    values.write_text(f"{text}extraEnv: {json.dumps(variables)}\n")
    lines = (PROVIDER.parent.parent / "docs/eks.md").read_text().replace("\\\n", "").splitlines()
    commands = [line[2:].replace("REGISTRY", "registry.example") for line in lines if line.startswith("$ ")]
    # The first builds the images.
    assert len(commands) <= 6 and f"cloudformation deploy --stack-name {NAME} " in commands[1]
    account.deploy(NAME)
    for line in commands[2:]:
        run("bash", "-ec", f"{line} {TIMERS}" if "bigfleet-stack" in line else line)
    host = stage.host_of("hello")
    assert (host.request["InstanceType"], host.is_spot) == ("c6i.large", False), "the default pool's cheapest"
    assert {"team": "web", "kubernetes.io/cluster/prod": "owned"}.items() <= host.tags.items()
    script, (_, config) = kubelets.parts(host)
    assert script == ("text/x-shellscript", account.SCRIPT) and from_yaml(config)["spec"]["cluster"]["name"] == "prod"
    stage.strangers = {stage.copy_of_first_host({"bigfleet-provider": it}, joins=False).id for it in [None, NAME + "2"]}
    stage.nothing_is_left()
    assert stage.launches() == 1
    hook = run("helm", "get", "hooks", "ec2", "-n=bigfleet-system")
    assert "--preflight" in run("kubectl", "create", "--dry-run=server", "-o=json", "-f-", stdin=hook)


def replace_pod() -> None:
    """Stops the provider's pod, and saves its certificate and account for processes that can be killed."""
    for key, value in api("/api/v1/namespaces/bigfleet-system/secrets/ec2-tls")["data"].items():
        Path(key).write_bytes(base64.b64decode(value))
    config = json.loads(Path("prod/admin.kubeconfig").read_text())
    for file, name in [("provider", "ec2"), ("powerless", "default")]:
        token = run("kubectl", "create", "token", name, "-n=bigfleet-system", "--duration=24h")
        config["users"][0]["user"]["token"] = token.strip()
        Path(f"{file}.kubeconfig").write_text(json.dumps(config))
    run("kubectl", "scale", "deployment/ec2", "-n=bigfleet-system", "--replicas=0")
    until("the provider's pod has ended", lambda: not run("ss", "-Hltn", "sport = 9000"))
    # The default pool excludes spot.
    run(
        "kubectl",
        "patch",
        "capacitypool",
        "default",
        "--type=merge",
        '-p={"spec":{"template":{"spec":{"requirements":[]}}}}',
    )


def preflight(stage: Stage) -> None:
    def check(node_class: Json) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*command(NAME, [node_class]), "--preflight"], capture_output=True, text=True, check=False
        )

    def fails(node_class: Json, cause: str) -> None:
        result = check(node_class)
        assert result.returncode == 1 and cause in result.stdout, result

    cloud, good = stage.cloud, stage.node_class("web", "m5.*", capacityTypes=["on-demand", "spot"])
    host, before = stage.copy_of_first_host({}, joins=False), len(cloud.instances)
    # The check of the permission to terminate needs a host that the account already lists.
    until("the host to be listed", lambda: host.listed <= time.monotonic())
    result = check(good)
    print(result.stdout, end="")
    assert result.returncode == 0 and result.stdout.count("ok    web: dry run") == 4, result
    # Checking a deletion would delete, and moto resolves no parameters.
    actions = {action for it in account.statements(NAME) for action in it["Action"]}
    for action in sorted(actions := actions - {"sqs:DeleteMessage", "ssm:GetParameters"}):
        cloud.denied = {action}
        fails(good, f"may not perform {action}")
    cloud.denied = set()
    fails(good | {"subnets": ["subnet-0"]}, "subnet-0 does not exist")
    fails(good | {"launchTemplateVersion": "7"}, "launch template eks-nodes (version 7) does not exist")
    fails(good | {"instanceTypes": ["m6g.*"]}, "none of its instanceTypes is amd64")
    fails(good | {"kubeconfig": "powerless.kubeconfig"}, "allow the provider to list and watch nodes")
    assert len(cloud.instances) == before and host.ended is None
    say(f"ok    preflight names each of {len(actions)} missing permissions, and changes nothing")
    cloud.end(host)


def interruption(stage: Stage) -> None:
    cloud = stage.cloud
    cloud.account.add_template("with-interface", interface=True)
    labels, taint = {"a": "007", "b": "true"}, {"key": "dedicated", "value": "1e3", "effect": "NoSchedule"}
    more = {"launchTemplate": "with-interface", "capacityTypes": ["spot"], "labels": labels, "taints": [taint]}
    provider = Provider([stage.node_class("spot", "m5.large", **more)])
    demand("web", "spot", 1)
    first = stage.host_of("web")
    kubelet = from_yaml(kubelets.parts(first)[1][1])["spec"]["kubelet"]
    assert {"a=007", "b=true"} <= set(kubelet["flags"][0].removeprefix("--node-labels=").split(","))
    taints = kubelet["config"]["registerWithTaints"]
    assert first.is_spot and taint in taints, taints
    assert sorted(it["key"] for it in taints) == ["bigfleet.lucy.sh/planned-pods", "dedicated"], taints
    assert first.request["NetworkInterface.1.SecurityGroupId.1"] == cloud.account.group

    # The budget keeps the host alive across a restart of the provider.
    budget = {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    api(BUDGETS, "POST", {"metadata": {"name": "web"}, "spec": budget})
    warned = time.monotonic()
    account.emit("EC2 Spot Instance Interruption Warning", {"instance-id": first.id, "instance-action": "terminate"})
    until("the warning cordons its node", lambda: api(f"/api/v1/nodes/{first.id}")["spec"].get("unschedulable"))
    say(f"that took {time.monotonic() - warned:.0f} s")
    provider.restart()
    cloud.messages.clear()
    until("the warning returns after a restart", lambda: any(first.id in it for it in cloud.messages))
    api(BUDGETS, "DELETE")
    until("the pod moves", lambda: set(running("web").values()) - {first.id})
    until("the provider terminates the old host", lambda: first.ended)
    until("and deletes the warning", lambda: (NAME, "sqs:DeleteMessage") in cloud.calls)

    second = stage.host_of("web")
    cloud.end(second)
    account.emit("EC2 Instance State-change Notification", {"instance-id": second.id, "state": "shutting-down"})
    until("the pod also survives a loss without warning", lambda: set(running("web").values()) - {second.id})
    stage.nothing_is_left()
    provider.kill()


def refusals(stage: Stage) -> None:
    cloud, before = stage.cloud, stage.launches()
    cloud.sold_out, cloud.spot_vcpu_quota = {"c5a.large"}, 0
    provider = Provider(
        [stage.node_class("wide", "c5*", "m5*", capacityTypes=["spot", "on-demand"], maxInstanceTypes=200)]
    )
    demand("wide", "wide", 1)
    host = stage.host_of("wide")
    quota, sold_out = cloud.errors["MaxSpotInstanceCountExceeded"], cloud.errors["InsufficientInstanceCapacity"]
    say(f"{host.request['InstanceType']} runs after {quota} refusal by the spot quota and {sold_out} stock-outs")
    assert not host.is_spot and quota == 1 and 1 <= sold_out <= 2 and stage.launches() == before + quota + sold_out + 1
    cloud.sold_out, cloud.spot_vcpu_quota = set(), 10_000
    stage.nothing_is_left()
    provider.kill()


def bad_input(stage: Stage) -> None:
    cloud, before = stage.cloud, stage.launches()
    cloud.account.add_template("long", user_data=account.SCRIPT + "#" * 15_800)
    cloud.account.add_template("admin", role=f"arn:aws:iam::{account.ACCOUNT}:role/admin")
    cloud.denied = {"ec2:DescribeSpotPriceHistory", "ec2:TerminateInstances"}
    cases: dict[str, tuple[Json, str]] = {
        "no-subnet": ({"subnets": ["subnet-0"]}, "subnet-0 does not exist in us-east-1"),
        "no-template": ({"launchTemplate": "typo"}, "launch template typo (version $Default) does not exist"),
        "long": ({"launchTemplate": "long"}, "and EC2 allows 16384; shorten"),
        "role": ({"launchTemplate": "admin"}, "may not perform iam:PassRole"),
        "no-prices": ({"capacityTypes": ["spot"]}, "may not perform ec2:DescribeSpotPriceHistory"),
    }
    classes = [stage.node_class(name, "r5.*", **more) for name, (more, _) in cases.items()]
    provider = Provider([*classes, stage.node_class("good", "r5.*")])
    for name in cases:
        demand(name, name, 1)
    for name, (_, cause) in cases.items():
        is_told(name, cause)
    assert stage.launches() == before + 1, "only the role needs a request to be found out"

    demand("good", "good", 1)
    stage.host_of("good")
    api(f"{APPS}/good", "DELETE")
    until(
        "a termination is denied",
        lambda: provider.logged(
            'slots are unavailable node_class="" reason="the provider\'s IAM role may not perform ec2:Term'
        ),
    )
    demand("stuck", "good", 1)
    is_told("stuck", "may not perform ec2:TerminateInstances")
    cloud.denied = set()
    stage.nothing_is_left()
    provider.kill()


def kills(stage: Stage) -> None:
    """Kills the provider 35 times during launches and 15 times during releases."""
    cloud, earlier = stage.cloud, len(stage.cloud.instances)
    cloud.lost_share = 0.3
    provider = Provider([stage.node_class("kills", "m6i.large")])
    demand("steady", "kills", 2)
    demand("changing", "kills", 0)
    until("two pods run", lambda: len(running("steady")) == 2)
    steady = running("steady")

    def changes() -> int:
        return stage.launches() + len(cloud.terminations)

    hits = 0
    for point in range(50):
        if point == 35:
            until("35 pods run after 35 kills", lambda: len(running("changing")) == 35)
        before, end = changes(), time.monotonic() + random.uniform(3, 15)
        replicas = point + 1 if point < 35 else max(0, 28 - 7 * (point - 35))
        api(f"{APPS}/changing", "PATCH", {"spec": {"replicas": replicas}})
        # A launch takes milliseconds, so a random time alone would rarely hit one.
        while changes() == before and time.monotonic() < end:
            time.sleep(0.01)
        hits += changes() != before
        time.sleep(random.choice([0, 0, 0.1, 2]) * random.random())
        provider.restart()
    until("two instances remain after 50 kills", lambda: len(cloud.live()) == len(stage.strangers) + 2)
    launched = len(cloud.instances) - earlier
    say(
        f"{launched} launches for 37 pods; {hits} kills followed a request, and {cloud.errors['lost']} responses were lost"
    )
    assert launched == 37 and running("steady") == steady
    cloud.lost_share = 0

    leaked = stage.copy_of_first_host({}, joins=True)
    until("a host that has the provider's tags but no record is terminated", lambda: leaked.ended)
    assert running("steady") == steady
    stage.nothing_is_left()
    provider.kill()


def burst(stage: Stage) -> None:
    """Prints the ratio without judging it, because it depends on the machine."""
    cloud, earlier = stage.cloud, len(stage.cloud.instances)
    provider = Provider([stage.node_class("burst", "c6a.large", freeSlots=50)])

    def launch(app: str, count: int) -> float:
        before, instances = stage.launches(), len(cloud.instances)
        demand(app, "burst", count)
        until("the first launch is requested", lambda: stage.launches() > before)
        began = time.monotonic()
        until(f"{count} instances exist", lambda: len(cloud.instances) >= instances + count)
        until(f"{count} pods run", lambda: len(running(app)) == count)
        return time.monotonic() - began

    # A slow machine would never reach the limit by itself.
    cloud.crowded_out, before = 30, cloud.errors["RequestLimitExceeded"]
    seconds, throttled = launch("throttled", 15), cloud.errors["RequestLimitExceeded"] - before
    say(f"at two launches a second, 15 hosts take {seconds:.0f} s, and {throttled} requests are throttled")
    assert throttled >= 30 and len(cloud.instances) == earlier + 15
    stage.nothing_is_left()
    cloud.boot_seconds, cloud.is_throttled = 40, False
    one = launch("one", 1)
    # The guide's installation allows 100 machines.
    stage.nothing_is_left()
    hundred = launch("hundred", 100)
    say(f"with a boot of 40 s, one host takes {one:.0f} s and 100 take {hundred:.0f} s: a ratio of {hundred / one:.2f}")
    assert len(cloud.instances) == earlier + 116
    cloud.boot_seconds, cloud.is_throttled = 1, True
    stage.nothing_is_left()
    provider.kill()


def conformance(stage: Stage) -> None:
    """A second installation, beside a host of the first."""
    classes = [
        stage.node_class("conformance", "m5.large", "c5.large", capacityTypes=["on-demand", "spot"], freeSlots=20)
    ]
    first = Provider(classes)
    demand("bystander", "conformance", 1)
    bystander = until("the first installation runs a pod", lambda: running("bystander"))
    account.deploy("second")
    second = Provider(classes, "second", ["--addr=127.0.0.1:9001"])
    until("the second listens", lambda: second.logged("ready provider"))
    flags = ["--target=127.0.0.1:9001", "--profile=single-use,spot", "--settle-timeout=5m"]
    assert start("conformance", "bigfleet", "conformance", *flags).wait() == 0, "see conformance.log"
    say("ok    it is certified")
    assert running("bystander") == bystander
    stage.nothing_is_left()
    first.kill()
    second.kill()


def many_hosts(stage: Stage) -> None:
    """Counts the requests of a reconciliation, with a provider that no shard uses. It leaves the instances."""
    cloud = stage.cloud
    account.deploy("many")
    provider = Provider([stage.node_class("many", "m5.*")], "many", ["--addr=127.0.0.1:9002"])

    def count(first: int, end: int) -> Counter[str]:
        for n in range(first, end):
            # A host that was launched long ago is adopted as Configured, even without a Node.
            tags = {"bigfleet-provider": "many", "bigfleet-machine": f"copy-{n}", "bigfleet-launched": "0"}
            stage.copy_of_first_host({**tags}, joins=False)
        until(f"{end} hosts are adopted", lambda: provider.logged("adopted a host") == end)
        earlier = len(cloud.calls)

        def reconciliations() -> list[str]:
            actions = " ".join(action for caller, action in cloud.calls[earlier:] if caller == "many")
            return actions.split("ec2:DescribeImages")[1:-1]

        until("three reconciliations have ended", lambda: len(reconciliations()) >= 3)
        return Counter(it for it in ["ec2:DescribeImages", *reconciliations()[2].split()] if it.startswith("ec2:"))

    one, many = count(0, 1), count(1, 500)
    say(f"a reconciliation makes {one.total()} requests with one host, and {many.total()} with 500 in pages of {PAGE}")
    assert many - one == Counter({"ec2:DescribeInstances": 500 // PAGE - 1}), (one, many)
    provider.kill()


SCENES = {
    it.__name__: it for it in [preflight, interruption, refusals, bad_input, kills, burst, conformance, many_hosts]
}


def play() -> None:
    stage = Stage()
    guide(stage)
    replace_pod()
    selected = (PROGRAMS / "scenes").read_text().split()
    for name, scene in SCENES.items():
        if name in selected:
            say(name)
            scene(stage)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["build", folder]:
            build(Path(folder))
        case ["play"]:
            play()
        case _:
            sys.exit(__doc__)
