#!/usr/bin/env python3
"""The provider beside the real Karpenter. Run it with `cargo xtask e2e-nodes --script`, and name chapters after `--`."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import fallback
import faults
import fleet
import rack
from faults import EXECUTABLE, marks
from guide import commands, follow
from tools import PROGRAMS, run, say, until

from cluster import Cluster, during, is_in, name, write_types

PROVIDER = Path(__file__).resolve().parent.parent
# They run between the takeover and the hand-back. `two_clusters` and `conformance` run after the uninstallation.
CHAPTERS = {
    chapter.__name__: chapter
    for chapter in [
        faults.scale,
        faults.stock_out,
        faults.drift,
        faults.expiry,
        faults.interruption,
        faults.deleted_claim,
        faults.revert,
        faults.bad_input,
        faults.karpenter_down,
        faults.kills,
        fallback.outages,
        fallback.broken_gate,
        fallback.changes_of_hands,
        fallback.parked_pools,
        rack.rack,
    ]
}
ALL = [*CHAPTERS, "two_clusters", "conformance"]
# Karpenter must launch nothing in any other chapter.
WITH_FALLBACK = {"stock_out", "bad_input", "outages", "changes_of_hands", "parked_pools"}


def build_provider(folder: Path) -> None:
    """Runs before the scene, which has no network. PROVIDER_EXECUTABLE names a provider that is already built."""
    executable = os.environ.get("PROVIDER_EXECUTABLE")
    if not executable:
        manifest = f"--manifest-path={PROVIDER}/Cargo.toml"
        messages = run("cargo", "build", "--locked", manifest, "--message-format=json-render-diagnostics")
        executable = json.loads(messages.splitlines()[-2])["executable"]
    shutil.copy(executable, folder / EXECUTABLE)


def build_tool(folder: str, module: str, compiler_flags: str) -> tuple[Path, Path]:
    """Builds the tool that a folder's go.mod pins. Returns the folders of the executable and of the module's source."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "bigfleet/karpenter"
    go = ["env", "GOTOOLCHAIN=local", "CGO_ENABLED=0", "GOGC=400", "go", "-C", f"{PROVIDER}/e2e/{folder}"]
    flags = ["-buildvcs=false", "-trimpath", f"-gcflags=all=-dwarf=false {compiler_flags}", "-ldflags=-s -w"]
    run(*go, "build", *flags, "-o", f"{cache}/", "tool")
    return cache, Path(run(*go, "list", "-m", "-f={{.Dir}}", module).strip())


def build(folder: Path) -> None:
    build_provider(folder)
    cache, source = build_tool("controller", "sigs.k8s.io/karpenter", "-l")
    (folder / "kwok-karpenter").symlink_to(cache / "kwok")
    (folder / "karpenter").symlink_to(source)


def link_provider() -> None:
    """Makes the provider's chart and executable available to the guide's commands."""
    Path("providers").symlink_to(PROVIDER.parent)
    Path("image/rootfs", EXECUTABLE).symlink_to((PROGRAMS / EXECUTABLE).resolve())


def populate(prod: Cluster, nodes: dict[str, int]) -> None:
    prod.install_karpenter()
    prod.add_node_pool("web")
    prod.add_node_pool("batch", capacity="spot")
    prod.add_node_pool("data", is_in("team", "a", "b"), taints=[{"key": "data", "effect": "NoSchedule"}])
    for pool, count in nodes.items():
        prod.deploy(pool, pool, count)
    for pool, count in nodes.items():
        prod.await_pods(pool, count)
        prod.await_claims(pool, count)


def play(chapters: list[str]) -> None:
    is_short = chapters == ["short"]
    chapters = ["scale"] if is_short else chapters or ALL
    assert set(chapters) <= set(ALL), f"the chapters are: short, or some of {ALL}"
    assert "two_clusters" not in chapters or Path("dev").exists(), "two_clusters needs --second-cluster"
    write_types()
    link_provider()
    prod = Cluster("prod", 8090)
    populate(prod, {"web": 30, "batch": 12, "data": 8} if chapters == ALL else {"web": 2, "batch": 1, "data": 1})

    def state() -> object:
        return {it["metadata"]["uid"] for it in prod.nodes()}, prod.running()

    specs = {name(it): it["spec"] for it in prod.get("nodepools")}
    before, decisions, watch = state(), prod.decisions(), 10 if is_short else 40
    install, take_over, give_back, uninstall = commands("karpenter.md")
    for command in [install, take_over, take_over]:
        follow(command)
    assert all("bigfleet.lucy.sh/pool" in marks(node) for node in prod.nodes())
    during(watch, "the Nodes and pods are the same after the takeover", lambda: state() == before)

    for chapter in filter(CHAPTERS.__contains__, chapters):
        say(f"chapter {chapter}")
        CHAPTERS[chapter](prod)
        if chapter in WITH_FALLBACK:
            decisions = prod.decisions()[0], decisions[1]
        assert prod.decisions() == decisions, "Karpenter has bought or removed a node of a held pool"

    # The chart's hook, whose Job only pretends to run here.
    warning = subprocess.Popen(["bigfleet", "clean-up", "--namespace=default"], stdout=subprocess.PIPE, text=True)
    assert "still taken over, so nothing removes their nodes: batch, data, web" in warning.communicate()[0]
    follow(give_back)
    follow(give_back)
    assert not any(marks(node) for node in prod.nodes()) and not prod.get("capacitypools")
    assert {name(it): it["spec"] for it in prod.get("nodepools")} == specs
    until("no UpcomingNode is left", lambda: not prod.get("upcomingnodes"))
    during(watch, "the Nodes and pods are the same after the hand-back", lambda: state() == before)
    prod.deploy("later", "web", 1)
    prod.await_pods("later", 1)
    assert prod.decisions() == (decisions[0] + 1, decisions[1])
    follow(uninstall)

    prod.kubectl("delete", "deployments,nodepools", "--all")
    if "two_clusters" in chapters:
        fleet.two_clusters(prod)
    if "conformance" in chapters:
        fleet.conformance(prod)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["build", folder]:
            build(Path(folder))
        case ["play", *names]:
            try:
                play(names)
            except AssertionError:
                # They give the reason for each removal.
                nodes = ["--field-selector=involvedObject.kind=Node", "--sort-by=.lastTimestamp"]
                print(Cluster("prod", 0).kubectl("get", "events", *nodes))
                raise
        case _:
            sys.exit(__doc__)
