#!/usr/bin/env python3
"""The provider with Cluster API's real controllers. Run it with `cargo xtask e2e-nodes --script`."""

import base64
import json
import os
import random
import shutil
import subprocess
import sys
import time
from pathlib import Path

import cluster
from cluster import BOOTSTRAP, CORE, INFRASTRUCTURE, PROGRAMS, Json, api, items, run, say, start, until
from infrastructure import Infrastructure, on_host, unix_time

PROVIDER = Path(__file__).resolve().parent.parent
EXECUTABLE = "bigfleet-provider-cluster-api"
APPS = "/apis/apps/v1/namespaces/default"
SYSTEM = "/api/v1/namespaces/bigfleet-system"
ROLE = "/apis/rbac.authorization.k8s.io/v1/clusterroles/bigfleet-system.cluster-api"
# On two cores a burst can delay the operator's Lease, and nothing here would restart its pod.
TIMERS = (
    "--set shard.extraArgs='{--cycle-interval=2s,--reclaim-after=10s}'"
    " --set operator.extraArgs='{--rollup-interval=2s,--leader-elect=false}'"
    " --set shard.reclaimCapFraction=1"
)
TLS = ["--tls-cert=tls.crt", "--tls-key=tls.key", "--tls-ca=ca.crt"]


def build(folder: Path) -> None:
    """Runs before the scene, which has no network. PROVIDER_EXECUTABLE names a provider that is already built."""
    executable = os.environ.get("PROVIDER_EXECUTABLE")
    if not executable:
        manifest = f"--manifest-path={PROVIDER}/Cargo.toml"
        messages = run("cargo", "build", "--locked", manifest, "--message-format=json-render-diagnostics")
        executable = json.loads(messages.splitlines()[-2])["executable"]
    shutil.copy(executable, folder / EXECUTABLE)
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "bigfleet/cluster-api"
    go = ["env", "GOTOOLCHAIN=local", "CGO_ENABLED=0", "GOGC=400", "go", "-C", f"{PROVIDER}/e2e/controllers"]
    # Without inlining and debug information it builds much sooner.
    flags = ["-buildvcs=false", "-trimpath", "-gcflags=all=-dwarf=false -l", "-ldflags=-s -w"]
    run(*go, "build", *flags, "-o", f"{cache}/", "tool")
    for name in ["core", "kubeadm"]:
        (folder / name).symlink_to(cache / name)
    (folder / "cluster-api").symlink_to(run(*go, "list", "-m", "-f={{.Dir}}", "sigs.k8s.io/cluster-api").strip())


def machines() -> list[Json]:
    return items(f"{CORE}/machines")


def running(app: str) -> dict[str, str]:
    """The node of each running pod."""
    pods = items(f"/api/v1/namespaces/default/pods?labelSelector=app={app}&fieldSelector=status.phase=Running")
    return {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in pods}


def offer(name: str, host: str, most: int) -> None:
    cluster.add_deployment(name, host)
    annotations = {"bigfleet.lucy.sh/max-machines": str(most), "bigfleet.lucy.sh/price-per-hour": "0.1"}
    annotations |= {f"capacity.cluster-autoscaler.kubernetes.io/{k}": v for k, v in [("cpu", "2"), ("memory", "4Gi")]}
    api(f"{CORE}/machinedeployments/{name}", "PATCH", {"metadata": {"annotations": annotations}})


def demand(app: str, pool: str, replicas: int) -> None:
    """Each pod needs a node of its own."""
    container = {"name": "app", "image": "busybox:1.37", "resources": {"requests": {"cpu": "1100m"}}}
    pod = {"nodeSelector": {"node.cluster.x-k8s.io/pool": pool}, "containers": [container]}
    template = {"metadata": {"labels": {"app": app}}, "spec": pod}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": app}}, "template": template}
    cluster.create(APPS, "Deployment", app, spec=spec)


def nothing_is_left() -> None:
    api(f"{APPS}/deployments", "DELETE")
    paths = [f"{CORE}/machines", f"{INFRASTRUCTURE}/labmachines", f"{BOOTSTRAP}/kubeadmconfigs"]
    paths.append("/api/v1/nodes?fieldSelector=metadata.name!=static")
    until("no Machine, clone or Node is left", lambda: not any(items(path) for path in paths))
    assert not list(Path("hosts").glob("*"))


