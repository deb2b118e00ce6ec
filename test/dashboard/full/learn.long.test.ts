/** An experiment in the dashboard of a real cluster outlasts its screen and its tab. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { WATCH_LINGER_MS } from "@skein/cli/dashboard/clients";
import { expect } from "chai";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { Shell } from "../../cli/support/shell.ts";
import { pause } from "../../support/wait.ts";
import { openBrowser } from "../browser.ts";

const NO_EXPERIMENT = /^(?![\s\S]*learn-)[\s\S]/;

describe("dashboard: experiments on a real cluster", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const flags = ["--state-dir", shell.stateDir("one")];
  let browser: Browser;
  let context: BrowserContext;
  let page: Page;
  let links: { readonly url: string; readonly lookUrl: string };

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await shell.skein([...flags, ...args]);
    expect(code, `skein ${args.join(" ")}: ${err}`).to.equal(0);
    return out;
  }
  const open = (name: string) => page.getByRole("link", { name, exact: true }).first().click();
  const shows = (text: string | RegExp) =>
    page.locator(".lesson").filter({ hasText: text }).waitFor();
  async function press(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      await page.locator(".lesson").getByRole("button", { name, exact: true }).click();
    }
  }
  async function openTab(): Promise<void> {
    page = await context.newPage();
    await page.goto(links.url);
    await open("Learn");
  }
  async function openFile(content: string): Promise<void> {
    const path = join(shell.home, "own.yaml");
    writeFileSync(path, content);
    await page.getByLabel("Open your own experiment").setInputFiles(path);
  }

  before(async () => {
    browser = await openBrowser();
    await skein("up", "--detach", "--managers", "3", "--workers", "2");
    links = JSON.parse(await skein("dashboard", "--json"));
    context = await browser.newContext({
      viewport: { width: 1440, height: 900 },
      reducedMotion: "reduce",
    });
    context.setDefaultTimeout(45_000);
    await openTab();
  });
  after(async () => {
    await browser.close();
    await shell.close();
  });

  it("goes on after another screen, a reload and a closed tab", async () => {
    await open("What may a majority do without its leader?");
    await press("Start", "Each other", "Kill");
    await open("Raft");
    await open("experiment");
    await shows("won a majority");
    await page.reload();
    await shows(/won a majority.*skein start manager-\d/);
    await page.close();
    // The server stops watching a cluster five seconds after its last page.
    await pause(WATCH_LINGER_MS + 1000);
    await openTab();
    await press("Start");
    await shows(/Right\..*never loses a confirmed write.*has ended/);
  });

  it("is ended from a second tab, which undoes its fault and not the user's", async () => {
    await open("All experiments");
    await open("What does round robin do with a silent server?");
    await press("Start", "Send requests", "They fail", "Freeze");
    await shows("Thaw it");
    await skein("kill", "manager-3");
    const first = page;
    await openTab();
    await press("End the experiment");
    await page.close();
    page = first;
    await shows(/has ended.*skein resume worker-\d\s+skein service rm learn-/);
    expect(await skein("service", "ls")).not.to.include("learn-");
    expect(await skein("start", "manager-3")).to.include("started manager-3");
  });

  it("drops the error of a bad file when a good one opens, and says why it waits", async () => {
    await open("All experiments");
    await openFile("question: Q");
    await page.locator(".notice.failed").waitFor();
    await openFile("{ question: Q, lesson: L, steps: [{ until: nobody leads, text: T }] }");
    await shows(/Not yet: manager-\d leads/);
    expect(await page.locator(".notice").count()).to.equal(0);
  });

  it("is on the first screen of a phone", async () => {
    await page.setViewportSize({ width: 390, height: 700 });
    const { y = 700, height = 0 } = (await page.locator(".lesson").boundingBox()) ?? {};
    expect(y + height).to.be.below(700);
    await press("End the experiment");
    await shows("has ended");
  });

  it("is not sent to the read-only link", async () => {
    const reader = await browser.newPage();
    const kinds = new Set<string>();
    reader.on("websocket", (socket) =>
      socket.on("framereceived", ({ payload }) => kinds.add(JSON.parse(String(payload)).kind)),
    );
    await reader.goto(links.lookUrl);
    await reader.getByText("read-only").waitFor();
    await open("All experiments");
    await open("Is a worker dead, or only slow?");
    await press("Start", "Both at once", "Kill");
    await shows("Start it again");
    expect([...kinds])
      .to.include("change")
      .and.not.include("experiment");
  });

  it("ends when the server restarts", async () => {
    await skein("dashboard", "--allow-host", "localhost:9000");
    await shell.shows(NO_EXPERIMENT, [...flags, "service", "ls"]);
    expect(await skein("start", "--all")).not.to.include("started");
  });

  it("leaves no service after skein down and skein up", async () => {
    links = JSON.parse(await skein("dashboard", "--json"));
    await openTab();
    await open("Does an update lose requests?");
    await press("Start", "None");
    await skein("down");
    await skein("up", "--detach");
    await skein("dashboard");
    await shell.shows(NO_EXPERIMENT, [...flags, "service", "ls"]);
  });
});
