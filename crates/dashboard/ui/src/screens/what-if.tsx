// The question of a what-if. It is kept in the URL's fragment, which has room for a manifest and is never sent or logged.

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { request, useApi, type Reading, type Schema } from "../api";
import { Field } from "../components/filters";
import { Card, Empty, Page } from "../components/layout";
import { FailureNotice } from "../components/loaded";
import { navigate } from "../router";
import { Prediction } from "./prediction";

/** A change as it is typed. */
type Draft = Record<string, string>;

interface Question {
  shard: string;
  drafts: Draft[];
}

interface Input {
  name: string;
  label: string;
  /** The facet of the machines whose values are offered. */
  offers?: string;
  isNumber?: boolean;
  isFile?: boolean;
  isOptional?: boolean;
}

const CLUSTER: Input = { name: "cluster", label: "Cluster", offers: "cluster" };
const TYPE: Input = { name: "instanceType", label: "Instance type", offers: "instance_type" };
const KINDS = new Map<string, [string, Input[]]>([
  ["addManifest", ["Add a manifest", [CLUSTER, { name: "manifest", label: "Kubernetes manifest", isFile: true }]]],
  ["loseZone", ["Lose a zone", [{ name: "zone", label: "Zone", offers: "zone" }]]],
  ["loseProvider", ["Lose a provider", [{ name: "provider", label: "Provider" }]]],
  ["loseSpot", ["Lose spot capacity", [{ ...TYPE, isOptional: true }]]],
  [
    "setPrice",
    [
      "Change a price",
      [
        TYPE,
        { name: "capacityType", label: "Capacity type", offers: "capacity_type", isOptional: true },
        { name: "dollarsPerHour", label: "Dollars an hour", isNumber: true },
      ],
    ],
  ],
  [
    "setPriority",
    [
      "Change a priority",
      [
        CLUSTER,
        { name: "from", label: "From priority", offers: "priority", isNumber: true },
        { name: "to", label: "To priority", isNumber: true },
      ],
    ],
  ],
  ["setPolicy", ["Replace the fleet policy", [{ name: "policy", label: "Policy file", isFile: true }]]],
]);

const EXAMPLE = `apiVersion: apps/v1
kind: Deployment
metadata: {name: example}
spec:
  replicas: 20
  template:
    spec:
      containers:
        - name: app
          resources:
            requests: {cpu: "2", memory: 4Gi}
`;

function inputs(draft: Draft): Input[] {
  return KINDS.get(draft.kind ?? "")?.[1] ?? [];
}

function toChange(draft: Draft): Record<string, unknown> {
  const given = inputs(draft).filter(({ name }) => draft[name]);
  return {
    kind: draft.kind,
    ...Object.fromEntries(given.map(({ name, isNumber }) => [name, isNumber ? Number(draft[name]) : draft[name]])),
  };
}

function fromUrl(): Question | undefined {
  try {
    const { shard, drafts } = JSON.parse(decodeURIComponent(location.hash.slice(1))) as Question;
    return {
      shard: String(shard),
      drafts: drafts.map((draft) =>
        Object.fromEntries(Object.entries(draft).map(([name, value]) => [name, String(value)])),
      ),
    };
  } catch {
    // No fragment, or a damaged one: the form starts empty.
    return undefined;
  }
}

function ChangeFields({ draft, edit }: { draft: Draft; edit: (changes: Draft) => void }): VNode {
  const control = ({ name, offers, isNumber, isFile, isOptional }: Input, id: string): VNode => {
    const common = {
      id,
      value: draft[name] ?? "",
      required: !isOptional,
      onInput: (event: Event) => edit({ [name]: (event.target as HTMLInputElement).value }),
    };
    if (isFile) return <textarea {...common} rows={12} spellcheck={false} />;
    const list = offers && `offers-${offers}`;
    return isNumber ? (
      <input {...common} type="number" step="any" list={list} />
    ) : (
      <input {...common} type="text" list={list} autocomplete="off" placeholder={isOptional ? "all" : ""} />
    );
  };
  return (
    <>
      <Field label="Change">
        {(id) => (
          <select id={id} value={draft.kind} onChange={(event) => edit({ kind: event.currentTarget.value })}>
            {[...KINDS].map(([kind, [label]]) => (
              <option key={kind} value={kind}>
                {label}
              </option>
            ))}
          </select>
        )}
      </Field>
      {inputs(draft).map((input) => (
        <Field key={input.name} label={input.label}>
          {(id) => control(input, id)}
        </Field>
      ))}
    </>
  );
}