def guide(lab: Infrastructure) -> None:
    cluster.add_deployment("workers", "real")
    Path("providers").symlink_to(PROVIDER.parent)
    Path("image/rootfs", EXECUTABLE).symlink_to((PROGRAMS / EXECUTABLE).resolve())
    lines = (PROVIDER.parent.parent / "docs/cluster-api.md").read_text().replace("\\\n", "").splitlines()
    commands = [line[2:].replace("REGISTRY", "registry.example") for line in lines if line.startswith("$ ")]
    assert len(commands) <= 6
    # The first builds the images.
    for command in commands[1:]:
        run("bash", "-ec", f"{command} {TIMERS}" if "bigfleet-stack" in command else command)
    until("the guide's pod runs on a real kubelet", lambda: list(running("hello").values()) == ["host-1"])
    until("its container prints", lambda: run("kubectl", "logs", "deployment/hello").startswith("Hello from"))
    changed = {"template": {"spec": {"preKubeadmCommands": ["echo second >/etc/recipe"]}}}
    api(f"{BOOTSTRAP}/kubeadmconfigtemplates/join", "PATCH", {"spec": changed})
    until("a changed template moves it to a new node", lambda: list(running("hello").values()) == ["host-2"])
    assert on_host(2, "run", "cat", "/etc/recipe") == "second\n"
    nothing_is_left()
    assert len(lab.launched) == 2
    assert api(f"{CORE}/machinedeployments/workers")["metadata"]["generation"] == 1


def replace_pod() -> None:
    """Stops the provider's pod, and saves its certificate and account for a process that can be killed."""
    for key, value in api(f"{SYSTEM}/secrets/cluster-api-tls")["data"].items():
        Path(key).write_bytes(base64.b64decode(value))
    config = json.loads(Path("prod/admin.kubeconfig").read_text())
    token = run("kubectl", "create", "token", "cluster-api", "-n=bigfleet-system", "--duration=24h")
    config["users"][0]["user"]["token"] = token.strip()
    Path("provider.kubeconfig").write_text(json.dumps(config))
    run("kubectl", "scale", "deployment/cluster-api", "-n=bigfleet-system", "--replicas=0")
    until("the provider's pod has ended", lambda: not run("ss", "-Hltn", "sport = 9000"))


def start_provider(*flags: str) -> subprocess.Popen[bytes]:
    usual = ["--provider=bigfleet-system.cluster-api", "--metrics-addr=0", "--reconcile-interval=5s"]
    return start("provider", "env", "KUBECONFIG=provider.kubeconfig", PROGRAMS / EXECUTABLE, *usual, *flags)


def kill(provider: subprocess.Popen[bytes]) -> None:
    assert provider.poll() is None, "the provider has ended by itself"
    provider.kill()
    provider.wait()


def is_told(app: str, cause: str) -> None:
    def on_pod() -> bool:
        events = items("/api/v1/namespaces/default/events?fieldSelector=involvedObject.kind=Pod")
        return any(it["involvedObject"]["name"].startswith(app) and cause in it["message"] for it in events)

    until(f"the pod's Events say: {cause}", on_pod)
    until("and so does doctor", lambda: cause in " ".join(subprocess.getoutput("kubectl bigfleet doctor").split()))
    api(f"{APPS}/deployments/{app}", "DELETE")
    api(f"{CORE}/machinedeployments/{app}", "DELETE")


def bad_input(lab: Infrastructure) -> None:
    lab.launched.clear()
    offer("sold-out", "sold-out", 5)
    offer("no-template", "simulated", 5)
    offer("denied", "simulated", 5)
    api(f"{INFRASTRUCTURE}/labmachinetemplates/no-template", "DELETE")
    provider = start_provider(*TLS, "--provisioning-timeout=20s")
    for name in ["sold-out", "no-template"]:
        demand(name, name, 1)
    is_told("no-template", "LabMachineTemplate no-template does not exist")
    is_told("sold-out", "the lab has no hosts left")
    rules = api(ROLE)["rules"]
    api(ROLE, "PATCH", {"rules": [rules[0], {**rules[1], "verbs": ["get", "list"]}, *rules[2:]]})
    demand("denied", "denied", 1)
    is_told("denied", "may not create machines.cluster.x-k8s.io")
    api(ROLE, "PATCH", {"rules": rules})
    nothing_is_left()
    assert len(lab.launched) == 1, lab.launched
    kill(provider)


def kills(lab: Infrastructure) -> None:
    """Kills the provider 35 times during launches and 15 times during releases."""
    lab.launched.clear()
    offer("kills", "simulated", 100)
    flags = [*TLS, "--provisioning-timeout=60s"]
    provider = start_provider(*flags)
    demand("steady", "kills", 2)
    demand("changing", "kills", 0)
    until("two pods run", lambda: len(running("steady")) == 2)
    steady = running("steady")

    def clones() -> int:
        return len(items(f"{INFRASTRUCTURE}/labmachines"))

    for point in range(50):
        if point == 35:
            until("35 pods run after 35 kills", lambda: len(running("changing")) == 35)
        before, end = clones(), time.monotonic() + random.uniform(2, 12)
        replicas = point + 1 if point < 35 else max(0, 28 - 7 * (point - 35))
        api(f"{APPS}/deployments/changing", "PATCH", {"spec": {"replicas": replicas}})
        # A launch takes milliseconds, so a random time alone would rarely hit one.
        while clones() == before and time.monotonic() < end:
            time.sleep(0.05)
        time.sleep(random.choice([0, 0, 0.1, 2]) * random.random())
        kill(provider)
        provider = start_provider(*flags)
    until("two Machines remain after 50 kills", lambda: len(machines()) == 2)
    assert running("steady") == steady
    assert len(lab.launched) == 37, f"{len(lab.launched)} launches for 37 pods"
    nothing_is_left()
    kill(provider)


