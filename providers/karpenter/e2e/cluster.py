"""A control plane of `cargo xtask e2e-nodes`, with the real Karpenter controller and its kwok provider."""

import json
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tools import PROGRAMS, Json, run, say, start, until

TYPE = "node.kubernetes.io/instance-type"
ZONE = "topology.kubernetes.io/zone"
CAPACITY = "karpenter.sh/capacity-type"
POOL = "karpenter.sh/nodepool"
ZONES = ["zone-a", "zone-b"]
# CPUs, GiB, and the price on demand. Spot costs half.
TYPES = {"c1.large": (2, 4, 0.08), "m1.large": (2, 8, 0.1), "r1.large": (2, 16, 0.13)}
RESERVED = "g1.large"


def write_types() -> None:
    """The same types for kwok and for the provider. The type RESERVED exists only in a capacity reservation."""

    def offering(zone: str, capacity: str, price: float) -> Json:
        return {"Price": price, "Available": True, "Requirements": [is_in(ZONE, zone), is_in(CAPACITY, capacity)]}

    types, rows = [], ["name,cpu,memory,price,spot_price,capacity_type"]
    for name, (cpu, gib, price) in TYPES.items():
        prices = [("on-demand", price), ("spot", price / 2)]
        offerings = [offering(zone, *one) for zone in ZONES for one in prices]
        system = {"architecture": "amd64", "operatingSystems": ["linux"]}
        resources = {"cpu": str(cpu), "memory": f"{gib}Gi"}
        types.append({"name": name, "offerings": offerings, "resources": resources, **system})
        rows.append(f"{name},{cpu},{gib}Gi,{price},{price / 2},on-demand")
    reserved = offering(ZONES[0], "reserved", 0.001)
    types.append(types[-1] | {"name": RESERVED, "offerings": [reserved]})
    rows.append(f"{RESERVED},{cpu},{gib}Gi,0,,reserved")
    Path("types.json").write_text(json.dumps(types))
    Path("prices.csv").write_text("\n".join(rows))


def is_in(key: str, *values: str) -> Json:
    return {"key": key, "operator": "In", "values": values}


def name(item: Json) -> str:
    return str(item["metadata"]["name"])


def holds(item: Json, condition: str) -> bool:
    return any((it["type"], it["status"]) == (condition, "True") for it in item.get("status", {}).get("conditions", []))


def during(seconds: int, what: str, look: Callable[[], object]) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert look(), f"not for {seconds} s: {what}"
        time.sleep(2)
    say(f"ok    for {seconds} s, {what}")


