// Line icons on a grid of 24. They only decorate: text beside them carries the meaning.

import type { VNode } from "preact";

const CIRCLE = "M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0z";

const PATHS = {
  brand: "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM17 14v6M14 17h6",
  "": "M4 11l8-7 8 7v9h-5v-6H9v6H4z",
  workloads: "M4 4h7v7H4zM13 4h7v7h-7zM4 13h7v7H4zM13 13h7v7h-7z",
  needs: "M9 6h11M9 12h11M9 18h11M4 6h1M4 12h1M4 18h1",
  machines: "M4 4h16v7H4zM4 13h16v7H4zM7 7.5h1M7 16.5h1",
  pools: "M3 5h18v14H3zM9 5v14M15 5v14",
  contention: "M3 12h7M7 8l4 4-4 4M21 12h-7M17 8l-4 4 4 4",
  actions: "M13 3L5 14h6l-1 7 8-11h-6z",
  cost: "M12 3v18M16.5 7H10a2.5 2.5 0 0 0 0 5h4a2.5 2.5 0 0 1 0 5H7",
  clusters: "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
  "what-if": "M6 21V3M6 15c7 0 12-2 12-9M15 8l3-3 3 3",
  "dry-run": "M9 3h6M10 3v6l-5 11h14L14 9V3M7 15h10",
  topology: "M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4",
  shards: "M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5",
  coordinator: `${CIRCLE}M15.5 8.5l-2 5-5 2 2-5z`,
  providers: "M7 18a4 4 0 0 1-.5-8 6 6 0 0 1 11.5 1 3.5 3.5 0 0 1-.5 7z",
  about: `${CIRCLE}M12 11v5M12 8v.01`,
  search: "M17 11a6 6 0 1 1-12 0 6 6 0 0 1 12 0zM20 20l-4.5-4.5",
  sun: "M16 12a4 4 0 1 1-8 0 4 4 0 0 1 8 0zM12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.5 1.5M17.5 17.5L19 19M5 19l1.5-1.5M17.5 6.5L19 5",
  moon: "M20 14a8 8 0 0 1-10-10 8.5 8.5 0 1 0 10 10z",
  good: `${CIRCLE}M8 12.5l3 3 5-6`,
  warn: "M12 4l9 16H3zM12 10v4M12 17v.01",
  bad: `${CIRCLE}M9 9l6 6M15 9l-6 6`,
};

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }): VNode {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
