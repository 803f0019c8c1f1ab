// Every test gets processes of its own, and fails on a console error or a request to another host.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test as base, expect, type Locator, type Page } from "@playwright/test";
import { Ajv2020 } from "ajv/dist/2020.js";
import { Lab } from "./processes";

export { expect };

export const test = base.extend<{ lab: Lab; expectedErrors: RegExp[] }>({
  // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern.
  lab: async ({}, use) => {
    const lab = new Lab();
    await use(lab);
    await lab.stop();
  },
  // eslint-disable-next-line no-empty-pattern -- as above
  expectedErrors: ({}, use) => use([]),
  // It depends on the lab so that pages are closed before their servers end.
  page: async ({ page, lab, expectedErrors }, use) => {
    const problems: string[] = [];
    page.on(
      "console",
      (message) => message.type() === "error" && problems.push(`${message.text()} ${message.location().url}`),
    );
    page.on("pageerror", (error) => problems.push(String(error)));
    page.on("dialog", (dialog) => problems.push(`a script ran: ${dialog.message()}`));
    page.on("request", (request) => new URL(request.url()).hostname !== "127.0.0.1" && problems.push(request.url()));
    await use(page);
    expect(
      problems.filter((problem) => !expectedErrors.some((pattern) => pattern.test(problem))),
      lab.folder,
    ).toEqual([]);
  },
});

export const openapi = JSON.parse(readFileSync(join(import.meta.dirname, "../../openapi.json"), "utf8"));
const ajv = new Ajv2020({ strict: false, validateFormats: false }).addSchema(openapi, "openapi");

/** Reads a path of the API, and checks the answer against the OpenAPI document. */
export async function api(url: string, path: string, init?: RequestInit): Promise<any> {
  const response = await fetch(`${url}api/v1${path}`, init);
  const body = await response.json();
  const fits = (known: string) => new RegExp(`^${known.replace(/\{\w+\}/g, "[^/]+")}(\\?|$)`).test(path);
  const route = Object.keys(openapi.paths).find(fits) ?? "";
  const answer = `paths/${encodeURIComponent(route.replaceAll("/", "~1"))}/${init?.method?.toLowerCase() ?? "get"}/responses/200`;
  const validate = ajv.getSchema(
    `openapi#/${response.ok ? `${answer}/content/application~1json/schema` : "components/schemas/Problem"}`,
  );
  expect(validate?.(body), `${path}: ${ajv.errorsText(validate?.errors)}`).toBe(true);
  return { ...body, httpStatus: response.status };
}

/** The rows of every page of a list. `path` has a query. */
export async function allPages(url: string, path: string, member: string): Promise<any[]> {
  const rows = [];
  for (let page = ""; page !== null;) {
    const answer = await api(url, `${path}&page=${page}`);
    rows.push(...answer[member]);
    page = answer.nextPage;
  }
  return rows;
}

/** Polls a path until `pick` gives what the assertion asks for. */
export function eventually(url: string, path: string, pick: (body: any) => unknown) {
  return expect.poll(async () => pick(await api(url, path)), { message: path });
}

export function tile(page: Page, label: string): Locator {
  return page.getByRole("group", { name: label, exact: true }).locator(".figure");
}

export function card(page: Page, title: string | RegExp): Locator {
  return page.locator(".card").filter({ has: page.getByRole("heading", { name: title }) });
}

export function menu(page: Page, name: string): Promise<void> {
  return page.getByRole("navigation").getByRole("link", { name, exact: true }).click();
}
