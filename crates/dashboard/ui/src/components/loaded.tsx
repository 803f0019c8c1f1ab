// Shows an answer together with how far it can be trusted.

import type { ComponentChildren, VNode } from "preact";
import type { Failure, Reading, Schema } from "../api";
import { counted, sentence } from "../format";
import { Empty, Incomplete, Notice } from "./layout";
import { Clock } from "./values";

export function FailureNotice({ failure }: { failure: Failure }): VNode {
  return (
    <Notice tone={failure.status === 404 || failure.status === 503 ? "info" : "bad"}>
      <span class="verbatim">{sentence(failure.error)}</span>
      {failure.hint && <p>{sentence(failure.hint)}.</p>}
    </Notice>
  );
}

function reason(source: Schema<"Source">): string {
  const name = source.kind === "shard" ? `shard ${source.name}` : "the coordinator";
  return source.state === "rebuilding" ? `${name} is rebuilding` : `${name} does not answer`;
}

interface Props<T> {
  reading: Reading<T>;
  /** The content says by itself what is unknown. */
  showsUnknown?: boolean;
  children: (data: T) => ComponentChildren;
}

/** If no source has answered, the content is left out: its empty lists would read as "there is none". */
export function Loaded<T extends Schema<"Envelope">>({ reading, showsUnknown, children }: Props<T>): VNode {
  const { data, failure } = reading;
  if (!data) return failure ? <FailureNotice failure={failure} /> : <p class="empty loading">Loading…</p>;
  const { sources, generatedAt } = data.meta;
  const absent = sources.filter(({ state }) => state === "missing" || state === "rebuilding");
  const [firstAbsent] = absent;
  if (firstAbsent && absent.length === sources.length && !showsUnknown) {
    return (
      <Empty>
        Unknown: {reason(firstAbsent)}. {firstAbsent.error && `${sentence(firstAbsent.error)}.`}
      </Empty>
    );
  }
  const stale = sources.find(({ state }) => state === "stale");
  return (
    <>
      {firstAbsent && !showsUnknown && (
        <p class="caveat">
          Incomplete: {sources.length - absent.length} of {counted(sources.length, "source")}; {reason(firstAbsent)}.
        </p>
      )}
      {(stale ?? failure) && (
        <p class="caveat">
          Stale since <Clock of={stale?.asOf ?? generatedAt} />: {stale ? reason(stale) : failure?.error}.
        </p>
      )}
      <Incomplete.Provider value={absent.length > 0}>{children(data)}</Incomplete.Provider>
    </>
  );
}
