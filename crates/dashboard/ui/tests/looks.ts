// Checks the open page for accessibility and overflow. The screenshots are kept in test-results for people to look at.

import { AxeBuilder } from "@axe-core/playwright";
import type { Page } from "@playwright/test";
import { expect, test } from "./fixtures";

const LOOKS = { light: ["light", 1360], dark: ["dark", 1360], narrow: ["light", 420] } as const;

export type Look = keyof typeof LOOKS;

export async function inspect(page: Page, name: string, looks: readonly Look[]) {
  await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
  await expect(page.locator(".loading")).toHaveCount(0);
  for (const look of looks) {
    const [colorScheme, width] = LOOKS[look];
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 860 });
    await expect(page.locator("html")).toHaveAttribute("data-theme", colorScheme);
    await expect
      .poll(() => page.evaluate(() => document.documentElement.scrollWidth), `${name} ${look}`)
      .toBeLessThanOrEqual(width);
    await page.screenshot({ path: test.info().outputPath(`${name}-${look}.png`), fullPage: true });
    // The narrow page has the markup and the colours of the light one.
    if (look === "narrow") continue;
    const axe = look === "dark" ? new AxeBuilder({ page }).withRules("color-contrast") : new AxeBuilder({ page });
    const { violations } = await axe.options({ resultTypes: ["violations"] }).analyze();
    expect
      .soft(
        violations.flatMap(({ id, nodes }) => nodes.slice(0, 2).map(({ html }) => `${id}: ${html}`)),
        `${name} ${look}`,
      )
      .toEqual([]);
  }
  await page.setViewportSize({ width: LOOKS.light[1], height: 860 });
}
