"""What happens between the takeover and the hand-back. Each chapter leaves the cluster as it found it."""

import base64
import json
import random
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

from tools import PROGRAMS, Json, run, say, start, until

from cluster import TYPE, Cluster, during, holds, is_in, name

EXECUTABLE = "bigfleet-provider-karpenter"
SYSTEM = "-n=bigfleet-system"
ROLE = "bigfleet-karpenter.bigfleet-system"
CLAIM_ANNOTATION = "bigfleet.lucy.sh/max-spot-interruptions"
PROTECTED = {"karpenter.sh/do-not-disrupt": "true"}


def start_provider(kubeconfig: str, *flags: str) -> subprocess.Popen[bytes]:
    usual = ["--provider=karpenter", "--metrics-addr=0", "--reconcile-interval=30s", "--prices=prices.csv"]
    return start("provider", "env", f"KUBECONFIG={kubeconfig}", PROGRAMS / EXECUTABLE, *usual, *flags)


def kill(process: subprocess.Popen[bytes]) -> None:
    assert process.poll() is None, f"{process.args!r} has ended by itself"
    process.kill()
    process.wait()


def doctor_says(cause: str) -> None:
    until(f"doctor says: {cause}", lambda: cause in " ".join(subprocess.getoutput("kubectl bigfleet doctor").split()))


def marks(node: Json) -> list[str]:
    """What BigFleet has put on a Node, apart from what Karpenter copies from its claim."""
    keys = [*node["metadata"]["labels"], *node["metadata"]["annotations"].keys() - {CLAIM_ANNOTATION}]
    keys += [taint["key"] for taint in node["spec"].get("taints", [])]
    return [key for key in keys if key.startswith("bigfleet.lucy.sh/")] + ["cordon"] * node["spec"].get(
        "unschedulable", 0
    )


def add_pool(prod: Cluster, pool: str, *requirements: Json, capacity: str = "on-demand", expiry: str = "720h") -> None:
    prod.add_node_pool(pool, *requirements, capacity=capacity, expireAfter=expiry)
    prod.migrate("take-over", pool, "--yes")


def remove_pool(prod: Cluster, pool: str, *apps: str) -> None:
    prod.kubectl("delete", "deployment", *apps)
    prod.await_claims(pool, 0)
    prod.migrate("give-back", pool, "--yes")
    prod.kubectl("delete", "nodepool", pool)


def scale(prod: Cluster) -> None:
    before = len(prod.claims("data"))
    prod.deploy("more", "data", 3, selector={"team": "b"})
    prod.await_pods("more", 3)
    new = [prod.claim_of(node) for node in prod.running("more").values()]
    assert len(prod.claims("data")) == before + 3
    assert {(it["metadata"]["labels"][TYPE], it["metadata"]["labels"]["team"]) for it in new} == {("c1.large", "b")}
    assert not any(holds(it, "Drifted") for it in new)
    prod.kubectl("delete", "deployment", "more")
    prod.await_claims("data", before)


