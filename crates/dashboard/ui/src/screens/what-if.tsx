// The question of a what-if. It is kept in the URL's fragment, which has room for a manifest and is never sent or logged.

import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { request, useApi, type Reading, type Schema } from "../api";
import { Field } from "../components/filters";
import { Card, Empty, Page } from "../components/layout";
import { FailureNotice } from "../components/loaded";
import { navigate, useScreen } from "../router";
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
  /** For a number: its smallest step. */
  step?: "any" | "1";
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
        { name: "dollarsPerHour", label: "Dollars an hour", step: "any" },
      ],
    ],
  ],
  [
    "setPriority",
    [
      "Change a priority",
      [
        CLUSTER,
        { name: "from", label: "From priority", offers: "priority", step: "1" },
        { name: "to", label: "To priority", step: "1" },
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
    ...Object.fromEntries(given.map(({ name, step }) => [name, step ? Number(draft[name]) : draft[name]])),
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
  const control = ({ name, offers, step, isFile, isOptional }: Input, id: string): VNode => {
    const common = {
      id,
      value: draft[name] ?? "",
      required: !isOptional,
      onInput: (event: Event) => edit({ [name]: (event.target as HTMLInputElement).value }),
    };
    if (isFile) return <textarea {...common} rows={12} spellcheck={false} />;
    const list = offers && `offers-${offers}`;
    return step ? (
      <input {...common} type="number" step={step} list={list} />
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

function Offers({ shard, clusters }: { shard: string; clusters: { value: string }[] }): VNode {
  const facets = useApi("/machine-facets", { shard }).data?.facets ?? {};
  return (
    <>
      {Object.entries({ ...facets, cluster: clusters }).map(([name, values]) => (
        <datalist key={name} id={`offers-${name}`}>
          {values.map(({ value }) => value && <option key={value} value={value} />)}
        </datalist>
      ))}
    </>
  );
}

/** What was last typed. It outlives the screen, so that it survives Back and a new login. */
let unsent: Question = { shard: "", drafts: [{ kind: "addManifest", manifest: EXAMPLE }] };

export function WhatIf(): VNode {
  useScreen();
  const [question, showQuestion] = useState(() => fromUrl() ?? unsent);
  const [answer, setAnswer] = useState<Reading<Schema<"WhatIf">> | "running">({});
  const [latest, shown] = [useRef(question), useRef("")];
  const shards = useApi("/shards").data?.shards.map(({ pod }) => pod) ?? [];
  const sessions = useApi("/sessions", { limit: "500" }).data?.sessions ?? [];
  const { drafts } = question;
  const owner = sessions.find(({ cluster }) =>
    drafts.some((draft) => inputs(draft).includes(CLUSTER) && draft.cluster === cluster),
  );
  const shard = owner?.shard ?? (question.shard || (shards[0] ?? ""));
  const show = (question: Question, fragment: string): void => {
    [unsent, latest.current, shown.current] = [question, question, fragment && `#${fragment}`];
    navigate(`what-if${shown.current}`, true);
    showQuestion(question);
    setAnswer({});
  };
  // A prediction and its link are those of the form as it was sent.
  const setQuestion = (question: Question): void => show(question, "");
  const setDrafts = (drafts: Draft[]): void => setQuestion({ ...question, drafts });
  const run = async (question: Question): Promise<void> => {
    const used = question.drafts.map((draft) =>
      Object.fromEntries(["kind", ...inputs(draft).map(({ name }) => name)].map((name) => [name, draft[name] ?? ""])),
    );
    show(question, encodeURIComponent(JSON.stringify({ shard: question.shard, drafts: used })));
    setAnswer("running");
    const result = await request<Schema<"WhatIf">>("api/v1/what-if", {
      shard: question.shard,
      changes: question.drafts.map(toChange),
    });
    if (latest.current === question) setAnswer(result);
  };
  useEffect(() => {
    const linked = location.hash === shown.current ? undefined : fromUrl();
    if (linked) void run(linked);
  }, [location.hash]);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (answer !== "running") void run({ shard, drafts });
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
                    disabled={Boolean(owner)}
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
          <Offers shard={shard} clusters={sessions.map(({ cluster }) => ({ value: cluster }))} />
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
