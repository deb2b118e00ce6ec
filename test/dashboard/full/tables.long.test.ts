/** The tables, explanations, times and events of a real cluster that the command line disturbs. */
import { join } from "node:path";
import { readClusterFile } from "@skein/cli/local/cluster-file";
import { readFaultTime } from "@skein/cli/local/fault-record";
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { Browser, Page } from "playwright-core";
import { SHORT_MONITOR, Shell } from "../../cli/support/shell.ts";
import { findFreePort } from "../../support/free-port.ts";
import { openBrowser } from "../browser.ts";

const PROGRAM = 'require("http").createServer((_, response) => response.end()).listen(3000)';

describe("dashboard: tables and events in Chromium", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const stateDir = shell.stateDir("one");
  let browser: Browser;
  let page: Page;
  let origin: string;

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await shell.skein(["--state-dir", stateDir, ...args]);
    expect(code, `skein ${args.join(" ")}: ${err}`).to.equal(0);
    return out;
  }
  const see = (css: string, hasText: RegExp | string) =>
    page.locator(css).filter({ hasText }).first().waitFor();

  async function runWeb(name: string, ...flags: readonly string[]): Promise<void> {
    const program = [...flags, ...SHORT_MONITOR, "--", "node", "-e", PROGRAM];
    await skein("run", "--name", name, "-p", `${await findFreePort()}:3000`, ...program);
  }

  before(async () => {
    browser = await openBrowser();
    await skein("up", "--detach", "--managers", "3", "--workers", "3");
    await runWeb("web", "--replicas", "3", "--constraint", "node.role==worker");
    const { url } = JSON.parse(await skein("dashboard", "--json"));
    ({ origin } = new URL(url));
    page = await browser.newPage({
      viewport: { width: 1440, height: 900 },
      reducedMotion: "reduce",
    });
    await page.goto(url);
    await see(".headline", "leads");
    // The server keeps the events while a page is open, also across the other page's reloads.
    await (await browser.newPage()).goto(url);
  });
  after(async () => {
    await browser?.close();
    await shell.close();
  });

  it("shows the only task that serves on every screen, beside its pending successor", async () => {
    await runWeb("solo", "--update-order", "start-first");
    const id = (await skein("service", "ps", "-q", "solo")).trim();
    await skein("service", "update", "--detach", "--constraint-add", "node.labels.no==de", "solo");
    const row = `tr[data-id="${id}"]`;
    await page.goto(`${origin}/service/solo`);
    await see("tr", "pending");
    await see(row, /solo\.1 old\s*running/);
    await see("header.subject", "1 of 1 replica, version");
    await page.locator(`${row} a[href^="/node/"]`).click();
    await see(row, "running");
    await page.goto(`${origin}/traffic/solo`);
    await see(`li[data-id="${id}"]`, "solo.1");
    await page.keyboard.press("c");
    await page.locator(`.task-dot.running[data-id="${id}"]`).waitFor();
    await page.keyboard.press("/");
    await page.getByRole("textbox").fill(id.slice(0, 12));
    await see("dialog a", "task, running on");
    await page.keyboard.press("Enter");
    await see("header.subject", `an old task of solo, ID ${id.slice(0, 12)}`);
    await see(".reasons", "it was replaced");
    await skein("service", "rm", "solo");
  });

  it("explains a drained node as the command line does, once its tasks have left", async () => {
    await page.goto(`${origin}/node/worker-1`);
    await see("tr", "web.");
    await skein("node", "update", "--availability", "drain", "--wait", "worker-1");
    await see(".placeholder", "No tasks.");
    for (const line of (await skein("explain", "worker-1")).trim().split("\n")) {
      if (line.includes("task")) await see(".reasons", line.trim());
    }
    expect(await page.locator(".reasons").first().innerText()).not.to.match(/[1-9] tasks?/);
    await skein("node", "update", "--availability", "active", "worker-1");
  });

  it("counts from a partition by the command line, and names the node alike", async () => {
    await page.keyboard.press("c");
    const before = Date.now();
    await skein("partition", "worker-2", "/", "rest");
    const cutAt = must(readFaultTime(stateDir, "worker-2", "cut"), "the time of the cut");
    expect(cutAt).to.be.within(before, Date.now());
    await see(".steps li", "elsewhere");
    await see(".headline", /tasks? moved in [\d.]+ m?s\.(?! Not)/);
    const step = await page.locator(".steps li", { hasText: "elsewhere" }).locator("b").innerText();
    const tasks: { Status: { State: string; Timestamp: string } }[] = JSON.parse(
      await skein("service", "ps", "--json", "web"),
    );
    const running = tasks.filter(({ Status }) => Status.State === "running");
    const startedAt = Math.max(...running.map(({ Status }) => Date.parse(Status.Timestamp)));
    // The managers store a task's state a moment after its node has dated it.
    expect(Number(step.replace(/\D/g, "")) - (startedAt - cutAt)).to.be.within(0, 1500);
    await see(".head", /worker-2\s*cut off/);
    await page.keyboard.press("t");
    await see(".of-node li", /worker-2.*cut off/);
    await skein("heal");
    await page.keyboard.press("c");
    await see("h1", "healthy");
  });

  it("says from what it counts after a kill that Skein did not inject", async () => {
    const file = readClusterFile(stateDir);
    const { leader } = JSON.parse(await skein("status", "--json"));
    const node = file.ok ? file.value.nodes.find(({ id }) => id === leader.nodeId) : undefined;
    for (const pid of Object.values(must(node, "the leader").pids)) killProcess(pid, "SIGKILL");
    await see(".headline", /took over .* after the failure was detected/);
    await see("aside", "Times count from when this was detected.");
    await see(".events li", "became the leader");
    await page.getByRole("button", { name: /^Show all \d+ events/ }).click();
    await see(".events li", "started an election");
    await skein("start", must(node, "the leader").name);
  });

  it("replays the restart of that manager as a restart", async () => {
    await see("h1", "healthy");
    const file = join(stateDir, "restart.incident");
    await skein("incident", "save", file);
    const events = await skein("replay", file, "events");
    const [, after = ""] = events.split("restarts its manager");
    expect(events).to.contain("restarts its manager");
    expect(after).not.to.contain("is down");
    expect(await skein("replay", file, "go end", "view raft")).not.to.contain("last seen at");
  });

  it("withdraws an explanation when no manager is left", async () => {
    await page.goto(`${origin}/service/web`);
    await see(".reasons", "running");
    await skein("kill", "manager-1", "manager-2", "manager-3");
    await see("aside", "Unknown while no leader responds.");
    expect(await page.locator(".reasons li").count()).to.equal(0);
  });
});
