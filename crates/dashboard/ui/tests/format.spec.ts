import { expect, test } from "@playwright/test";
import { count, duration, parseQuantity, perHour, resources } from "../src/format";

test("every Kubernetes suffix is read, and 1E is not 1E3", () => {
  const texts = ["250m", "5n", "2u", "1E", "1Ei", "1E3", "1e-3", "-2Ki", ".5", "1GB", ""];
  expect(texts.map(parseQuantity)).toEqual([0.25, 5e-9, 2e-6, 1e18, 2 ** 60, 1000, 0.001, -2048, 0.5, NaN, NaN]);
});

test("values have units, and unknown is not zero", () => {
  expect(resources({ cpu: "2500m", memory: "1536Mi", "nvidia.com/gpu": "8" })).toBe(
    "2.5 cores, 1.5 GiB, 8 nvidia.com/gpu",
  );
  expect([0.000_25, 0.0123, 59, 600, 7200, 259_200].map(duration)).toEqual([
    "250 µs",
    "12.3 ms",
    "59 s",
    "10 min",
    "2 h",
    "3 d",
  ]);
  expect([count(null), count(0), perHour(undefined), perHour(0), duration(null)]).toEqual([
    "—",
    "0",
    "—",
    "$0.00/h",
    "—",
  ]);
});
