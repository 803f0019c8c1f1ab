"""What the scenes share: provider processes, pods, and the check that nothing is left."""

import json
import math
import subprocess
import uuid
from pathlib import Path

import account
from kubelets import Kubelets
from proxy import ENDPOINT, Cloud, Instance
from tools import PROGRAMS, Json, api, items, start, until

EXECUTABLE = "bigfleet-provider-ec2"
NAME = "bigfleet-prod"
APPS = "/apis/apps/v1/namespaces/default/deployments"
TLS = ["--tls-cert=tls.crt", "--tls-key=tls.key", "--tls-ca=ca.crt"]


def environment(name: str) -> dict[str, str]:
    return {
        "AWS_ENDPOINT_URL": ENDPOINT,
        "AWS_ACCESS_KEY_ID": name,
        "AWS_SECRET_ACCESS_KEY": "dummy",
        "AWS_EC2_METADATA_DISABLED": "true",
        # The image has certificates, but the scene's pods have only /usr.
        "SSL_CERT_DIR": "/usr/share/ca-certificates/mozilla",
    }


def command(name: str, classes: list[Json]) -> list[str]:
    Path(f"{name}.json").write_text(json.dumps({"nodeClasses": classes, "interruptionQueue": name}))
    settings = environment(name) | {"AWS_REGION": account.REGION, "KUBECONFIG": "provider.kubeconfig"}
    # The proxy's lag is at most 2 s.
    flags = [f"--provider={name}", f"--config={name}.json", "--metrics-addr=0", "--start-delay=3s"]
    return ["env", *map("=".join, settings.items()), str(PROGRAMS / EXECUTABLE), *flags, "--reconcile-interval=5s"]


class Provider:
    def __init__(self, classes: list[Json], name: str = NAME, flags: list[str] = TLS) -> None:
        self.name, self.command = name, command(name, classes) + flags
        self.process = start(name, *self.command)

    def kill(self) -> None:
        assert self.process.poll() is None, f"the provider has ended by itself; see {self.name}.log"
        self.process.kill()
        self.process.wait()

    def restart(self) -> None:
        self.kill()
        self.process = start(self.name, *self.command)

    def logged(self, text: str) -> int:
        return Path(f"{self.name}.log").read_text().count(text)


def demand(app: str, node_class: str, replicas: int) -> None:
    """Each pod needs a `large` node of its own."""
    container = {"name": "app", "image": "busybox:1.37", "resources": {"requests": {"cpu": "1100m"}}}
    pod = {"nodeSelector": {"bigfleet.lucy.sh/node-class": node_class}, "containers": [container]}
    template = {
        "metadata": {"labels": {"app": app}},
        "spec": pod | {"tolerations": [{"operator": "Exists", "key": "dedicated"}]},
    }
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": app}}, "template": template}
    api(APPS, "POST", {"metadata": {"name": app}, "spec": spec})


def running(app: str) -> dict[str, str]:
    """The instance of each running pod."""
    pods = items(f"/api/v1/namespaces/default/pods?labelSelector=app={app}&fieldSelector=status.phase=Running")
    return {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in pods}


def is_told(app: str, cause: str) -> None:
    def on_pod() -> bool:
        events = items("/api/v1/namespaces/default/events?fieldSelector=involvedObject.kind=Pod")
        return any(it["involvedObject"]["name"].startswith(app) and cause in it["message"] for it in events)

    until(f"the pod's Events say: {cause}", on_pod)
    until("and so does doctor", lambda: cause in " ".join(subprocess.getoutput("kubectl bigfleet doctor").split()))
    api(f"{APPS}/{app}", "DELETE")


class Stage:
    def __init__(self) -> None:
        start("kubectl-proxy", "kubectl", "proxy")
        until("the API server answers", lambda: api("/version"))
        self.cloud = Cloud()
        self.cloud.account.add_template("eks-nodes")
        Kubelets(self.cloud).start()
        # Instances that belong to no provider of the story.
        self.strangers: set[str] = set()

    def node_class(self, name: str, *types: str, **more: object) -> Json:
        usual = {"cluster": "prod", "launchTemplate": "eks-nodes", "subnets": self.cloud.account.subnets}
        return {"name": name, "instanceTypes": types, "maxMachines": 200, **usual, **more}

    def host_of(self, app: str) -> Instance:
        (node,) = until(f"the pod of {app} runs", lambda: running(app)).values()
        return self.cloud.instances[node]

    def launches(self) -> int:
        """The number of RunInstances requests so far."""
        return sum(action == "ec2:RunInstances" for _, action in self.cloud.calls)

    def copy_of_first_host(self, tags: dict[str, str | None], joins: bool) -> Instance:
        """Launches it behind the providers' backs, as another operation. None removes a tag."""
        token = str(uuid.uuid4())
        request = next(iter(self.cloud.instances.values())).request | {"ClientToken": token}
        for key, value in (tags | {"bigfleet-operation": token}).items():
            (field,) = [it.removesuffix("Key") for it in request if it.endswith(".Key") and request[it] == key]
            request |= {f"{field}Key": f"no-{key}"} if value is None else {f"{field}Value": value}
        usual, self.cloud.boot_seconds = self.cloud.boot_seconds, 0 if joins else math.inf
        _, response = self.cloud.launch(request)
        self.cloud.boot_seconds = usual
        return self.cloud.instances[account.text(account.parse(response), "instanceId")]

    def nothing_is_left(self) -> None:
        api(APPS, "DELETE")
        until("no instance is left", lambda: {it.id for it in self.cloud.live()} == self.strangers)
        until("and no Node", lambda: not items("/api/v1/nodes?fieldSelector=metadata.name!=static"))
        assert account.running_instances() == self.strangers
        for caller, instance in self.cloud.terminations:
            assert self.cloud.instances[instance].tags.get("bigfleet-provider") == caller
