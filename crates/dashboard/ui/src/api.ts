// Typed access to the dashboard's API. The types are generated from its OpenAPI document.

import { useLayoutEffect, useState } from "preact/hooks";
import { refreshes } from "./live";
import { query, type Params } from "./router";
import type { components, paths } from "./schema";
import { Store } from "./store";

export type Schema<Name extends keyof components["schemas"]> = components["schemas"][Name];

type Json<Operation> = Operation extends { responses: { 200: { content: { "application/json": infer Body } } } }
  ? Body
  : never;

export type Answer<Path extends keyof paths> = Json<paths[Path]["get"]>;

export interface Failure extends Schema<"Problem"> {
  /** 0 if the server could not be reached. */
  status: number;
}

/** Both are set when a refresh has failed and the last answer is still shown. */
export interface Reading<T> {
  data?: T;
  failure?: Failure;
}

export const needsLogin = new Store(false);

/** The server waits less than this for a shard. Only a prediction takes longer. */
const TIMEOUT_MS = { get: 12_000, post: 40_000 };

export function apiUrl(path: string, params: Params = {}): string {
  const rest = { ...params };
  const filled = path.replace(/\{(\w+)\}/g, (_, name: string) => {
    rest[name] = undefined;
    return encodeURIComponent(params[name] ?? "");
  });
  return `api/v1${filled}${query(rest)}`;
}

/** With a body, the request is a POST. */
export async function request<T>(url: string, body?: unknown): Promise<Reading<T>> {
  const post = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  let status = 0;
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS[body === undefined ? "get" : "post"]);
    const response = await fetch(url, { ...(body === undefined ? {} : post), signal });
    status = response.status;
    if (status === 401) needsLogin.set(true);
    if (status === 204) return {};
    const answer: unknown = await response.json();
    return response.ok ? { data: answer as T } : { failure: { ...(answer as Schema<"Problem">), status } };
  } catch {
    const error = status === 0 ? "the dashboard's server does not answer" : `the answer (HTTP ${status}) is not JSON`;
    const hint = body === undefined ? "this page tries again by itself" : "try again";
    return { failure: { status: 0, error, code: "unreachable", hint } };
  }
}

/** Reads a path now and at every refresh. */
export function useApi<Path extends keyof paths>(path: Path, params: Params = {}): Reading<Answer<Path>> {
  const url = apiUrl(path, params);
  const [state, setState] = useState<Reading<Answer<Path>> & { url?: string }>({});
  useLayoutEffect(() => {
    let isReading = false;
    let isCurrent = true;
    const read = async (): Promise<void> => {
      if (isReading) return;
      isReading = true;
      const { data, failure } = await request<Answer<Path>>(url);
      isReading = false;
      const isGone = failure?.status === 404;
      if (isCurrent)
        setState((last) => ({ url, failure, data: data ?? (last.url === url && !isGone ? last.data : undefined) }));
    };
    void read();
    const unsubscribe = refreshes.subscribe(() => void read());
    return () => {
      isCurrent = false;
      unsubscribe();
    };
  }, [url]);
  return state.url === url ? state : {};
}
