// What changes the meaning of every screen.

import type { VNode } from "preact";
import type { Answer, Reading, Schema } from "../api";
import { counted } from "../format";
import { Notice } from "./layout";
import { Clock } from "./values";

function names(shards: Schema<"Shard">[]): string {
  const listed = shards
    .slice(0, 3)
    .map((shard) => shard.pod)
    .join(", ");
  return shards.length > 3 ? `${listed} and ${shards.length - 3} more` : listed;
}

export function Banners({ shards: { data, failure } }: { shards: Reading<Answer<"/shards">> }): VNode {
  const shards = data?.shards ?? [];
  const silent = shards.filter((shard) => shard.error);
  const [paused, dry] = [shards.filter((shard) => shard.paused), shards.filter((shard) => shard.dryRun)];
  return (
    <div class="banners" role="status">
      {data?.meta.clusters && <p class="muted small">You see only these clusters: {data.meta.clusters.join(", ")}.</p>}
      {failure && (
        <Notice tone="bad">
          <b>Not updating:</b> {failure.error}.{" "}
          {data && (
            <>
              This is the fleet at <Clock of={data.queriedAt} />.
            </>
          )}
        </Notice>
      )}
      {silent.length > 0 && (
        <Notice tone="bad">
          <b>
            {shards.length - silent.length} of {counted(shards.length, "shard")} answering.
          </b>{" "}
          No answer from {names(silent)}, which decides on machines; what is shown of its clusters is old or missing.{" "}
          <a href="shards">Shards</a>
        </Notice>
      )}
      {paused.length > 0 && (
        <Notice tone="warn">
          <b>Paused: {names(paused)}.</b> No machine is bought, joined or drained.{" "}
          <a href="actions?outcome=suppressed">Suppressed actions</a>
        </Notice>
      )}
      {dry.length > 0 && (
        <Notice tone="info">
          <b>Dry run: {names(dry)}.</b> Decisions are recorded and not executed. <a href="dry-run">Report</a>
        </Notice>
      )}
    </div>
  );
}
