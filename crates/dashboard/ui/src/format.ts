// Numbers with their units. Unknown values are a dash, never zero.

export const UNKNOWN = "—";

export const HOURS_A_MONTH = 730;

type Maybe<T> = T | null | undefined;

const SUFFIXES: Record<string, number> = {
  ...{ n: 1e-9, u: 1e-6, m: 1e-3, "": 1, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18 },
  ...{ Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, Pi: 2 ** 50, Ei: 2 ** 60 },
};
const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

const formats = new Map<string, Intl.NumberFormat>();

function digits(value: number, least: number, most: number): string {
  const key = `${least} ${most}`;
  const format =
    formats.get(key) ?? new Intl.NumberFormat("en-US", { minimumFractionDigits: least, maximumFractionDigits: most });
  formats.set(key, format);
  return format.format(value);
}

export function count(value: Maybe<number>): string {
  return value == null ? UNKNOWN : digits(value, 0, 2);
}

export function counted(value: Maybe<number>, noun: string): string {
  return `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** To the cent. A word, such as "unbounded", is shown as it is. */
export function dollars(value: Maybe<number | string>, decimals = 2): string {
  if (typeof value !== "number") return value ?? UNKNOWN;
  return `${value < 0 ? "−" : ""}$${digits(Math.abs(value), 2, decimals)}`;
}

/** An amount that may have accrued for only seconds. */
export function spent(value: number): string {
  return value > 0 && value < 0.00005 ? "<$0.0001" : dollars(value, value < 0.1 ? 4 : 2);
}

export function perHour(value: Maybe<number>): string {
  return value == null ? UNKNOWN : `${dollars(value)}/h`;
}

/** The price of one machine, which may have fractions of a cent. */
export function price(value: Maybe<number | string>): string {
  return typeof value === "number" ? `${dollars(value, 4)}/h` : dollars(value);
}

export function signed(value: Maybe<number>, format: (value: Maybe<number>) => string = count): string {
  return value != null && value > 0 ? `+${format(value)}` : format(value).replace("-", "−");
}

export function percent(fraction: Maybe<number>): string {
  return fraction == null ? UNKNOWN : `${digits(fraction * 100, 0, 1)}%`;
}

export function duration(seconds: Maybe<number>): string {
  if (seconds == null) return UNKNOWN;
  const units: [number, string][] = [
    [172_800, "d"],
    [7200, "h"],
    [120, "min"],
  ];
  for (const [from, unit] of units) if (seconds >= from) return `${Math.floor((seconds * 2) / from)} ${unit}`;
  if (seconds >= 1 || seconds === 0) return `${digits(seconds, 0, 1)} s`;
  return seconds >= 1e-3 ? `${digits(seconds * 1e3, 0, 1)} ms` : `${digits(seconds * 1e6, 0, 0)} µs`;
}

/** A Kubernetes quantity in its base unit; NaN if it is none. */
export function parseQuantity(text: string): number {
  const [, number, suffix] = /^([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)([a-zA-Z]*)$/.exec(text) ?? [];
  return Number(number) * (SUFFIXES[suffix ?? "?"] ?? NaN);
}

export function amount(resource: string, value: number): string {
  if (resource === "cpu") return `${digits(value, 0, value < 0.01 ? 3 : 2)} ${value === 1 ? "core" : "cores"}`;
  if (!/^(memory|ephemeral-storage|hugepages-.*)$/.test(resource)) return `${count(value)} ${resource}`;
  const power = Math.max(0, Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.abs(value)) / 10)));
  return `${count(value / 1024 ** power)} ${BYTE_UNITS[power]}${resource === "memory" ? "" : ` ${resource}`}`;
}

export function resources(amounts: Record<string, string>): string {
  const one = ([name, text]: [string, string]): string =>
    Number.isNaN(parseQuantity(text)) ? `${text} ${name}` : amount(name, parseQuantity(text));
  return Object.entries(amounts).map(one).join(", ");
}

/** A penalty bucket such as `8192`, `HALF_DOLLAR` or `PINNED`. */
export function penalty(bucket: string): string {
  const words: Record<string, string> = { UNSPECIFIED: "unset", ZERO: "$0", HALF_DOLLAR: "$0.50", PINNED: "pinned" };
  return words[bucket] ?? `$${count(Number(bucket))}`;
}

export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** `NO_MATCHING_SUPPLY` as "no matching supply". */
export function words(name: string): string {
  return name.toLowerCase().replaceAll("_", " ");
}

/** Local time, with the date unless it is today's. */
export function clock(time: Date): string {
  const day = time.toDateString() === new Date().toDateString() ? "" : `${time.toLocaleDateString("sv")} `;
  return day + time.toLocaleTimeString("en-GB");
}