def calls() -> list[Json]:
    """The provider's requests to the API server."""
    lines = Path("prod/api-audit.log").read_text().split("\n")[:-1]
    return [it for it in map(json.loads, lines) if it["user"]["username"].endswith(":cluster-api")]


def burst(lab: Infrastructure) -> None:
    """Prints its times without judging them, because they depend on the machine."""
    offer("burst", "slow", 100)
    provider = start_provider(*TLS)

    def launch(app: str, count: int) -> None:
        before, lab.is_held = len(machines()), True
        earlier = len(calls())
        demand(app, "burst", count)
        until(f"{count} are launched before any has booted", lambda: len(machines()) == before + count)
        lab.is_held = False
        until(f"{count} pods run", lambda: len(running(app)) == count)
        creates = [it for it in calls()[earlier:] if it["verb"] == "create"]
        began = min(unix_time(it["requestReceivedTimestamp"]) for it in creates)
        asked = max(unix_time(it["stageTimestamp"]) for it in creates) - began
        say(f"{count} launches: {len(creates)} requests in {asked:.1f} s, pods run after {time.time() - began:.0f} s")

    launch("one", 1)
    # The guide's installation allows 100 machines.
    nothing_is_left()
    launch("hundred", 100)
    nothing_is_left()
    kill(provider)


def conformance() -> Json:
    """A second installation, beside a Machine of the first. Returns that Machine."""
    api(f"{CORE}/machinedeployments", "DELETE")
    offer("conformance", "simulated", 100)
    first = start_provider(*TLS)
    demand("bystander", "conformance", 1)
    bystander = until("the first installation runs a pod", lambda: running("bystander"))
    # Otherwise the operator could move it to an empty node of the second.
    run("kubectl", "annotate", "pod", *bystander, "karpenter.sh/do-not-disrupt=true")
    second = start_provider("--provider=second", "--addr=127.0.0.1:9001")
    until("the second listens", lambda: run("ss", "-Hltn", "sport = 9001"))
    flags = ["--target=127.0.0.1:9001", "--profile=single-use", "--settle-timeout=5m"]
    assert start("conformance", "bigfleet", "conformance", *flags).wait() == 0, "see conformance.log"
    say("ok    it is certified")
    assert running("bystander") == bystander
    (machine,) = machines()
    nothing_is_left()
    kill(first)
    kill(second)
    return machine


def many_hosts(machine: Json) -> None:
    """Counts the calls of a reconciliation with copies of `machine`. Comes last, because it ends Cluster API."""
    for controller in cluster.CONTROLLERS:
        kill(controller)
    run("kubectl", "delete", "mutatingwebhookconfigurations,validatingwebhookconfigurations", "--all")

    def count(first: int, end: int) -> float:
        for n in range(first, end):
            name, tags = f"bigfleet-op-{n}", {"bigfleet-operation": f"op-{n}", "bigfleet-machine": f"copy-{n}"}
            metadata = {"name": name, "labels": machine["metadata"]["labels"]}
            metadata["annotations"] = machine["metadata"]["annotations"] | tags
            cluster.create(CORE, "Machine", name, metadata=metadata, spec=machine["spec"] | {"providerID": name})
            api(f"{CORE}/machines/{name}/status", "PATCH", {"status": machine["status"]})
        log = Path("provider.log")
        before, provider = log.read_text().count("adopted a host"), start_provider(*TLS)
        until(f"{end} hosts are adopted", lambda: log.read_text().count("adopted a host") == before + end)
        earlier = len(calls())

        def starts() -> list[int]:
            resources = (it.get("objectRef", {}).get("resource") for it in calls()[earlier:])
            return [at for at, resource in enumerate(resources) if resource == "machinedeployments"]

        until("four reconciliations begin", lambda: len(starts()) >= 4)
        kill(provider)
        return (starts()[3] - starts()[1]) / 2

    one, many = count(0, 1), count(1, 500)
    say(f"a reconciliation makes {one:g} requests with one host, and {many:g} with 500")
    assert many <= one + 1, "500 hosts are two pages"


def play() -> None:
    cluster.install()
    lab = Infrastructure()
    lab.start()
    guide(lab)
    replace_pod()
    bad_input(lab)
    kills(lab)
    burst(lab)
    many_hosts(conformance())


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["build", folder]:
            build(Path(folder))
        case ["play"]:
            play()
        case _:
            sys.exit(__doc__)