class Cluster:
    def __init__(self, cluster_id: str, port: int) -> None:
        self.id, self.port = cluster_id, port
        self.kubeconfig = f"{cluster_id}/admin.kubeconfig"
        self.karpenter: subprocess.Popen[bytes] | None = None

    def kubectl(self, *args: str | Path, stdin: str = "") -> str:
        return run("kubectl", f"--kubeconfig={self.kubeconfig}", *args, stdin=stdin)

    def attempt(self, *args: str, stdin: str = "") -> str:
        """Returns kubectl's error, which is empty after a success."""
        command = ["kubectl", f"--kubeconfig={self.kubeconfig}", *args]
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
        return result.stderr if result.returncode else ""

    def get(self, *args: str) -> Any:
        found = json.loads(self.kubectl("get", "-o=json", *args))
        return found.get("items", found)

    def apply(self, version: str, kind: str, object_name: str, **fields: Any) -> None:
        body = {"apiVersion": version, "kind": kind, "metadata": {"name": object_name}, **fields}
        self.kubectl("apply", "--validate=false", "-f-", stdin=json.dumps(body))

    def patch(self, kind: str, object_name: str, patch: Json) -> None:
        self.kubectl("patch", kind, object_name, "--type=merge", "-p", json.dumps(patch))

    def install_karpenter(self) -> None:
        for folder in ["pkg/apis/crds", "kwok/apis/crds"]:
            self.kubectl("create", "--validate=false", "-f", PROGRAMS / "karpenter" / folder)
        self.kubectl("wait", "--for=condition=Established", "--timeout=5m", "crd", "--all")
        self.apply("karpenter.kwok.sh/v1alpha1", "KWOKNodeClass", "default", spec={"nodeRegistrationDelay": "3s"})
        self.start_karpenter()

    def start_karpenter(self) -> None:
        flags = [f"--metrics-port={self.port}", f"--health-probe-port={self.port + 1}", "--disable-leader-election"]
        # kwok has no label for the id of a reservation, without which that feature panics.
        flags.append("--feature-gates=ReservedCapacity=false")
        command = ["env", f"KUBECONFIG={self.kubeconfig}", str(PROGRAMS / "kwok-karpenter"), *flags]
        self.karpenter = start(f"karpenter-{self.id}", *command, "--instance-types-file-path=types.json")

    def stop_karpenter(self) -> None:
        assert self.karpenter and self.karpenter.poll() is None, "Karpenter has ended by itself"
        self.karpenter.kill()
        self.karpenter.wait()

    def add_node_pool(self, pool: str, *requirements: Json, capacity: str = "on-demand", **template: Any) -> None:
        spec = {
            "nodeClassRef": {"group": "karpenter.kwok.sh", "kind": "KWOKNodeClass", "name": "default"},
            "requirements": [is_in(ZONE, *ZONES), is_in(CAPACITY, capacity), *requirements],
            **template,
        }
        disruption = {"consolidateAfter": "5s", "budgets": [{"nodes": "50%"}]}
        pool_spec = {"template": {"spec": spec}, "limits": {"cpu": "200"}, "disruption": disruption}
        self.apply("karpenter.sh/v1", "NodePool", pool, spec=pool_spec)
        until(f"NodePool {pool} is Ready", lambda: holds(self.get("nodepool", pool), "Ready"))

    def add_node(self, node: str, labels: Json, cpu: str) -> None:
        """A simulated Node that Karpenter has not launched."""
        hardware = {"cpu": cpu, "memory": "500Gi", "pods": "110"}
        labels = {"kubernetes.io/os": "linux", "kubernetes.io/hostname": node, **labels}
        metadata = {"name": node, "labels": labels, "annotations": {"kwok.x-k8s.io/node": "fake"}}
        status = {"allocatable": hardware, "capacity": hardware}
        body = {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status}
        self.kubectl("create", "--validate=false", "-f-", stdin=json.dumps(body))

    def add_volume(self, volume: str) -> None:
        """A volume for a claim without a StorageClass."""
        spec = {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": f"/{volume}"}}
        self.apply("v1", "PersistentVolume", volume, spec=spec)

    def deploy(self, app: str, pool: str, replicas: int, cpu: str = "1100m", **more: Json) -> None:
        """By default each pod needs a node of its own."""
        container = {"name": "app", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}
        selector = {POOL: pool, **more.get("selector", {})}
        pod = {
            "nodeSelector": selector,
            "tolerations": [{"key": pool, "operator": "Exists"}],
            "containers": [container],
            **more.get("spec", {}),
        }
        template = {"metadata": {"labels": {"app": app}, "annotations": more.get("annotations", {})}, "spec": pod}
        spec = {"replicas": replicas, "selector": {"matchLabels": {"app": app}}, "template": template}
        self.apply("apps/v1", "Deployment", app, spec=spec)

    def scale(self, app: str, replicas: int) -> None:
        self.patch("deployment", app, {"spec": {"replicas": replicas}})

    def running(self, app: str = "") -> dict[str, str]:
        """The node of each running pod."""
        pods = self.get("pods", f"-l=app={app}" if app else "-l=app", "--field-selector=status.phase=Running")
        return {name(pod): pod["spec"]["nodeName"] for pod in pods if "deletionTimestamp" not in pod["metadata"]}

    def claims(self, pool: str = "") -> list[Json]:
        return list(self.get("nodeclaims", f"-l={POOL}={pool}" if pool else f"-l={POOL}"))

    def claim_of(self, node: str) -> Json:
        return next(it for it in self.claims() if it.get("status", {}).get("nodeName") == node)

    def nodes(self, pool: str = "") -> list[Json]:
        return list(self.get("nodes", f"-l={POOL}={pool}" if pool else f"-l={POOL}"))

    def await_pods(self, app: str, count: int) -> None:
        until(f"{count} pods of {app} run in {self.id}", lambda: len(self.running(app)) == count)

    def await_claims(self, pool: str, count: int) -> None:
        until(f"{pool} has {count} claims and nodes", lambda: len(self.claims(pool)) == count == len(self.nodes(pool)))

    def await_adoption(self, pool: str = "") -> None:
        def is_adopted(node: Json) -> bool:
            return "bigfleet.lucy.sh/pool" in node["metadata"]["labels"]

        until("its nodes are adopted", lambda: all(map(is_adopted, self.nodes(pool))))

    def is_told(self, app: str, cause: str) -> None:
        def on_pod() -> bool:
            events = self.get("events", "--field-selector=involvedObject.kind=Pod")
            return any(it["involvedObject"]["name"].startswith(app) and cause in it["message"] for it in events)

        until(f"the Events of {app} say: {cause}", on_pod)

    def logged(self, message: str) -> int:
        """How often Karpenter has logged this."""
        return Path(f"karpenter-{self.id}.log").read_text().count(f'"message":"{message}')

    def decisions(self) -> tuple[int, int]:
        """How many claims Karpenter has created by itself, and how often it has disrupted nodes."""
        return self.logged("created nodeclaim"), self.logged("disrupting node")

    def migrate(self, *args: str) -> str:
        return run("bigfleet", "migrate", *args, f"--kubeconfig={self.kubeconfig}")
