// The building blocks of a screen.

import { createContext, type ComponentChildren, type VNode } from "preact";
import { useContext, useEffect } from "preact/hooks";
import { Icon } from "./icon";

export type Tone = "good" | "warn" | "bad" | "info" | "neutral";

interface Parent {
  children?: ComponentChildren;
}

interface PageProps extends Parent {
  title: string;
  /** What the screen answers. */
  question?: ComponentChildren;
  /** The link and title of the list that this screen is a detail of. */
  parent?: [string, string];
  tools?: ComponentChildren;
}

export function Page({ title, question, parent, tools, children }: PageProps): VNode {
  useEffect(() => void (document.title = `${title} · BigFleet`), [title]);
  return (
    <>
      <div class="page-head">
        <div>
          {parent && <a href={parent[0]}>‹ {parent[1]}</a>}
          <h1>{title}</h1>
          {question && <p class="muted">{question}</p>}
        </div>
        {tools && <div class="tools">{tools}</div>}
      </div>
      {children}
    </>
  );
}

export function Card({ title, aside, children }: Parent & { title: string; aside?: ComponentChildren }): VNode {
  return (
    <section class="card">
      <div class="card-head">
        <h2>{title}</h2>
        {aside && <div class="muted">{aside}</div>}
      </div>
      {children}
    </section>
  );
}

export function Columns({ children }: Parent): VNode {
  return <div class="columns">{children}</div>;
}

export function Tiles({ children }: Parent): VNode {
  return <div class="tiles">{children}</div>;
}

interface TileProps extends Parent {
  label: string;
  value: string;
  note?: ComponentChildren;
  tone?: Tone;
  link?: string;
}

export function Tile({ label, value, note, tone, link, children }: TileProps): VNode {
  return (
    <div class="tile" role="group" aria-label={label}>
      <p class="muted">{link ? <a href={link}>{label}</a> : label}</p>
      <p class={`figure ${tone ?? ""}`}>{value}</p>
      {note && <p class="muted small">{note}</p>}
      {children}
    </div>
  );
}

export function ToneIcon({ tone }: { tone: Tone }): VNode {
  return <Icon name={tone === "info" || tone === "neutral" ? "about" : tone} />;
}

export function Notice({ tone, children }: Parent & { tone: Tone }): VNode {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : undefined}>
      <ToneIcon tone={tone} />
      <div>{children}</div>
    </div>
  );
}

export function Badge({ tone, children }: Parent & { tone: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Empty({ children }: Parent): VNode {
  return <p class="empty">{children}</p>;
}

/** Whether the answer that is shown lacks a source. */
export const Incomplete = createContext(false);

/** Says why a list is empty, unless a source that is left out may have rows. */
export function NoRows({ children }: Parent): VNode {
  return <Empty>{useContext(Incomplete) ? "Unknown: the sources that answer have none." : children}</Empty>;
}

export function Text({ children }: Parent): VNode {
  return <div class="text">{children}</div>;
}

/** Facts whose value is null, false or empty are left out. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }): VNode {
  const known = Object.entries(of).filter(([, value]) => value != null && value !== false && value !== "");
  return (
    <dl class="facts">
      {known.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** A bar beside a number that says the same. */
export function Meter({ fraction, tone = "info" }: { fraction: number; tone?: Tone }): VNode {
  return (
    <span class={`meter ${tone}`} aria-hidden="true">
      <span style={{ width: `${Math.max(0, Math.min(1, fraction || 0)) * 100}%` }} />
    </span>
  );
}
