// Screens are one path segment below the base path. Everything else that a view shows is in the query string.

import { Store, useStore } from "./store";

export type Params = Record<string, string | null | undefined>;

const address = new Store(location.href);

export function query(params: Params): string {
  const given = Object.entries(params).filter((entry): entry is [string, string] => Boolean(entry[1]));
  return given.length > 0 ? `?${new URLSearchParams(given).toString()}` : "";
}

/** A link relative to the base path. */
export function href(screen: string, params: Params = {}): string {
  return (screen || "./") + query(params);
}

export function navigate(link: string, replace = false): void {
  const before = location.pathname;
  history[replace ? "replaceState" : "pushState"](null, "", new URL(link, document.baseURI));
  address.set(location.href);
  if (location.pathname !== before) scrollTo(0, 0);
}

function currentScreen(): string {
  return location.pathname.slice(new URL(document.baseURI).pathname.length);
}

export function useScreen(): string {
  useStore(address);
  return currentScreen();
}

/** The current parameters that have these names. */
export function useParams<Name extends string>(...names: Name[]): Record<Name, string> {
  useStore(address);
  const all = new URLSearchParams(location.search);
  return Object.fromEntries(names.map((name) => [name, all.get(name) ?? ""])) as Record<Name, string>;
}

/** A link to the current view with other parameters. It leads to the first page unless `page` is among them. */
export function withParams(changes: Params): string {
  const current = Object.fromEntries(new URLSearchParams(location.search));
  return href(currentScreen(), { ...current, page: "", ...changes });
}

export function followLinks(): void {
  addEventListener("popstate", () => address.set(location.href));
  addEventListener("click", (event) => {
    const link = event.target instanceof Element ? event.target.closest("a") : null;
    const isPlain = event.button === 0 && !(event.metaKey || event.ctrlKey || event.shiftKey || event.altKey);
    if (!link || !isPlain || event.defaultPrevented || link.target || link.hasAttribute("download")) return;
    if (link.href.startsWith(document.baseURI)) {
      event.preventDefault();
      navigate(link.href);
    }
  });
}
