// Keys that work on every screen.

export const KEYS: [string, string][] = [
  ["/", "Search"],
  ["j, k", "Next and previous row"],
  ["Enter", "Open the row"],
  ["Esc", "Leave a field"],
];

function moveAmongRows(step: number): void {
  const rows = [...document.querySelectorAll("main tbody tr, main .findings li")];
  // A row that is named by a link opens that, and not its details.
  const targets = rows.flatMap(
    (row) => row.querySelector<HTMLElement>(".toggle + td > a") ?? row.querySelector<HTMLElement>("a, button") ?? [],
  );
  const at = targets.findIndex((target) => target === document.activeElement);
  targets[at < 0 ? 0 : at + step]?.focus();
}

export function listenForKeys(): void {
  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.target instanceof HTMLElement && event.target.matches("input, textarea, select")) {
      if (event.key === "Escape") event.target.blur();
    } else if (event.key === "/") {
      event.preventDefault();
      document.getElementById("search")?.focus();
    } else if (event.key === "j" || event.key === "k") {
      moveAmongRows(event.key === "j" ? 1 : -1);
    }
  });
}
