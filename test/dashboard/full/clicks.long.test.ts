/** Drives the dashboard of a real cluster as people do: by clicks and keys alone. */

import { join } from "node:path";
import { readClusterFile } from "@skein/cli/local/cluster-file";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { Browser, Locator, Page } from "playwright-core";
import { ROOT, SHORT_MONITOR, Shell, SKEIN } from "../../cli/support/shell.ts";
import { findFreePort } from "../../support/free-port.ts";
import { openBrowser } from "../browser.ts";

const PROGRAM = `
const { createServer } = require("http");
console.log("listening, colour " + (process.env.COLOUR || "none"));
createServer((_, response) => response.end("hello")).listen(3000);
`;
const NOTE_BLANKS = `
window.wasBlank = false;
new MutationObserver(() => {
  window.wasBlank ||= [".log-bar", ".column", ".names"].some((css) => !document.querySelector(css));
}).observe(document.body, { childList: true, subtree: true });
`;
const CHANGE_MS = 30_000;

describe("dashboard: a real cluster by clicks", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const stateDir = shell.stateDir("one");
  let browser: Browser;
  let page: Page;
  let links: { readonly url: string; readonly lookUrl: string };
  let printedByUp = "";
  const errors: Error[] = [];

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await shell.skein(["--state-dir", stateDir, ...args]);
    expect(code, `skein ${args.join(" ")}: ${err}`).to.equal(0);
    return out;
  }

  const title = (): Locator => page.getByRole("heading", { level: 1 });
  const waitForText = (locator: Locator, text: RegExp | string): Promise<void> => {
    return locator.filter({ hasText: text }).first().waitFor({ timeout: CHANGE_MS });
  };
  const press = (name: RegExp | string): Promise<void> => {
    return page.getByRole("button", { name }).first().click({ timeout: CHANGE_MS });
  };
  const open = (name: string): Promise<void> => {
    return page.getByRole("link", { name, exact: true }).first().click({ timeout: CHANGE_MS });
  };
  const confirm = (tab: Page): Promise<void> => tab.locator("dialog [type=submit]").click();
  /** Opens a node's menu and presses the item that matches `action`. */
  async function toNode(name: string, action: RegExp): Promise<void> {
    await press(new RegExp(`^${name}`));
    await press(action);
  }

  before(async () => {
    browser = await openBrowser();
    const port = await findFreePort();
    // `shell.skein` would add --no-dashboard.
    const up = ["up", "--detach", "--managers", "3", "--workers", "2"];
    const started = await shell.run([process.execPath, SKEIN, "--state-dir", stateDir, ...up]);
    expect(started.code, started.err).to.equal(0);
    printedByUp = started.out;
    const program = [...SHORT_MONITOR, "--", "node", "-e", PROGRAM];
    await skein("run", "--name", "web", "--replicas", "3", "-p", `${port}:3000`, ...program);
    await skein("service", "update", "--env-add", "COLOUR=blue", "web");
    links = JSON.parse(await skein("dashboard", "--json"));
    const context = await browser.newContext({
      viewport: { width: 1440, height: 900 },
      reducedMotion: "reduce",
    });
    context.on("weberror", (thrown) => errors.push(thrown.error()));
    page = await context.newPage();
    await page.goto(links.url);
    await waitForText(page.locator(".headline"), "leads");
  });
  afterEach(() => expect(errors).to.deep.equal([]));
  after(async () => {
    await browser?.close();
    await shell.close();
  });

  it("is linked by up and status, and leaves no token in the address or a cookie", async () => {
    expect(printedByUp).to.contain(links.url);
    expect(await skein("status")).to.contain(links.url);
    expect(page.url()).to.not.contain("#");
    expect(await page.context().cookies()).to.deep.equal([]);
  });

  it("scales a service, reads its log and rolls back its update", async () => {
    await open("Services");
    await page.getByRole("row", { name: /^web .*node -e/ }).waitFor();
    await open("web");
    const subject = page.locator(".subject");
    await press("Scale");
    await page.getByLabel("Replicas").fill("4");
    await confirm(page);
    await waitForText(subject, "4 of 4 replicas, version 3");
    await open("Logs");
    await waitForText(page.getByRole("region", { name: "Log of web" }), "colour blue");
    // This line is from a task that the update replaced.
    await waitForText(
      page.getByRole("region", { name: "Log of web" }),
      "web.1 listening, colour none",
    );
    // The versions are listed newest first: scaled, coloured, created. Roll back to the oldest.
    await open("Versions");
    await page.getByRole("row", { name: "Created" }).getByRole("button").click();
    await waitForText(
      page.getByRole("dialog"),
      /version 1 \(ID (\d+)\).*Replicas 4 → 3.*COLOUR removed.*--to \1/,
    );
    await confirm(page);
    await open("Overview");
    await waitForText(page.locator(".events"), "web was rolled back");
    await waitForText(subject, "3 of 3 replicas");
    expect(await skein("service", "inspect", "web")).to.match(/"rollback_completed"/);
  });

  it("sends requests, and shows where they went", async () => {
    await open("Traffic");
    await press("Send requests");
    await page.locator(".of-task .busy").nth(2).waitFor();
    await waitForText(
      page.getByRole("region", { name: "Requests of web" }),
      /GET \/ HTTP.* 200 .* web\.\d /,
    );
    await press("Stop the requests");
    await waitForText(page.locator(".notice"), /requests? answered.*none failed/);
  });

  it("opens a copied address in a second tab, but in another browser only the link", async () => {
    const [tab, other] = [await page.context().newPage(), await browser.newPage()];
    await tab.goto(page.url());
    await tab.locator(".link.live").waitFor();
    await other.goto(new URL(links.url).origin);
    await other.getByRole("heading", { name: "Open the full link" }).waitFor();
    await other.evaluate(`location.href = ${JSON.stringify(links.lookUrl)}`);
    await waitForText(other.getByRole("navigation"), "read-only");
    await tab.close();
    await other.close();
  });

  it("shows a change in a second tab, and in a read-only one", async () => {
    const tabAt = async (link: string): Promise<Page> => {
      const tab = await page.context().newPage();
      await tab.goto(link.replace("/#", "/node/manager-3#"));
      await waitForText(tab.locator("aside"), /memory [1-9]\d* MiB/);
      return tab;
    };
    const second = await tabAt(links.url);
    const readOnly = await tabAt(links.lookUrl);
    await second.getByRole("button", { name: "Activate" }).click();
    await confirm(second);
    await waitForText(readOnly.locator(".subject"), ", active,");
    await second.getByRole("button", { name: "Drain" }).click();
    await confirm(second);
    await waitForText(second.locator(".subject"), ", drain,");
    await readOnly.reload();
    await waitForText(readOnly.getByRole("navigation"), "read-only");
    expect(readOnly.url()).to.not.contain("#");
    for (const name of ["Cluster", "web", "web.1", "Logs"]) {
      await readOnly.getByRole("link", { name, exact: true }).first().click();
      const buttons = readOnly.locator(":is(.headline, .subject) button:visible, button.node");
      expect(await buttons.count(), name).to.equal(0);
    }
    await waitForText(readOnly.getByRole("region", { name: "Log of web.1" }), "colour none");
    await second.close();
    await readOnly.close();
  });

  it("kills the leader, sees another one, and starts it again", async () => {
    await open("Cluster");
    await press("Kill the leader");
    await waitForText(page.locator(".headline"), /manager-\d took over in/);
    await page
      .getByText(/^killed \d+ s ago$/)
      .first()
      .waitFor();
    await press(/^Start manager-\d$/);
    await page
      .getByText(/^killed \d+ s ago$/)
      .first()
      .waitFor({ state: "detached", timeout: CHANGE_MS });
  });

  it("freezes a worker until its tasks have moved, and thaws it", async () => {
    await toNode("worker-1", /^Freeze/);
    await page.locator(".column.frozen.dead").waitFor({ timeout: CHANGE_MS });
    await press("Thaw worker-1");
    await page.locator(".column.frozen").waitFor({ state: "detached", timeout: CHANGE_MS });
  });

  it("cuts a manager off and heals the network", async () => {
    await toNode("manager-2", /^Cut off/);
    await waitForText(page.locator(".manager"), "cut off");
    await open("Gossip");
    await waitForText(page.locator(".subject"), "The nodes disagree");
    await page.getByTitle("manager-1 about manager-2: dead").waitFor();
    await press("Heal the network");
    await waitForText(page.locator(".subject"), "5 nodes agree that all nodes are alive");
    await open("Cluster");
    await page.locator(".manager").first().waitFor();
    await page.getByText("cut off", { exact: true }).first().waitFor({ state: "detached" });
  });

  it("plays a teacher's file", async () => {
    await open("Learn");
    const file = join(ROOT, "examples/experiments/frozen-leader.yaml");
    await page.getByLabel("Open your own experiment").setInputFiles(file);
    for (const name of ["The old leader", "Freeze", "Thaw"]) {
      await page.locator(".lesson").getByRole("button", { name }).click();
    }
    await waitForText(page.locator(".moral"), "Terms are Raft's clock");
    await waitForText(page.locator(".because"), "Wrong. The answer is “The new leader”.");
    await open("Cluster");
  });

  it("drags time back, and Esc leads to now", async () => {
    const box = await page.getByRole("slider").boundingBox();
    expect(box).to.not.equal(null);
    const { x, y, width } = box ?? { x: 0, y: 0, width: 0 };
    await page.mouse.move(x + width - 2, y + 20);
    await page.mouse.down();
    // Drag back by less than two seconds. On any machine the cluster is older than that.
    await page.mouse.move(x + width * 0.99, y + 20, { steps: 4 });
    await page.mouse.up();
    await waitForText(title(), / s ago$/);
    await page.keyboard.press("Escape");
    await title().filter({ hasText: "ago" }).waitFor({ state: "detached" });
  });

  it("keeps the cluster on the screen while every other process is killed", async () => {
    const file = readClusterFile(stateDir);
    if (!file.ok) throw new Error("there is no cluster file");
    await page.locator(".task-dot").nth(2).waitFor();
    await page.evaluate(NOTE_BLANKS);
    const pids = file.value.nodes.flatMap((node) => Object.values(node.pids));
    for (const pid of [file.value.launcher?.pid, ...pids]) {
      killProcess(pid, "SIGKILL");
      await page.evaluate("new Promise(requestAnimationFrame)");
    }
    await waitForText(title(), "No manager responds");
    expect(await page.evaluate("window.wasBlank")).to.equal(false);
    await page.reload();
    await waitForText(page.locator(".names"), "web");
  });

  it("says after skein down that the cluster was stopped, and how to start it", async () => {
    await skein("down");
    await waitForText(title(), "The cluster was stopped");
    await waitForText(page.locator(".detail code"), `skein up --state-dir ${stateDir}`);
    expect(await page.getByText("killed").count()).to.equal(0);
  });
});
