"""Processes, waiting, and requests to the control plane of `cargo xtask e2e-nodes`."""

import json
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

Json = dict[str, Any]

PROVIDER = Path(__file__).resolve().parent.parent
PROGRAMS = Path("../programs")
# `kubectl proxy`. The scene has its own network namespace, so fixed ports are free, and AWS cannot be reached.
KUBERNETES = "http://127.0.0.1:8001"
BEGAN = time.monotonic()


def run(*command: str | Path, stdin: str = "") -> str:
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


def start(name: str, *command: str | Path) -> subprocess.Popen[bytes]:
    """The process ends with the scene's PID namespace."""
    with open(f"{name}.log", "ab") as log:
        return subprocess.Popen(command, stdout=log, stderr=log)


def api(path: str, method: str = "GET", body: Json | None = None) -> Any:
    headers = {"content-type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
    data = json.dumps(body).encode() if body else None
    try:
        with urllib.request.urlopen(
            urllib.request.Request(KUBERNETES + path, data, headers, method=method)
        ) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        raise OSError(f"{method} {path}: {error.read().decode()}") from None


def items(path: str) -> list[Json]:
    return list(api(path)["items"])


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGAN:4.0f} s  {text}", flush=True)


def until[T](what: str, look: Callable[[], T]) -> T:
    """Counts attempts instead of seconds, which gives a busy machine more time."""
    error = None
    for _ in range(400):
        try:
            if found := look():
                say(f"ok    {what}")
                return found
        except OSError as raised:
            error = raised
        time.sleep(1)
    raise AssertionError(f"never: {what}") from error


def from_yaml(text: str) -> Any:
    """kubectl parses only Kubernetes objects, so `text` needs an apiVersion and a kind."""
    return json.loads(run("kubectl", "patch", "--local", "--type=merge", "--patch={}", "-o=json", "-f-", stdin=text))
