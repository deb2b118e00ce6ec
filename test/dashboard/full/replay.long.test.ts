/** `skein replay FILE --page` in a real Chromium, with incidents of the simulator. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { gzipSync } from "node:zlib";
import { must } from "@skein/common/assert";
import type { Incident } from "@skein/common/recording/incident";
import { encode } from "@skein/common/wire/codec";
import { IncidentReplay } from "@skein/replay/replay";
import { expect } from "chai";
import type { Browser, Page } from "playwright-core";
import { listViolations, openBrowser, PAGE } from "../browser.ts";
import { failover, twoLeaders } from "../incident.ts";

const SKEIN = join(PAGE, "../skein.mjs");
const HOSTILE = "<img src=x onerror=document.title=1>";

describe("dashboard: a replay in Chromium", function () {
  this.timeout(120_000);
  const servers: ChildProcess[] = [];
  let directory: string;
  let browser: Browser;

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-replay-page-"));
    browser = await openBrowser();
  });
  after(async () => {
    for (const server of servers) server.kill();
    await browser?.close();
    rmSync(directory, { recursive: true, force: true });
  });

  async function open(incident: Incident, path: string): Promise<Page> {
    const file = join(directory, `${servers.length}.incident`);
    writeFileSync(file, gzipSync(encode(incident)));
    const server = spawn(process.execPath, [SKEIN, "replay", file, "--page", "--port", "0"], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    servers.push(server);
    const [url] = await once(createInterface(server.stdout), "line");
    const viewport = { width: 1440, height: 900 };
    const page = await browser.newPage({ viewport, reducedMotion: "reduce" });
    await page.goto(String(url).replace("/#", `${path}#`));
    await page.getByText("replay", { exact: true }).waitFor();
    return page;
  }

  const press = (page: Page, name: string) => page.getByRole("button", { name }).first().click();
  const stepShown = (page: Page, step: number) => page.getByText(`: step ${step} of`).waitFor();

  it("goes through a failover by buttons, slider and keys", async () => {
    const { incident, dead, heir } = failover();
    const replay = new IncidentReplay(incident);
    const page = await open(incident, "/raft");
    await page.locator(".stops .loss").waitFor();
    await page.getByLabel("Speed").selectOption("10");
    await press(page, "Play");
    await stepShown(page, replay.length);
    await page.getByLabel("Speed").selectOption("0.01");
    await page.getByLabel("Speed").blur();
    await press(page, "Play");
    await page.getByText(`: step ${replay.length} of`).waitFor({ state: "detached" });
    await press(page, "Pause");
    const slider = page.getByRole("slider");
    const { width } = must((await slider.boundingBox()) ?? undefined, "a slider");
    await slider.click({ position: { x: width - 40, y: 20 } });
    await page.getByRole("heading", { name: `${heir} leads term` }).waitFor();
    await page.locator(".manager.gone", { hasText: dead }).getByText("not recorded").waitFor();
    expect(await page.locator(".entries tbody tr").first().locator(".unknown").count()).to.equal(1);

    // The page's step numbers are those of the terminal.
    const last = (kind: string, from: number): number => {
      const found = replay.find(from, -1, (step) =>
        step.markers.some((marker) => marker.kind === kind),
      );
      return must(found, kind).number;
    };
    const elected = last("election", replay.length);
    await press(page, "Previous election");
    await stepShown(page, elected);
    await page.getByRole("heading", { name: `${heir} got 2 votes` }).waitFor();
    await page
      .getByText(/denies .* its own log ends at/)
      .first()
      .waitFor();
    await press(page, "Previous step");
    await page.getByRole("heading", { name: "Election for term" }).waitFor();
    expect(await listViolations(page)).to.deep.equal([]);

    await page.keyboard.press("c");
    await press(page, "Previous task change");
    await stepShown(page, last("task", elected - 1));
    await page.reload();
    await stepShown(page, last("task", elected - 1));
    await page.getByRole("img", { name: "web.1," }).first().waitFor();
    const links = await page.locator("a[href]").evaluateAll((all) => all.map((a) => a.textContent));
    expect(links).to.deep.equal(["skein", "Cluster", "Raft"]);
    expect(await page.getByText("req/s").count()).to.equal(0);
    expect(await page.getByRole("button", { name: "Next bug" }).isDisabled()).to.equal(true);
    await page.getByText("No invariant is broken").waitFor();

    const before = must((await slider.getAttribute("aria-valuetext")) ?? undefined, "a place");
    await page.keyboard.press("ArrowRight");
    await page.locator(`.track:not([aria-valuetext="${before}"])`).waitFor();
    const now = /\d+/.exec((await slider.getAttribute("aria-valuetext")) ?? "");
    expect(Number(now)).to.be.above(last("task", elected - 1));
  });

  it("opens at a broken invariant, says what is missing, and shows names as text", async () => {
    const incident = twoLeaders();
    const nodes = incident.nodes.map((node) => ({ ...node, name: node.name + HOSTILE }));
    const page = await open({ ...incident, nodes, missing: [`worker-1: ${HOSTILE}`] }, "/gossip");
    await page.locator(".headline .bad", { hasText: "Bug at step" }).waitFor();
    await page.getByText(`${HOSTILE} breaks an invariant`).first().waitFor();
    await page.getByText(`worker-1: ${HOSTILE}`).waitFor();
    await page.getByText("tasks are not recorded at this step").waitFor();
    await page.keyboard.press("r");
    await page.locator(".ring").getByText(HOSTILE).first().waitFor();
    expect(await page.title()).to.match(/ · Skein$/);
    expect(await page.locator("img").count()).to.equal(0);

    servers.at(-1)?.kill("SIGINT");
    await page.getByRole("heading", { name: "The replay was closed" }).waitFor();
    expect(await page.locator(":is(.steppers, .stops) button:enabled").count()).to.equal(0);
  });
});
