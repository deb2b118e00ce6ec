/**
 * `npm run pictures [-- PATTERN...]` takes screenshots of the dashboard in all its states. It uses
 * recorded data and a fixed clock, so that two runs give the same pictures. They go to
 * dist/pictures, and some also to docs. `--record` first makes a new recording, which takes three
 * minutes. `--docs` takes only the pictures for the docs, and `--desktop` only the light ones of
 * desktop size. A pattern is a regular expression for a state's name, such as ".*-200-broken".
 */
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { openBrowser, openMoment, type Viewport } from "../test/dashboard/browser.ts";
import type { DashboardFixture } from "../test/dashboard/fixtures.ts";
import { OPERATIONS_FIXTURES } from "../test/dashboard/operations-fixtures.ts";
import { listFixtures } from "../test/dashboard/recorded.ts";
import { buildDashboard } from "./build-page.ts";
import { recordDashboard } from "./record-dashboard.ts";

const DIRECTORY = "dist/pictures";
/** The pictures that are copied to docs/pictures, with their names there. */
const IN_DOCS: Readonly<Record<string, string>> = {
  "took-over-1440-light.png": "leader-replaced.png",
  "tasks-moved-1440-dark.png": "worker-lost.png",
  "broken-1440-light.png": "problems.png",
  "services-200-broken-1440-light.png": "services.png",
  "service-3-broken-1440-light.png": "service-crashing.png",
  "logs-3-healthy-1440-dark.png": "logs.png",
  "nodes-3-broken-1440-light.png": "nodes.png",
  "raft-1440-light.png": "raft.png",
  "gossip-1440-light.png": "gossip.png",
  "traffic-1440-dark.png": "traffic.png",
};
const SETTLED_MS = 150;
const VIEWPORTS: readonly Viewport[] = [
  { width: 1440, height: 900, theme: "light" },
  { width: 1440, height: 900, theme: "dark" },
  { width: 390, height: 844, theme: "light" },
  { width: 390, height: 844, theme: "dark" },
];

const { values, positionals: wanted } = parseArgs({
  options: { record: { type: "boolean" }, docs: { type: "boolean" }, desktop: { type: "boolean" } },
  allowPositionals: true,
});
if (values.record === true) await recordDashboard();
await buildDashboard();
mkdirSync(DIRECTORY, { recursive: true });
const browser = await openBrowser();
for (const [name, moment] of Object.entries({ ...listFixtures(), ...OPERATIONS_FIXTURES })) {
  if (wanted.length > 0 && !wanted.some((pattern) => new RegExp(`^(${pattern})$`).test(name)))
    continue;
  for (const viewport of values.desktop ? VIEWPORTS.slice(0, 1) : VIEWPORTS)
    await take(name, moment, viewport);
}
await browser.close();

async function take(name: string, moment: DashboardFixture, viewport: Viewport): Promise<void> {
  const file = `${name}-${viewport.width}-${viewport.theme}.png`;
  const inDocs = IN_DOCS[file];
  if (values.docs === true && inDocs === undefined) return;
  const page = await openMoment(browser, moment, viewport);
  page.on("pageerror", (error) => console.error(`${name}: ${error.message}`));
  await page.waitForTimeout(SETTLED_MS);
  await page.screenshot({ path: join(DIRECTORY, file) });
  if (inDocs !== undefined) copySmaller(join(DIRECTORY, file), join("docs/pictures", inDocs));
  await page.close();
  console.log(join(DIRECTORY, file));
}

/** A palette of 256 colours makes a picture a third as large. */
function copySmaller(from: string, to: string): void {
  const { status } = spawnSync("pngquant", ["--force", "--nofs", "--strip", "--output", to, from]);
  if (status === 0) return;
  console.error(`${to} is copied at full size. To shrink it: apt install pngquant`);
  copyFileSync(from, to);
}
