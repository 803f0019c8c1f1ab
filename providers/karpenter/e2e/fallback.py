"""The chapters in which Karpenter buys because BigFleet cannot. Each leaves the cluster as it found it."""

import json
import random
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

from faults import SYSTEM, add_pool, doctor_says, remove_pool
from tools import say, until

from cluster import POOL, Cluster, during, holds, is_in

SHARD, OPERATOR = "statefulset/bigfleet-shard", "deployment/bigfleet-operator"
PARTS = [SHARD, "deployment/bigfleet-karpenter", OPERATOR]
# The promise of 90 s, and the boot of a simulated host.
RUNS_WITHIN = 90 + 10


def resize(prod: Cluster, part: str, replicas: int) -> None:
    prod.kubectl("scale", part, SYSTEM, f"--replicas={replicas}")


def pause_file() -> Path:
    """In the data directory of the shard that started last."""
    return max(Path("volumes").rglob("epoch"), key=lambda it: it.stat().st_mtime).with_name("PAUSE")


def is_held(prod: Cluster, pool: str) -> bool:
    """Asks the API server, as Karpenter would."""
    reference = prod.get("nodepool", pool)["spec"]["template"]["spec"]["nodeClassRef"]
    metadata = {"name": "probe", "labels": {POOL: pool}}
    spec = {"nodeClassRef": reference, "requirements": []}
    claim = {"apiVersion": "karpenter.sh/v1", "kind": "NodeClaim", "metadata": metadata, "spec": spec}
    return "BigFleet" in prod.attempt("create", "--dry-run=server", "--validate=false", "-f-", stdin=json.dumps(claim))


def karpenter_serves(prod: Cluster, pool: str, why: str, fault: Callable[[], object]) -> None:
    """Adds a pod to the Deployment with the pool's name at the moment of a fault."""
    count, created, began = len(prod.running(pool)) + 1, prod.decisions()[0], time.monotonic()
    fault()
    prod.scale(pool, count)
    prod.await_pods(pool, count)
    seconds = time.monotonic() - began
    assert seconds <= RUNS_WITHIN and prod.decisions()[0] == created + 1, f"{why}: {seconds:.0f} s"
    say(f"ok    {why}: Karpenter has served a pod after {seconds:.0f} s")


def bigfleet_returns(prod: Cluster, pool: str, remedy: Callable[[], object]) -> None:
    pods = prod.running()
    remedy()
    until(f"{pool} is held again", lambda: is_held(prod, pool))
    prod.await_adoption(pool)
    look = lambda: prod.running() == pods and len(prod.claims(pool)) == len(prod.running(pool))
    during(20, "no pod is evicted, and no host is left over", look)


def outages(prod: Cluster) -> None:
    add_pool(prod, "net")
    prod.deploy("net", "net", 1)
    prod.await_pods("net", 1)

    def stop(part: str) -> None:
        resize(prod, part, 0)
        # Otherwise it would serve the pod before it ends.
        time.sleep(5)

    def play(part: str) -> None:
        karpenter_serves(prod, "net", f"without {part}", lambda: stop(part))
        doctor_says("Karpenter buys, because")
        bigfleet_returns(prod, "net", lambda: resize(prod, part, 1))

    for part in PARTS:
        play(part)
    karpenter_serves(prod, "net", "paused", pause_file().touch)
    bigfleet_returns(prod, "net", pause_file().unlink)
    remove_pool(prod, "net", "net")


def broken_gate(prod: Cluster) -> None:
    add_pool(prod, "open")
    add_pool(prod, "strict")
    prod.kubectl("label", "nodepool", "strict", "bigfleet.lucy.sh/fallback=never")
    binding = prod.get("validatingadmissionpolicybinding", "bigfleet-gate")
    prod.kubectl("delete", "validatingadmissionpolicybinding", "bigfleet-gate")
    until("a pool without the policy is open", lambda: not is_held(prod, "open"))
    doctor_says("admission policy")
    assert not holds(prod.get("capacitypool", "open"), "Held")
    del binding["metadata"]["resourceVersion"]
    bigfleet_returns(prod, "open", lambda: prod.kubectl("create", "-f-", stdin=json.dumps(binding)))

    resize(prod, OPERATOR, 0)
    time.sleep(5)
    ahead = (datetime.now(UTC) + timedelta(hours=1)).strftime("%FT%T.%fZ")
    prod.kubectl(
        "patch", "lease", "bigfleet-gate", SYSTEM, "--type=merge", "-p", json.dumps({"spec": {"renewTime": ahead}})
    )
    until("a Lease from the future holds nothing", lambda: not is_held(prod, "open"))
    prod.kubectl("delete", "lease", "bigfleet-gate", SYSTEM)
    during(
        6,
        "without the Lease, only the pool without a fallback is held",
        lambda: is_held(prod, "strict") and not is_held(prod, "open"),
    )
    doctor_says("nothing buys, because")
    bigfleet_returns(prod, "open", lambda: resize(prod, OPERATOR, 1))
    prod.migrate("give-back", "open", "strict", "--yes")
    assert not is_held(prod, "strict")
    prod.kubectl("delete", "nodepool", "open", "strict")


