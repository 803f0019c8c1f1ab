// Controls whose state is a parameter of the URL.

import type { ComponentChildren, VNode } from "preact";
import { useEffect, useId, useState } from "preact/hooks";
import { apiUrl, type Schema } from "../api";
import { count } from "../format";
import { href, navigate, useParams, useScreen, withParams, type Params } from "../router";

export function Filters({ children }: { children: ComponentChildren }): VNode {
  const screen = useScreen();
  return (
    <div class="filters">
      {children}
      {location.search && <a href={href(screen)}>Reset</a>}
    </div>
  );
}

/** Value and label. */
export type Option = [string, string];

export function plain(values: string[]): Option[] {
  return values.map((value) => [value, value]);
}

/** The values of a facet with their counts. */
export function counts(facet: Schema<"Count">[] | undefined, label = (value: string): string => value): Option[] {
  return (facet ?? []).flatMap<Option>(({ value, count: rows }) =>
    value ? [[value, `${label(value)} (${count(rows)})`]] : [],
  );
}

interface FieldProps {
  label: string;
  name: string;
}

export function Field({ label, children }: { label: string; children: (id: string) => VNode }): VNode {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children(id)}
    </div>
  );
}

export function Choice({ label, name, options, all = "All" }: FieldProps & { options: Option[]; all?: string }): VNode {
  const value = useParams(name)[name] ?? "";
  const isListed = value === "" || options.some(([known]) => known === value);
  const listed: Option[] = [["", all], ...options, ...plain(isListed ? [] : [value])];
  return (
    <Field label={label}>
      {(id) => (
        <select id={id} value={value} onChange={(event) => navigate(withParams({ [name]: event.currentTarget.value }))}>
          {listed.map(([option, text]) => (
            <option key={option} value={option}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

interface InputProps extends FieldProps {
  type?: "search" | "number" | "datetime-local";
  placeholder?: string;
}

/** A time is local in the field and UTC in the URL, so that a link means the same everywhere. */
function localTime(time: string): string {
  return Number.isNaN(Date.parse(time)) ? "" : new Date(time).toLocaleString("sv").replace(" ", "T").slice(0, 16);
}

/** Takes effect on Enter or when it loses the focus. */
export function Input({ label, name, type = "search", placeholder }: InputProps): VNode {
  const isTime = type === "datetime-local";
  const inUrl = useParams(name)[name] ?? "";
  const shown = isTime ? localTime(inUrl) : inUrl;
  const [draft, setDraft] = useState(shown);
  useEffect(() => setDraft(shown), [shown]);
  const apply = (text: string): void => {
    // A browser reports each digit of a year as a change.
    if (isTime && text && !/^[1-9]\d{3}-/.test(text)) return;
    navigate(withParams({ [name]: isTime && text ? new Date(text).toISOString() : text.trim() }));
  };
  return (
    <Field label={label}>
      {(id) => (
        <input
          id={id}
          type={type as "search"}
          placeholder={placeholder}
          value={draft}
          onInput={(event) => setDraft(event.currentTarget.value)}
          onChange={(event) => apply(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

/** Downloads with a script, because a browser gives no reason when the server refuses a link. */
export function CsvLink({ view, params, name = view }: { view: string; params: Params; name?: string }): VNode {
  const [error, setError] = useState("");
  const [url, file] = [apiUrl(`/export/${view}.csv`, { ...params, page: "" }), `${name}.csv`];
  const download = async (): Promise<string> => {
    const response = await fetch(url);
    if (!response.ok) {
      const { error, hint } = (await response.json()) as Schema<"Problem">;
      return [error, hint].filter(Boolean).join("; ");
    }
    const link = Object.assign(document.createElement("a"), {
      href: URL.createObjectURL(await response.blob()),
      download: file,
    });
    link.click();
    URL.revokeObjectURL(link.href);
    return "";
  };
  const click = (event: MouseEvent): void => {
    event.preventDefault();
    download().then(setError, () => setError("the dashboard's server did not send the whole file; try again"));
  };
  return (
    <>
      <a class="button" href={url} download={file} onClick={click}>
        Download CSV
      </a>
      {error && (
        <p role="alert" class="small">
          Not downloaded: {error}.
        </p>
      )}
    </>
  );
}

export function RangeChoice(): VNode {
  return <Choice label="History" name="range" all="Last hour" options={[["day", "Last day"]]} />;
}
