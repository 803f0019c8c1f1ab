"""Does for each instance what nodeadm, the kubelet and the cloud controller would. kwok then runs its pods."""

import base64
import email
import json
import os
import re
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import account
from proxy import Cloud, Instance
from tools import Json, api


def parts(instance: Instance) -> list[tuple[str, str]]:
    """The type and text of each MIME part of the user data."""
    document = email.message_from_bytes(base64.b64decode(instance.request["UserData"]))
    return [(it.get_content_type(), str(it.get_payload())) for it in document.walk() if not it.is_multipart()]


def node(instance: Instance) -> Json:
    config = "".join(text for kind, text in parts(instance) if kind == "application/node.eks.aws")
    # Starting a YAML parser for each host would slow a burst down. The story parses one NodeConfig properly.
    flags = [json.loads(it).removeprefix("--node-labels=") for it in re.findall(r'"--node-labels=.*"', config)]
    labels = dict(label.split("=") for flag in flags for label in flag.split(","))
    found = re.findall(r'key: "(.*)", value: "(.*)", effect: "(.*)"', config)
    # The conformance suite sends no NodeConfig. Its Nodes must not attract pods.
    taints = found if config else [("conformance", "", "NoSchedule")]
    instance_type = instance.request["InstanceType"]
    vcpus, mib = account.size(instance_type)
    labels |= {"kubernetes.io/hostname": instance.id, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    labels |= {"node.kubernetes.io/instance-type": instance_type, "topology.kubernetes.io/zone": instance.zone}
    capacity = {"cpu": str(vcpus), "memory": f"{mib}Mi", "pods": "29", "ephemeral-storage": "20Gi"}
    return {
        "metadata": {"name": instance.id, "labels": labels, "annotations": {"kwok.x-k8s.io/node": "fake"}},
        "spec": {
            "providerID": f"aws:///{instance.zone}/{instance.id}",
            "taints": [{"key": key, "value": value, "effect": effect} for key, value, effect in taints],
        },
        "status": {"capacity": capacity, "allocatable": capacity | {"cpu": f"{vcpus * 1000 - 70}m"}},
    }


class Kubelets(threading.Thread):
    def __init__(self, cloud: Cloud) -> None:
        super().__init__(daemon=True)
        self.cloud = cloud
        self.joined: set[str] = set()

    def run(self) -> None:
        try:
            # Real kubelets do not wait for each other either.
            pool = ThreadPoolExecutor(16)
            while True:
                list(pool.map(self.reconcile, filter(self.is_due, list(self.cloud.instances.values()))))
                time.sleep(0.2)
        finally:
            traceback.print_exc()
            os._exit(1)

    def is_due(self, instance: Instance) -> bool:
        return instance.state() == ("terminated" if instance.id in self.joined else "running")

    def reconcile(self, instance: Instance) -> None:
        if instance.id in self.joined:
            api(f"/api/v1/nodes?fieldSelector=metadata.name={instance.id}", "DELETE")
            self.joined.remove(instance.id)
        else:
            api("/api/v1/nodes", "POST", node(instance))
            self.joined.add(instance.id)
