// Single values, with their links and colours.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { clock, duration, resources, UNKNOWN } from "../format";
import { href } from "../router";
import { label } from "../terms";
import { Badge, Card, Text, type Tone } from "./layout";

type Time = string | null | undefined;

export const STATES = [
  "Configured",
  "Idle",
  "Creating",
  "Configuring",
  "Draining",
  "Deleting",
  "Failed",
  "Speculative",
];

const TONES: Record<Exclude<Tone, "neutral">, string[]> = {
  good: ["Configured", "satisfied", "success", "live", "connected", "leader"],
  info: ["Idle", "coming", "pending", "dryrun", "replacement", "undecided", "scheduler", "karpenter", "machine-coming"],
  warn: [
    "Creating",
    "Configuring",
    "Draining",
    "Deleting",
    "waiting",
    "suppressed",
    "stale",
    "rebuilding",
    "suspect",
    "paused",
    "machine-delayed",
    "cannot-help",
  ],
  bad: [
    "Failed",
    "unmet",
    "failed",
    "invalid",
    "missing",
    "dead",
    "disconnected",
    "unreachable",
    "fenced",
    "no_session",
    "no-machine",
    "unreported",
  ],
};

export function toneOf(code: string): Tone {
  const known = (Object.keys(TONES) as (keyof typeof TONES)[]).find((tone) => TONES[tone].includes(code));
  return known ?? (code.endsWith("_error") ? "bad" : "neutral");
}

/** A state, status or outcome. */
export function Status({ of }: { of: string }): VNode {
  return <Badge tone={toneOf(of)}>{label(of)}</Badge>;
}

export function Unknown({ why = "Not known" }: { why?: string }): VNode {
  return (
    <span class="muted" title={why}>
      {UNKNOWN}
    </span>
  );
}

/** How long ago a time was, or how long it is until then. */
export function Age({ of, suffix = "" }: { of: Time; suffix?: string }): VNode {
  if (!of) return <Unknown />;
  return (
    <time dateTime={of} title={of}>
      {duration(Math.round(Math.abs(Date.now() - Date.parse(of)) / 1000)) + suffix}
    </time>
  );
}

export function Clock({ of }: { of: Time }): VNode {
  if (!of) return <Unknown />;
  return (
    <time dateTime={of} title={of}>
      {clock(new Date(of))}
    </time>
  );
}

export function Resources({ of, none = "none" }: { of: Record<string, string>; none?: string }): VNode {
  const raw = Object.entries(of).map(([name, quantity]) => `${name}: ${quantity}`);
  return raw.length > 0 ? <span title={raw.join(", ")}>{resources(of)}</span> : <span class="muted">{none}</span>;
}

/** A link to the screen of a cluster, machine or shard. */
export function Name({ of, id }: { of: "cluster" | "machine" | "shard"; id: string | null | undefined }): VNode {
  if (!id) return <span class="muted">none</span>;
  return (
    <a class="name" href={href(of, { id })}>
      {id}
    </a>
  );
}

/** The server has quoted the command for a POSIX shell. */
export function Command({ text }: { text: string }): VNode {
  const [label, setLabel] = useState("Copy");
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setLabel("Copied");
    } catch {
      // Browsers offer the clipboard only over HTTPS and on loopback.
      setLabel("Select the text to copy it");
    }
  };
  return (
    <Card title="The same in a terminal">
      <Text>
        <div class="command">
          <code>{text}</code>
          <button onClick={() => void copy()}>{label}</button>
        </div>
      </Text>
    </Card>
  );
}
