// Tables, and the links between their pages.

import { Fragment, type ComponentChildren, type VNode } from "preact";
import { useState } from "preact/hooks";
import { useParams, withParams } from "../router";
import { NoRows } from "./layout";

/** Header, cell, and how it is set: `number` to the right, `prose` with line breaks, `rest` cut off, `subject` always in view. */
export type Column<Row> = [string, (row: Row) => ComponentChildren, ("number" | "prose" | "rest" | "subject")?];

interface Props<Row> {
  label: string;
  rows: Row[];
  columns: Column<Row>[];
  /** Keeps the focus and the open details on a row while others come and go. */
  id?: (row: Row) => string;
  /** What the absence of rows means. */
  empty: ComponentChildren;
  /** Shown below a row on request. */
  details?: (row: Row) => ComponentChildren;
}

export function Table<Row>({ label, rows, columns, id, empty, details }: Props<Row>): VNode {
  const [open, setOpen] = useState<string>();
  if (rows.length === 0) return <NoRows>{empty}</NoRows>;
  return (
    <div class="scroll" role="group" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {details && (
              <th scope="col" class="toggle">
                <span class="hidden">Details</span>
              </th>
            )}
            {columns.map(([header, , kind]) => (
              <th key={header} scope="col" class={kind}>
                {header}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, at) => {
            const key = id?.(row) ?? String(at);
            return (
              <Fragment key={key}>
                <tr>
                  {details && (
                    <td class="toggle">
                      <button
                        aria-label="Details"
                        aria-expanded={open === key}
                        onClick={() => setOpen(open === key ? undefined : key)}
                      >
                        ›
                      </button>
                    </td>
                  )}
                  {columns.map(([header, cell, kind]) => (
                    <td key={header} class={kind}>
                      {cell(row)}
                    </td>
                  ))}
                </tr>
                {details && open === key && (
                  <tr class="details">
                    <td colSpan={columns.length + 1}>{details(row)}</td>
                  </tr>
                )}
              </Fragment>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}

export function Pager({ next }: { next: string | null | undefined }): VNode | null {
  const { page } = useParams("page");
  if (!page && !next) return null;
  return (
    <div class="pager">
      {page && (
        <a class="button" href={withParams({})}>
          First page
        </a>
      )}
      {next && (
        <a class="button" href={withParams({ page: next })} onClick={() => scrollTo(0, 0)}>
          Next page
        </a>
      )}
    </div>
  );
}
