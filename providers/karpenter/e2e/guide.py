"""Runs the commands of the manual's pages."""

from pathlib import Path

from tools import run

DOCS = Path(__file__).resolve().parents[3] / "docs"
# What is added to the guide's commands. On two cores a burst can delay the operator's Lease, and nothing here would
# restart its pod.
ADDITIONS = {"bigfleet-stack": "--set operator.extraArgs='{--leader-elect=false}'", "migrate": "--yes"}


def commands(page: str) -> list[str]:
    """The commands of a page that begin with a prompt."""
    lines = (DOCS / page).read_text().replace("\\\n", "").splitlines()
    return [line[2:].replace("REGISTRY", "registry.example") for line in lines if line.startswith("$ ")]


def follow(command: str, *, has_prices: bool = True) -> None:
    """Runs a command of the guide. kwok's types need a price list."""
    prices = ["--set-file karpenterProvider.prices=prices.csv"] if has_prices and "bigfleet-stack" in command else []
    run("bash", "-ec", " ".join([command, *prices, *(more for part, more in ADDITIONS.items() if part in command)]))
