/** The dashboard's figures while requests fail, while no manager lives, and without its server. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { Browser, Page } from "playwright-core";
import { SHORT_MONITOR, Shell, SKEIN } from "../../cli/support/shell.ts";
import { findFreePort } from "../../support/free-port.ts";
import { eventually } from "../../support/wait.ts";
import { openBrowser } from "../browser.ts";

const PROGRAM = 'require("http").createServer((_, response) => response.end("hi")).listen(3000)';
const CHANGE_MS = 30_000;
const TOTAL = '.subject [data-requests="service solo"]';

type Figures = Readonly<Record<"all" | "failed" | "waiting" | "partial", string>>;

describe("dashboard: figures during an outage", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const stateDir = shell.stateDir("one");
  let browser: Browser;
  let page: Page;

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await shell.skein(["--state-dir", stateDir, ...args]);
    expect(code, `skein ${args.join(" ")}: ${err}`).to.equal(0);
    return out;
  }

  const open = (name: string) => page.getByRole("link", { name, exact: true }).first().click();
  const press = (name: string) => page.getByRole("button", { name }).first().click();
  const see = (selector: string, hasText: RegExp | string) =>
    page.locator(selector).filter({ hasText }).first().waitFor({ timeout: CHANGE_MS });

  /** Reads all matching figures at one moment, until they pass the check. */
  const expectFigures = (selector: string, check: (first: Figures, rest: Figures[]) => void) =>
    eventually(CHANGE_MS, selector, async () => {
      const all = `[...document.querySelectorAll(${JSON.stringify(selector)})]`;
      const [first, ...rest] = await page.evaluate<Figures[]>(
        `${all}.map((it) => ({ ...it.dataset }))`,
      );
      check(first ?? expect.fail("no figure"), rest);
    });

  before(async () => {
    browser = await openBrowser();
    const up = ["up", "--detach", "--managers", "1", "--workers", "2"];
    const started = await shell.run([process.execPath, SKEIN, "--state-dir", stateDir, ...up]);
    expect(started.code, started.err).to.equal(0);
    const port = ["-p", `${await findFreePort()}:3000`];
    const pinned = ["--constraint", "node.hostname==worker-2", ...SHORT_MONITOR];
    await skein("run", "--name", "solo", ...port, ...pinned, "--", "node", "-e", PROGRAM);
    page = await browser.newPage({
      viewport: { width: 1440, height: 900 },
      reducedMotion: "reduce",
    });
    await page.goto(JSON.parse(await skein("dashboard", "--json")).url);
  });
  after(async () => {
    await browser?.close();
    await shell.close();
  });

  it("shows waiting and failed requests on every screen, and logs each of them", async () => {
    await open("Traffic");
    await press("Send requests");
    await expectFigures(TOTAL, ({ all, failed, partial }) => {
      expect([Number(all) > 10, failed, partial]).to.eql([true, "0", "false"]);
    });
    await skein("partition", "worker-2", "/", "rest");
    await expectFigures(TOTAL, ({ waiting }) => expect(Number(waiting)).to.be.above(0));
    await see(".load", /\d+ waiting/);
    await expectFigures(`${TOTAL}, .of-node [data-requests]`, (total, entries) => {
      expect(Number(total.failed)).to.be.within(5, Number(total.all));
      expect(total.partial).to.equal("true");
      const sum = entries.reduce((before, { all }) => before + (Number(all) || 0), 0);
      expect(sum).to.be.closeTo(Number(total.all), 0.01);
    });
    await see(".of-node li", /worker-2.*cut off.*unknown/);
    await see(".of-task li", /solo\.1\s*pending/);
    for (const link of ["Cluster", "Services", "solo", "Nodes", "worker-1", "Raft"]) {
      await open(link);
      if (link !== "Nodes") await see("[data-requests]", /[1-9][\d.]* failed/);
    }

    await open("Traffic");
    await press("Stop the requests");
    await see(".load", /^Stopped.* \d+ failed\. /);
    const totals = await page.locator(".load").innerText();
    const failed = Number(/(\d+) failed/.exec(totals)?.[1]);
    // A retried request has no 5xx line if neither attempt got a response. It has two if the
    // first response was written just as the sender gave up.
    const retried = Number(/(\d+) retried/.exec(totals)?.[1] ?? 0);
    await skein("heal");
    await eventually(CHANGE_MS, "a line for each failed request", async () => {
      const lines = (await shell.skein(["--state-dir", stateDir, "logs", "--access", "solo"])).out;
      expect(lines.match(/" 50[23] /g)?.length).to.be.closeTo(failed, retried);
    });
    await page.locator(".notice").waitFor({ state: "detached" });
    expect(await page.locator(".load").innerText()).to.equal(totals);
  });

  it("knows no rate, usage or count while its server is silent", async () => {
    await open("Services");
    await see(".data-table tr", /solo.*1\/1.*MiB/);
    const { pid } = JSON.parse(readFileSync(join(stateDir, "dashboard-address.json"), "utf8"));
    killProcess(pid, "SIGSTOP");
    try {
      await see(".link", "no connection");
      await see(".data-table tr", /solo(.*unknown){5}/);
    } finally {
      killProcess(pid, "SIGCONT");
    }
    await see(".data-table tr", /solo.*1\/1.*MiB/);
  });

  it("knows no rate while no manager is alive", async () => {
    await open("Traffic");
    await press("Send requests");
    await expectFigures(TOTAL, ({ all }) => expect(Number(all)).to.be.above(5));
    await skein("kill", "manager-1");
    for (const link of ["Traffic", "Cluster", "Services", "solo", "Nodes", "worker-1"]) {
      await open(link);
      if (link === "Nodes") await see(".data-table tr", /worker-1(.*unknown){5}/);
      else
        await expectFigures("[data-requests]", (first, rest) => {
          for (const { all } of [first, ...rest]) expect(all).to.equal("unknown");
        });
    }
    await see(".subject", /unknown, active/);
    await see("main", "missing: no manager responds");
  });
});