function Offers({ shard }: { shard: string }): VNode {
  const facets = useApi("/machine-facets", { shard }).data?.facets ?? {};
  const clusters = useApi("/sessions", { shard, limit: "500" }).data?.sessions.map(({ cluster }) => ({
    value: cluster,
  }));
  return (
    <>
      {Object.entries({ ...facets, cluster: clusters ?? [] }).map(([name, values]) => (
        <datalist key={name} id={`offers-${name}`}>
          {values.map(({ value }) => value && <option key={value} value={value} />)}
        </datalist>
      ))}
    </>
  );
}

export function WhatIf(): VNode {
  const [question, setQuestion] = useState<Question>(
    () => fromUrl() ?? { shard: "", drafts: [{ kind: "addManifest", manifest: EXAMPLE }] },
  );
  const [answer, setAnswer] = useState<Reading<Schema<"WhatIf">> | "running">({});
  const shards = useApi("/shards").data?.shards.map(({ pod }) => pod) ?? [];
  const { drafts } = question;
  const shard = question.shard || (shards[0] ?? "");
  const setDrafts = (drafts: Draft[]): void => setQuestion({ ...question, drafts });
  const run = async (): Promise<void> => {
    const used = drafts.map((draft) =>
      Object.fromEntries(["kind", ...inputs(draft).map(({ name }) => name)].map((name) => [name, draft[name] ?? ""])),
    );
    navigate(`what-if#${encodeURIComponent(JSON.stringify({ shard, drafts: used }))}`, true);
    setAnswer("running");
    setAnswer(await request("api/v1/what-if", { shard, changes: drafts.map(toChange) }));
  };
  useEffect(() => void (fromUrl() && run()), []);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (answer !== "running") void run();
  };
  return (
    <Page
      title="What if"
      question="What would a change buy, preempt and cost? BigFleet decides on a copy of its state. The fleet is never touched."
    >
      <Card title="Changes">
        <form onSubmit={submit}>
          {drafts.map((draft, at) => (
            <fieldset key={at} class="change" aria-label={`Change ${at + 1}`}>
              <ChangeFields draft={draft} edit={(changes) => setDrafts(drafts.with(at, { ...draft, ...changes }))} />
              {drafts.length > 1 && (
                <button type="button" onClick={() => setDrafts(drafts.toSpliced(at, 1))}>
                  Remove
                </button>
              )}
            </fieldset>
          ))}
          <div class="change">
            {shards.length > 1 && (
              <Field label="Shard">
                {(id) => (
                  <select
                    id={id}
                    value={shard}
                    onChange={(event) => setQuestion({ ...question, shard: event.currentTarget.value })}
                  >
                    {shards.map((name) => (
                      <option key={name}>{name}</option>
                    ))}
                  </select>
                )}
              </Field>
            )}
            <button class="primary">Predict</button>
            <button type="button" onClick={() => setDrafts([...drafts, { kind: "loseZone" }])}>
              Add another change
            </button>
          </div>
          <Offers shard={shard} />
        </form>
      </Card>
      <div class="result" aria-live="polite">
        {answer === "running" ? (
          <Empty>Running the engine…</Empty>
        ) : answer.failure ? (
          <FailureNotice failure={answer.failure} />
        ) : (
          answer.data && <Prediction {...answer.data} />
        )}
      </div>
    </Page>
  );
}
