import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { defineConfig } from "@playwright/test";

const onPath = process.env.PATH.split(delimiter).map((folder) => join(folder, "chromium"));
const executablePath = process.env.CHROMIUM ?? onPath.find((path) => existsSync(path));
if (!executablePath) throw new Error("chromium is not on the PATH; install it, or name a browser in CHROMIUM");

// Every test waits for conditions. The limits only end a test that is going to fail.
export default defineConfig({
  testDir: "tests",
  timeout: 600_000,
  expect: { timeout: 60_000 },
  workers: 2,
  reporter: "list",
  use: {
    viewport: { width: 1360, height: 860 },
    actionTimeout: 60_000,
    screenshot: "only-on-failure",
    launchOptions: { executablePath, args: ["--disable-gpu", "--disable-quic"] },
  },
});
