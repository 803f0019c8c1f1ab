"""Turns the control plane of `cargo xtask e2e-nodes` into a cluster that Cluster API manages."""

import base64
import json
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from http import HTTPStatus
from pathlib import Path
from typing import Any

Json = dict[str, Any]

# The scene has its own network namespace, so fixed ports are free.
PROXY = "http://127.0.0.1:8001"
CORE = "/apis/cluster.x-k8s.io/v1beta2/namespaces/default"
BOOTSTRAP = "/apis/bootstrap.cluster.x-k8s.io/v1beta2/namespaces/default"
INFRASTRUCTURE = "/apis/infrastructure.cluster.x-k8s.io/v1beta2/namespaces/default"
SECRETS = "/api/v1/namespaces/default/secrets"
PROGRAMS = Path("../programs")
BEGAN = time.monotonic()
CONTROLLERS: list[subprocess.Popen[bytes]] = []


def run(*command: str | Path, stdin: str = "") -> str:
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


def start(name: str, *command: str | Path) -> subprocess.Popen[bytes]:
    """The process ends with the scene's PID namespace."""
    with open(f"{name}.log", "ab") as log:
        return subprocess.Popen(command, stdout=log, stderr=log)


def api(path: str, method: str = "GET", body: Json | None = None) -> Any:
    headers = {"content-type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
    request = urllib.request.Request(PROXY + path, json.dumps(body).encode() if body else None, headers, method=method)
    try:
        with urllib.request.urlopen(request, timeout=120) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        # The API server answers so while it fills the cache of a new resource, and client-go retries.
        if error.code == HTTPStatus.TOO_MANY_REQUESTS:
            time.sleep(int(error.headers.get("retry-after", 1)))
            return api(path, method, body)
        raise OSError(f"{method} {path}: {error.read().decode()}") from None


def items(path: str) -> list[Json]:
    return list(api(path)["items"])


def create(path: str, kind: str, name: str, **fields: Any) -> Any:
    version = "/".join(path.split("/")[2:4])
    body = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}
    return api(f"{path}/{kind.lower()}s", "POST", body)


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGAN:4.0f} s  {text}", flush=True)


def until[T](what: str, look: Callable[[], T]) -> T:
    """Counts attempts instead of seconds, which gives a busy machine more time."""
    error = None
    for _ in range(600):
        try:
            if found := look():
                say(f"ok    {what}")
                return found
        except OSError as raised:
            error = raised
        time.sleep(1)
    raise AssertionError(f"never: {what}") from error


def from_yaml(text: str) -> Any:
    return json.loads(run("kubectl", "patch", "--local", "--type=merge", "--patch={}", "-o=json", "-f-", stdin=text))


def encoded(file: str) -> str:
    return base64.b64encode(Path(file).read_bytes()).decode()


def start_controller(package: str, port: int) -> None:
    name, config = Path(package).name, PROGRAMS / "cluster-api" / package / "config"
    run("kubectl", "create", "--validate=false", "-f", config / "crd/bases")
    for document in (config / "webhook/manifests.yaml").read_text().split("---\n")[1:]:
        hooks = from_yaml(document)
        for hook in hooks["webhooks"]:
            url = f"https://localhost:{port}{hook['clientConfig']['service']['path']}"
            hook["clientConfig"] = {"url": url, "caBundle": encoded("prod/ca.crt")}
        create("/apis/admissionregistration.k8s.io/v1", hooks["kind"], name, webhooks=hooks["webhooks"])
    run("kubectl", "wait", "--for=condition=Established", "--timeout=5m", "crd", "--all")
    flags = f"""--webhook-port={port} --webhook-cert-dir=prod --webhook-cert-name=server.crt --webhook-key-name=server.key
        --kube-api-qps=20 --kube-api-burst=30 --health-addr=0 --feature-gates=ReconcilerRateLimiting=false
        --diagnostics-address=0 --skip-crd-migration-phases=StorageVersionMigration,CleanupManagedFields"""
    CONTROLLERS.append(start(name, PROGRAMS / name, *flags.split()))


def define(group: str, kind: str) -> None:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": group,
        "scope": "Namespaced",
        "names": {"kind": kind, "plural": f"{kind.lower()}s"},
        "versions": [{"name": "v1beta2", "served": True, "storage": True, "schema": schema}],
    }
    create("/apis/apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{kind.lower()}s.{group}", spec=spec)


def reference(path: str, kind: str, name: str) -> Json:
    return {"apiGroup": path.split("/")[2], "kind": kind, "name": name}


def install() -> None:
    start("proxy", "kubectl", "proxy")
    until("the API server answers", lambda: api("/version"))
    for kind in ["LabMachine", "LabMachineTemplate", "LabControlPlane"]:
        define("infrastructure.cluster.x-k8s.io", kind)
    start_controller("core", 9443)
    start_controller("bootstrap/kubeadm", 9444)
    run("kubectl", "label", "crd", "--all", "cluster.x-k8s.io/v1beta2=v1beta2")

    for name, data in {
        "prod-kubeconfig": {"value": encoded("prod/admin.kubeconfig")},
        "prod-ca": {"tls.crt": encoded("prod/ca.crt"), "tls.key": encoded("prod/ca.key")},
    }.items():
        metadata = {"name": name, "labels": {"cluster.x-k8s.io/cluster-name": "prod"}}
        api(SECRETS, "POST", {"metadata": metadata, "data": data})
    version = {"version": api("/version")["gitVersion"]}
    status = {"initialization": {"controlPlaneInitialized": True}, "externalManagedControlPlane": True, **version}
    create(INFRASTRUCTURE, "LabControlPlane", "prod", spec=version, status=status)
    server = json.loads(Path("prod/admin.kubeconfig").read_text())["clusters"][0]["cluster"]["server"]
    host, port = server.removeprefix("https://").split(":")
    spec = {
        "controlPlaneEndpoint": {"host": host, "port": int(port)},
        "controlPlaneRef": reference(INFRASTRUCTURE, "LabControlPlane", "prod"),
    }
    until("Cluster API accepts the Cluster", lambda: create(CORE, "Cluster", "prod", spec=spec))
    join = {"template": {"spec": {"preKubeadmCommands": ["echo first >/etc/recipe"]}}}
    until("and the bootstrap template", lambda: create(BOOTSTRAP, "KubeadmConfigTemplate", "join", spec=join))


def add_deployment(name: str, host: str) -> None:
    """Adds a MachineDeployment without replicas. `host` is one of the kinds of infrastructure.py."""
    status = {"capacity": {"cpu": "2", "memory": "4Gi"}}
    create(INFRASTRUCTURE, "LabMachineTemplate", name, spec={"template": {"spec": {"host": host}}}, status=status)
    machine = {
        "clusterName": "prod",
        "version": api("/version")["gitVersion"],
        "failureDomain": "zone-a",
        "bootstrap": {"configRef": reference(BOOTSTRAP, "KubeadmConfigTemplate", "join")},
        "infrastructureRef": reference(INFRASTRUCTURE, "LabMachineTemplate", name),
    }
    template = {"metadata": {"labels": {"pool": name, "node.cluster.x-k8s.io/pool": name}}, "spec": machine}
    spec = {"clusterName": "prod", "replicas": 0, "selector": {"matchLabels": {"pool": name}}, "template": template}
    create(CORE, "MachineDeployment", name, spec=spec)