def stock_out(prod: Cluster) -> None:
    """kwok reports a missing node class as insufficient capacity, so a policy gives one to the claims of a type."""
    version = "admissionregistration.k8s.io/v1"
    rule = {"apiGroups": ["karpenter.sh"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["nodeclaims"]}
    patch = '[JSONPatch{op: "replace", path: "/spec/nodeClassRef/name", value: "sold-out"}]'
    policy = {
        "matchConstraints": {"resourceRules": [rule]},
        "matchConditions": [{"name": "type", "expression": "object.spec.requirements[0].values == ['c1.large']"}],
        "reinvocationPolicy": "Never",
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": patch}}],
    }
    prod.apply(version, "MutatingAdmissionPolicy", "sold-out", spec=policy)
    prod.apply(version, "MutatingAdmissionPolicyBinding", "sold-out", spec={"policyName": "sold-out"})
    add_pool(prod, "scarce")
    prod.deploy("any", "scarce", 1)
    prod.await_pods("any", 1)
    assert [it["metadata"]["labels"][TYPE] for it in prod.claims("scarce")] == ["m1.large"]
    prod.deploy("only", "scarce", 1, selector={TYPE: "c1.large"})
    prod.is_told("only", "insufficient capacity")
    prod.kubectl("delete", "mutatingadmissionpolicybinding,mutatingadmissionpolicy", "sold-out")
    remove_pool(prod, "scarce", "any", "only")


def replaced(prod: Cluster, app: str, before: dict[str, str]) -> bool:
    after = prod.running(app)
    return len(after) == len(before) and not set(after.values()) & set(before.values())


def drift(prod: Cluster) -> None:
    add_pool(prod, "old")
    prod.deploy("drifting", "old", 2)
    prod.await_pods("drifting", 2)
    before = prod.running("drifting")
    # Only the NodePool changes, so only Karpenter's verdict can start the replacement.
    prod.patch("nodepool", "old", {"spec": {"template": {"metadata": {"annotations": {"image": "2"}}}}})
    until("the drifted nodes are replaced", lambda: replaced(prod, "drifting", before))
    prod.await_claims("old", 2)
    assert all(it["metadata"]["annotations"]["image"] == "2" for it in prod.nodes("old"))
    remove_pool(prod, "old", "drifting")


def expiry(prod: Cluster) -> None:
    add_pool(prod, "brief", expiry="4m")
    prod.deploy("expiring", "brief", 1)
    prod.await_pods("expiring", 1)
    before, (claim,) = prod.running("expiring"), prod.claims("brief")
    until("the node is replaced", lambda: replaced(prod, "expiring", before))
    age = (datetime.now(UTC) - datetime.fromisoformat(claim["metadata"]["creationTimestamp"])).total_seconds()
    assert 120 <= age < 240, f"it was {age} s old, and Karpenter ends it at 240 s"
    remove_pool(prod, "brief", "expiring")


def delete_when_ready(prod: Cluster, claim: Json) -> None:
    """A simulated node takes pods before it is Ready, and Karpenter would remove it without a drain."""
    prod.kubectl("wait", "nodeclaim", name(claim), "--for=condition=Ready", "--timeout=5m")
    prod.kubectl("delete", "nodeclaim", name(claim), "--wait=false")


def interruption(prod: Cluster) -> None:
    """Karpenter for AWS answers an interruption by deleting the claim. A budget holds the pod until it has room."""
    add_pool(prod, "cheap", capacity="spot")
    prod.deploy("spotted", "cheap", 1)
    prod.await_pods("spotted", 1)
    prod.kubectl("create", "pdb", "spotted", "--selector=app=spotted", "--min-available=1")
    before, (claim,) = prod.running("spotted"), prod.claims("cheap")
    delete_when_ready(prod, claim)
    until("a node is bought while the pod still runs", lambda: len(prod.nodes("cheap")) == 2)
    assert prod.running("spotted") == before
    prod.kubectl("delete", "pdb", "spotted")
    until("Karpenter moves the pod", lambda: replaced(prod, "spotted", before))
    prod.await_claims("cheap", 1)
    remove_pool(prod, "cheap", "spotted")


def deleted_claim(prod: Cluster) -> None:
    add_pool(prod, "doomed")
    prod.deploy("protected", "doomed", 1, annotations=PROTECTED)
    prod.await_pods("protected", 1)
    before, (claim,) = prod.running("protected"), prod.claims("doomed")
    delete_when_ready(prod, claim)
    look = lambda: prod.running("protected") == before and len(prod.claims("doomed")) == 1
    during(40, "a protected pod stays on a deleted claim, and nothing is bought", look)
    prod.kubectl("delete", "pod", *before)
    until("its successor gets a node", lambda: replaced(prod, "protected", before))
    prod.await_claims("doomed", 1)
    remove_pool(prod, "doomed", "protected")


def revert(prod: Cluster) -> None:
    """A GitOps tool applies the manifests, and reverts them while a node is being emptied."""
    prod.add_node_pool("git")
    original = prod.get("nodepool", "git")["spec"]
    manifest = prod.migrate("take-over", "git", "--manifests")
    prod.kubectl("apply", "--validate=false", "-f-", stdin=manifest)
    until("the pool is held", lambda: any(name(it) == "git" and holds(it, "Held") for it in prod.get("capacitypools")))

    def generations() -> list[int]:
        return [prod.get(kind, "git")["metadata"]["generation"] for kind in ["nodepool", "capacitypool"]]

    first, apply = generations(), ["apply", "--validate=false", "-f-"]
    during(
        10,
        "applying it again changes nothing",
        lambda: "unchanged" in prod.kubectl(*apply, stdin=manifest) and generations() == first,
    )
    # A pod with a finalizer does not end, so the scale-down stays in progress.
    prod.deploy("filler", "git", 2)
    prod.await_pods("filler", 2)
    prod.deploy("small", "git", 2, cpu="500m")
    prod.await_pods("small", 2)
    for pod in prod.running("small"):
        prod.patch("pod", pod, {"metadata": {"finalizers": ["example.com/hold"]}})
    prod.kubectl("scale", "deployment", "filler", "--replicas=0")
    until("a node is cordoned", lambda: any("cordon" in marks(node) for node in prod.nodes("git")))
    claims = {name(it) for it in prod.claims("git")}
    # Karpenter would otherwise remove the node, and hide whether BigFleet does.
    original["disruption"]["consolidateAfter"] = "1h"
    prod.apply("karpenter.sh/v1", "NodePool", "git", spec=original)
    until("the CapacityPool is gone", lambda: "git" not in map(name, prod.get("capacitypools")))
    until("BigFleet's marks are gone", lambda: not any(marks(node) for node in prod.nodes("git")))
    for pod in prod.get("pods", "-l=app=small"):
        prod.patch("pod", name(pod), {"metadata": {"finalizers": None}})
    prod.await_pods("small", 2)
    pods = prod.running("small")
    look = lambda: {name(it) for it in prod.claims("git")} == claims and prod.running("small") == pods
    during(30, "both nodes and their pods stay", look)
    prod.kubectl("delete", "deployment", "small", "filler")
    prod.kubectl("delete", "nodepool", "git")
    prod.await_claims("git", 0)


def karpenter_down(prod: Cluster) -> None:
    before, pods = len(prod.claims("web")), prod.running()
    prod.stop_karpenter()
    prod.deploy("waiting", "web", 2)
    until("two claims are made", lambda: len(prod.claims("web")) == before + 2)
    look = lambda: len(prod.claims("web")) == before + 2 and prod.running() == pods
    during(300, "Karpenter is down, and nothing more is bought or evicted", look)
    doctor_says("Karpenter has not seen the NodeClaim")
    prod.start_karpenter()
    prod.await_pods("waiting", 2)
    assert len(prod.claims("web")) == before + 2
    prod.kubectl("delete", "deployment", "waiting")
    prod.await_claims("web", before)


def refusal(prod: Cluster, *args: str) -> str:
    result = subprocess.run(["bigfleet", "migrate", "take-over", *args], capture_output=True, text=True, check=False)
    assert result.returncode != 0 and not any(name(it) == args[0] for it in prod.get("capacitypools")), result.stderr
    return result.stderr


def bad_input(prod: Cluster) -> None:
    prod.add_node_pool("unpriced", is_in(TYPE, "z9.huge"))
    prod.add_node_pool("unasked")
    assert "add --yes" in refusal(prod, "unasked")
    prod.kubectl("delete", "nodepool", "unasked")
    for mode in ["--yes", "--dry-run", "--manifests"]:
        assert "no instance type with a price" in refusal(prod, "unpriced", mode)
    assert [it["nodes"] for it in prod.get("nodepool", "unpriced")["spec"]["disruption"]["budgets"]] == ["50%"]
    prod.kubectl("annotate", "nodepool", "unpriced", "bigfleet.lucy.sh/cluster-id=*")
    doctor_says("NodePool unpriced has no disruption budget of zero")
    prod.kubectl("delete", "nodepool", "unpriced")

    rules, before, pods = prod.get("clusterrole", ROLE)["rules"], len(prod.claims()), prod.running()
    denied = [{**rule, "verbs": [verb for verb in rule["verbs"] if verb != "delete"]} for rule in rules]
    prod.patch("clusterrole", ROLE, {"rules": denied})
    doctor_says("may not delete nodeclaims")
    prod.deploy("denied", "web", 1)
    prod.await_pods("denied", 1)
    assert len(prod.claims()) == before + 1 and pods.items() <= prod.running().items()
    prod.patch("clusterrole", ROLE, {"rules": rules})
    prod.kubectl("delete", "deployment", "denied")
    prod.await_claims("", before)


def replace_pod(prod: Cluster) -> list[str]:
    """Stops the provider's pod. Returns the arguments of a process with its certificate and account."""
    for key, value in prod.get("secret", "bigfleet-karpenter-tls", SYSTEM)["data"].items():
        Path(key).write_bytes(base64.b64decode(value))
    config = json.loads(Path(prod.kubeconfig).read_text())
    config["users"][0]["user"]["token"] = prod.kubectl("create", "token", "bigfleet-karpenter", SYSTEM).strip()
    Path("provider.kubeconfig").write_text(json.dumps(config))
    prod.kubectl("scale", "deployment/bigfleet-karpenter", SYSTEM, "--replicas=0")
    until("the provider's pod has ended", lambda: not run("ss", "-Hltn", "sport = 9000"))
    return ["provider.kubeconfig", "--cluster-id=prod", "--tls-cert=tls.crt", "--tls-key=tls.key", "--tls-ca=ca.crt"]


def kills(prod: Cluster) -> None:
    """Kills the provider 35 times during launches and 15 times during releases."""
    add_pool(prod, "kills")
    # Every launch is then the provider's.
    prod.kubectl("label", "nodepool", "kills", "bigfleet.lucy.sh/fallback=never")
    args, pods, launched = replace_pod(prod), prod.running(), prod.logged("launched nodeclaim")
    provider = start_provider(*args)
    prod.deploy("changing", "kills", 0)

    def staying() -> int:
        return sum("deletionTimestamp" not in it["metadata"] for it in prod.claims("kills"))

    for point in range(50):
        if point == 35:
            prod.await_pods("changing", 35)
        before, end = staying(), time.monotonic() + random.uniform(2, 10)
        prod.scale("changing", point + 1 if point < 35 else max(0, 28 - 7 * (point - 35)))
        # A launch takes milliseconds, so a random time alone would rarely hit one.
        while staying() == before and time.monotonic() < end:
            time.sleep(0.1)
        time.sleep(random.choice([0, 0, 0.1, 2]) * random.random())
        kill(provider)
        provider = start_provider(*args)
    prod.await_claims("kills", 0)
    launched = prod.logged("launched nodeclaim") - launched
    assert (launched, prod.running()) == (35, pods), f"{launched} launches for 35 pods"
    say("ok    50 kills have lost no host, and doubled none")
    kill(provider)
    prod.kubectl("scale", "deployment/bigfleet-karpenter", SYSTEM, "--replicas=1")
    remove_pool(prod, "kills", "changing")
