// The frame around every screen.

import type { ComponentType, VNode } from "preact";
import { useEffect, useErrorBoundary, useRef, useState } from "preact/hooks";
import { needsLogin, request, useApi } from "./api";
import { Icon, type IconName } from "./components/icon";
import { Notice, Page } from "./components/layout";
import { Banners } from "./components/banners";
import { connection, isPaused, listenForNotices } from "./live";
import { href, navigate, useScreen } from "./router";
import { About } from "./screens/about";
import { Actions } from "./screens/actions";
import { Cluster, Clusters } from "./screens/clusters";
import { Contention } from "./screens/contention";
import { Coordinator } from "./screens/coordinator";
import { Cost } from "./screens/cost";
import { DryRun } from "./screens/dry-run";
import { Home } from "./screens/home";
import { Login } from "./screens/login";
import { Machine, Machines } from "./screens/machines";
import { Need } from "./screens/need";
import { Needs } from "./screens/needs";
import { Pools } from "./screens/pools";
import { Providers } from "./screens/providers";
import { Search } from "./screens/search";
import { Shard, Shards } from "./screens/shards";
import { Topology } from "./screens/topology";
import { WhatIf } from "./screens/what-if";
import { Workload } from "./screens/workload";
import { Workloads } from "./screens/workloads";
import { useStore } from "./store";
import { isDark, toggleTheme } from "./theme";

const SCREENS = new Map<string, ComponentType>(
  Object.entries({
    ...{ "": Home, needs: Needs, need: Need, machines: Machines, machine: Machine, actions: Actions, cost: Cost },
    ...{ workloads: Workloads, workload: Workload, pools: Pools, contention: Contention },
    ...{ clusters: Clusters, cluster: Cluster, shards: Shards, shard: Shard, coordinator: Coordinator },
    ...{ providers: Providers, topology: Topology, "what-if": WhatIf, "dry-run": DryRun, search: Search, about: About },
  }),
);

/** Groups of screens, each with its path, which also names its icon, and its title. */
const MENU: [string, [IconName, string][]][] = [
  [
    "Fleet",
    [
      ["", "Home"],
      ["workloads", "Workloads"],
      ["clusters", "Clusters"],
      ["pools", "Pools"],
      ["machines", "Machines"],
      ["actions", "Actions"],
      ["cost", "Cost"],
    ],
  ],
  [
    "Plan",
    [
      ["what-if", "What if"],
      ["dry-run", "Dry run"],
      ["contention", "Contention"],
      ["topology", "Topology"],
    ],
  ],
  [
    "System",
    [
      ["needs", "Needs"],
      ["shards", "Shards"],
      ["coordinator", "Coordinator"],
      ["providers", "Providers"],
      ["about", "About"],
    ],
  ],
];

/** These are refused to a reader who is limited to some clusters. */
const WHOLE_FLEET = ["what-if", "contention", "topology", "coordinator", "providers"];

async function logOut(): Promise<void> {
  const { failure } = await request("api/v1/logout", {});
  needsLogin.set(!failure);
}

function Menu({ screen, isLimited }: { screen: string; isLimited: boolean }): VNode {
  const [isOpen, setOpen] = useState(false);
  useEffect(() => setOpen(false), [screen]);
  const hasLogin = useApi("/config").data?.auth === "token";
  return (
    <nav class="menu" aria-label="Screens">
      <a class="brand" href="./">
        <Icon name="brand" /> BigFleet
      </a>
      <button class="menu-toggle" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Menu
      </button>
      {MENU.map(([group, items]) => (
        <div key={group} class={isOpen ? "group open" : "group"}>
          <p>{group}</p>
          {items
            .filter(([path]) => !(isLimited && WHOLE_FLEET.includes(path)))
            .map(([path, title]) => (
              <a
                key={path}
                href={href(path)}
                aria-current={path === screen || path === `${screen}s` ? "page" : undefined}
              >
                <Icon name={path} /> {title}
              </a>
            ))}
          {group === "System" && hasLogin && (
            <button class="link" onClick={() => void logOut()}>
              Log out
            </button>
          )}
        </div>
      ))}
    </nav>
  );
}

function Toolbar(): VNode {
  const [state, paused, dark] = [useStore(connection), useStore(isPaused), useStore(isDark)];
  const search = (event: SubmitEvent): void => {
    event.preventDefault();
    navigate(href("search", { q: String(new FormData(event.target as HTMLFormElement).get("q")).trim() }));
  };
  return (
    <header class="toolbar">
      <form role="search" onSubmit={search}>
        <Icon name="search" />
        <input
          id="search"
          name="q"
          type="search"
          aria-label="Search"
          placeholder="Search workloads, pods, nodes, namespaces  ( / )"
        />
      </form>
      <button
        class={`connection ${state}`}
        title={paused ? "Resume updates" : "Pause updates"}
        aria-pressed={paused}
        onClick={() => isPaused.set(!paused)}
      >
        {{ live: "Live", paused: "Updates off", reconnecting: "Connecting" }[state]}
      </button>
      <button aria-label={dark ? "Use the light theme" : "Use the dark theme"} onClick={toggleTheme}>
        <Icon name={dark ? "sun" : "moon"} />
      </button>
    </header>
  );
}

function Screen({ name }: { name: string }): VNode {
  const [error] = useErrorBoundary((error) => console.error(error));
  const Content = SCREENS.get(name);
  if (Content && !error) return <Content />;
  return (
    <Page title={Content ? "This screen failed" : "No such screen"}>
      <Notice tone="bad">{Content ? `Please report this: ${String(error)}` : "Choose one from the menu."}</Notice>
    </Page>
  );
}

function Frame(): VNode {
  const [screen, main, shards] = [useScreen(), useRef<HTMLElement>(null), useApi("/shards")];
  const shown = useRef(screen);
  useEffect(listenForNotices, []);
  useEffect(() => {
    // As after a page load, keyboard and screen reader go on at the new content.
    if (shown.current !== screen) main.current?.focus({ preventScroll: true });
    shown.current = screen;
  }, [screen]);
  return (
    <div class="frame">
      <button class="skip" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <Menu screen={screen} isLimited={Boolean(shards.data?.meta.clusters)} />
      <Toolbar />
      <main ref={main} tabIndex={-1}>
        <Banners shards={shards} />
        <Screen key={screen} name={screen} />
      </main>
    </div>
  );
}

export function App(): VNode {
  return useStore(needsLogin) ? <Login /> : <Frame />;
}
