// Light or dark: the system's choice until the viewer makes one.

import { Store } from "./store";

const KEY = "bigfleet-theme";
const system = matchMedia("(prefers-color-scheme: dark)");

function chosen(): boolean {
  try {
    return (localStorage.getItem(KEY) ?? String(system.matches)) === "true";
  } catch {
    // A browser may deny storage.
    return system.matches;
  }
}

export const isDark = new Store(chosen());

function apply(dark: boolean): void {
  document.documentElement.dataset.theme = dark ? "dark" : "light";
}

apply(isDark.value);
isDark.subscribe(apply);
system.addEventListener("change", () => isDark.set(chosen()));

export function toggleTheme(): void {
  isDark.set(!isDark.value);
  try {
    localStorage.setItem(KEY, String(isDark.value));
  } catch {
    // The choice then lasts until the page is reloaded.
  }
}