def changes_of_hands(prod: Cluster) -> None:
    """A pod arrives shortly before or after each of 50 changes of hands."""
    add_pool(prod, "hands")
    prod.deploy("hands", "hands", 0)
    launched, seen = prod.logged("launched nodeclaim"), dict[str, str]()
    for change in range(50):
        is_pause = change % 2 == 0
        (pause_file().touch if is_pause else pause_file().unlink)()
        time.sleep(random.uniform(0, 25 if is_pause else 2))
        prod.scale("hands", change + 1)
        until(f"change of hands {change + 1}", lambda: is_held(prod, "hands") != is_pause)  # noqa: B023
        time.sleep(random.uniform(0, 10 if is_pause else 3))
        seen |= prod.running("hands")
    prod.await_pods("hands", 50)
    prod.await_claims("hands", 50)
    surplus = prod.logged("launched nodeclaim") - launched - 50
    assert seen.items() <= prod.running("hands").items(), "a pod was evicted"
    assert surplus <= 50, f"{surplus} surplus hosts"
    say(f"ok    50 changes of hands have bought {surplus} surplus hosts, and evicted nothing")
    # The cap on reclaims would let BigFleet take ten minutes for these nodes.
    prod.migrate("give-back", "hands", "--yes")
    prod.kubectl("delete", "nodepool/hands", "deployment/hands")
    prod.await_claims("hands", 0)


def park(prod: Cluster, pool: str) -> None:
    """Leaves a NodePool and its CapacityPool as `take-over` of 0.4.0 does."""
    spec = prod.get("nodepool", pool)["spec"]
    saved = {"cpu": spec["limits"]["cpu"], "budgets": spec["disruption"]["budgets"]}
    template = {"spec": {"requirements": [is_in("bigfleet.lucy.sh/node-class", f"prod.{pool}")]}}
    own = {"template": template, "limits": spec["limits"], "disruption": spec["disruption"]}
    prod.apply("bigfleet.lucy.sh/v1alpha1", "CapacityPool", pool, spec=own)
    annotations = {"bigfleet.lucy.sh/cluster-id": "prod", "bigfleet.lucy.sh/parked-from": json.dumps(saved)}
    parked = {"limits": {"cpu": "0"}, "disruption": {"budgets": [{"nodes": "0"}]}}
    prod.patch("nodepool", pool, {"metadata": {"annotations": annotations}, "spec": parked})


def parked_pools(prod: Cluster) -> None:
    """One parked pool is moved to the gate before it is given back, and the other is not."""
    pools = ["moved", "parked"]
    for pool in pools:
        prod.add_node_pool(pool)
        prod.deploy(pool, pool, 1)
        prod.await_pods(pool, 1)
        prod.await_claims(pool, 1)
    spec = prod.get("nodepool", "moved")["spec"]
    for pool in pools:
        park(prod, pool)
        prod.scale(pool, 2)
        prod.await_pods(pool, 2)
    pods = prod.running()
    doctor_says("run `bigfleet migrate take-over moved`")
    prod.migrate("take-over", "moved", "--yes")
    assert is_held(prod, "moved") and prod.get("nodepool", "moved")["spec"]["limits"] == spec["limits"]
    prod.migrate("give-back", *pools, "--yes")
    assert all(prod.get("nodepool", pool)["spec"] == spec for pool in pools)
    during(10, "no node is replaced", lambda: prod.running() == pods)
    prod.kubectl("delete", "nodepool", *pools)
    prod.kubectl("delete", "deployment", *pools)
    for pool in pools:
        prod.await_claims(pool, 0)
