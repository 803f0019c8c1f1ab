"""A Cluster API infrastructure provider. A LabMachine's `spec.host` is `real`, `simulated`, `slow` or `sold-out`."""

import base64
import os
import threading
import time
import traceback
from datetime import datetime
from pathlib import Path

from cluster import INFRASTRUCTURE, SECRETS, Json, api, from_yaml, items, run

# How long a `slow` simulated host takes to boot, as in a cloud.
BOOT_SECONDS = 60


def on_host(number: int, *command: str, stdin: str = "") -> str:
    return run(os.environ["HOST_SCRIPT"], Path.cwd(), str(number), *command, stdin=stdin)


def unix_time(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()


def boot(number: int, provider_id: str, cloud_config: str) -> None:
    """Starts a real host, and does what cloud-init would."""
    for folder in ["logs", "hosts"]:
        Path(f"{folder}/{number}").mkdir(parents=True)
    Path(f"hosts/{number}/memory_kb").write_text(str(4 << 20))
    on_host(number, "on")
    # kubectl parses only Kubernetes objects.
    config = from_yaml(f"apiVersion: v1\nkind: CloudConfig\n{cloud_config}")
    kubelet = {"path": "/etc/default/kubelet", "content": f"KUBELET_EXTRA_ARGS=--provider-id={provider_id}\n"}
    for file in [kubelet, *config["write_files"]]:
        on_host(number, "run", "sh", "-c", 'mkdir -p "${0%/*}" && cat >"$0"', file["path"], stdin=file["content"])
    on_host(number, "run", "sh", "-ec", "\n".join(["exec >/var/log/cloud-init.log 2>&1", *config["runcmd"]]))


class Infrastructure(threading.Thread):
    def __init__(self) -> None:
        super().__init__(daemon=True)
        # The names of all LabMachines that have had a Machine.
        self.launched: set[str] = set()
        # The number of each real host.
        self.real: dict[str, int] = {}
        # While set, no host boots.
        self.is_held = False

    def run(self) -> None:
        try:
            while True:
                for machine in items(f"{INFRASTRUCTURE}/labmachines"):
                    try:
                        self.reconcile(machine)
                    except OSError as error:
                        # The bootstrap data is not ready, or the LabMachine has just been deleted.
                        if '"NotFound"' not in str(error):
                            raise
                time.sleep(0.3)
        finally:
            traceback.print_exc()
            os._exit(1)

    def reconcile(self, machine: Json) -> None:
        metadata, kind = machine["metadata"], machine["spec"]["host"]
        name = metadata["name"]
        path, provider_id = f"{INFRASTRUCTURE}/labmachines/{name}", f"lab:///{name}"
        if "deletionTimestamp" in metadata:
            if name in self.real:
                on_host(self.real[name], "delete")
            api(path, "PATCH", {"metadata": {"finalizers": None}})
            return
        if "ownerReferences" not in metadata or "status" in machine or self.is_held:
            return
        if kind == "slow" and time.time() < unix_time(metadata["creationTimestamp"]) + BOOT_SECONDS:
            return
        self.launched.add(name)
        cloud_config = base64.b64decode(api(f"{SECRETS}/{name}")["data"]["value"]).decode()
        if kind == "sold-out":
            condition = {
                "type": "Ready",
                "status": "False",
                "reason": "SoldOut",
                "message": "the lab has no hosts left",
            }
            condition["lastTransitionTime"] = metadata["creationTimestamp"]
            api(path, "PATCH", {"status": {"conditions": [condition]}})
            return
        status = {"initialization": {"provisioned": True}}
        finalizers = {"finalizers": ["lab.example/host"]}
        api(path, "PATCH", {"metadata": finalizers, "spec": {"providerID": provider_id}, "status": status})
        if kind == "real":
            self.real[name] = len(self.real) + 1
            boot(self.real[name], provider_id, cloud_config)
            return
        size = {"cpu": "2", "memory": "4Gi", "pods": "110"}
        labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
        taint = {"key": "node.cluster.x-k8s.io/uninitialized", "effect": "NoSchedule"}
        node = {
            "metadata": {"name": name, "labels": labels, "annotations": {"kwok.x-k8s.io/node": "fake"}},
            "spec": {"providerID": provider_id, "taints": [taint]},
            "status": {"capacity": size, "allocatable": size, "conditions": [{"type": "Ready", "status": "True"}]},
        }
        api("/api/v1/nodes", "POST", node)
