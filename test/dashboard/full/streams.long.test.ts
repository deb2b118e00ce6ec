/** Logs, searches and terminals in a browser, while the managers of a real cluster fail. */
import { readClusterFile } from "@skein/cli/local/cluster-file";
import { expect } from "chai";
import type { Browser, Locator, Page } from "playwright-core";
import { Shell } from "../../cli/support/shell.ts";
import { findFreePort } from "../../support/free-port.ts";
import { until } from "../../support/wait.ts";
import { openBrowser } from "../browser.ts";

/** Each request prints three lines with the same time. */
const SERVER = `
require("http").createServer(({ url }, response) => {
  console.log(["a", "b", "c"].map((part) => "served " + url + part).join("\\n"));
  response.end();
}).listen(3000);
`;
/** 1.6 MB at once, with one marker near the start and one 0.8 MB before the end. */
const BURST = `
const text = (at) => (at === 1234 ? "early-marker" : at === 17000 ? "middle-marker" : "line " + at);
console.log(Array.from({ length: 34000 }, (_, at) => text(at).padEnd(46, ".")).join("\\n"));
setInterval(() => {}, 1000);
`;
const MANAGERS = ["manager-1", "manager-2", "manager-3"];
const ON_WORKER = ["--constraint", "node.role==worker"];
const WAIT_MS = 45_000;

describe("dashboard: streams while managers fail", function () {
  this.timeout(180_000);
  const shell = new Shell();
  const stateDir = shell.stateDir("one");
  let browser: Browser;
  let link: URL;
  let port = 0;
  let served = 0;

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await shell.skein(["--state-dir", stateDir, ...args]);
    expect(code, `skein ${args.join(" ")}: ${err}`).to.equal(0);
    return out + err;
  }

  async function visit(path: string): Promise<Page> {
    const page = await browser.newPage({ viewport: { width: 1366, height: 768 } });
    page.setDefaultTimeout(WAIT_MS);
    await page.goto(`${link.origin}${path}${link.hash}`);
    return page;
  }

  const see = (page: Page, text: RegExp | string) => page.getByText(text).first().waitFor();
  const findLeader = (): Promise<string> =>
    until(
      WAIT_MS,
      "a leader",
      async () => /(manager-\d).*leader/i.exec(await skein("node", "ls"))?.[1],
    );

  async function sendRequests(): Promise<void> {
    const file = readClusterFile(stateDir);
    const worker = file.ok ? file.value.nodes.find(({ name }) => name === "worker-1") : undefined;
    for (const end = served + 3; served < end; served += 1) {
      await (await fetch(`http://${worker?.address}:${port}/n${served}`)).text();
    }
  }

  async function expectEachOnce(log: Locator, parts: readonly string[]): Promise<void> {
    const expected = Array.from({ length: served }, (_, at) =>
      parts.map((part) => `/n${at}${part}`),
    );
    await log.filter({ hasText: expected.flat().at(-1) ?? "" }).waitFor();
    const text = await log.innerText();
    expect(text.match(/\/n\d+[abc ]/g)).to.deep.equal(expected.flat());
    expect(text).to.not.contain("may be missing");
  }

  before(async () => {
    browser = await openBrowser();
    port = await findFreePort();
    await skein("up", "--detach", "--managers", "3", "--workers", "1");
    await skein(
      "run",
      "--name",
      "web",
      ...ON_WORKER,
      "-p",
      `${port}:3000`,
      "--",
      "node",
      "-e",
      SERVER,
    );
    link = new URL(JSON.parse(await skein("dashboard", "--json")).url);
  });
  afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));
  after(async () => {
    await browser?.close();
    await shell.close();
  });

  it("shows each line and request once, after any loss of the leader or the majority", async () => {
    const [logs, traffic] = [await visit("/service/web/logs"), await visit("/traffic/web")];
    const check = async (): Promise<void> => {
      await expectEachOnce(logs.getByRole("region", { name: "Log of web" }), ["a", "b", "c"]);
      await expectEachOnce(traffic.getByRole("region", { name: "Requests of web" }), [" "]);
    };
    await sendRequests();
    await check();
    for (const [fault, repair] of [
      ["kill", "start"],
      ["pause", "resume"],
    ] as const) {
      const leader = await findLeader();
      await skein(fault, leader);
      await sendRequests();
      await check();
      await skein(repair, leader);
    }

    await skein("kill", ...MANAGERS);
    await see(logs, "Interrupted, reconnecting");
    await see(traffic, "is interrupted");
    await sendRequests();
    await skein("start", ...MANAGERS);
    await check();
    await see(logs, new RegExp(`^${3 * served} lines\\.`));
    await traffic.getByRole("link", { name: "Cluster", exact: true }).click();
    await see(traffic, "Events of the outage may be missing");
  });

  it("takes text without keys in a terminal, and says that a lost one cannot resume", async () => {
    const leader = await findLeader();
    const page = await visit("/task/web.1/terminal");
    const typeSum = async (): Promise<void> => {
      await page.locator(".xterm textarea:focus").waitFor({ state: "attached" });
      await page.keyboard.type("echo $((6 * 7)) ");
      await page.keyboard.insertText("Äpfel");
      await page.keyboard.type(" OK\n");
      await page.locator(".xterm-rows").getByText("42 Äpfel OK").waitFor();
    };
    await typeSum();
    await skein("kill", leader);
    await see(page, "A terminal cannot resume");
    await skein("start", leader);
    await findLeader();
    await page.getByRole("button", { name: "New shell" }).click();
    await typeSum();
    await page.keyboard.type("exit\n");
    await see(page, "The session has ended");
  });

  it("says what a search of a burst could not read, also after the service's removal", async () => {
    await skein("run", "--name", "burst", ...ON_WORKER, "--", "node", "-e", BURST);
    const page = await visit("/service/burst/logs");
    await see(page, "line 33999");
    await page.getByRole("searchbox").fill("early-marker");
    await see(page, /Search done: 0 matching lines.*only the last 500 lines/);
    await page.getByRole("button", { name: "Search all lines" }).click();
    await see(page, /^Search done: 1 matching line\. $/);

    // Each round of copies has room for an eighth of the burst or more.
    await page.waitForTimeout(12_000);
    await skein("service", "rm", "burst");
    await see(page, "There is no service burst");
    await see(page, "line 33999");
    await until(WAIT_MS, "the task's deletion", async () =>
      (await skein("logs", "--grep", "marker", "burst")).includes("did not keep"),
    );
    await page.reload();
    await page.getByRole("searchbox").fill("marker");
    await see(page, /Search done: 1 matching line\. Part of the log could not be read/);
    const log = await page.getByRole("region", { name: "Log of burst" }).innerText();
    expect(log).to.match(/did not keep \d+ bytes of the output of burst\.1.*middle-marker/s);
    expect(log).to.not.contain("any output after");
  });

  it("opens the lines of a crash loop from its task's Log link", async () => {
    const crash = ["--restart-delay", "1h", "--", "sh", "-c", "echo no database; exit 3"];
    await skein("run", "--detach", "--name", "mailer", ...ON_WORKER, ...crash);
    const page = await visit("/service/mailer");
    await page.getByRole("region", { name: "Ended tasks" }).getByText("failed").waitFor();
    const tasks = page.getByRole("region", { name: "Tasks", exact: true });
    await tasks.getByRole("link", { name: "Log" }).click();
    await page.getByRole("region", { name: "Log of mailer.1" }).getByText("no database").waitFor();
  });

  it("names a silent node in a search", async () => {
    await skein("pause", "worker-1");
    const page = await visit("/service/web/logs");
    await page.getByRole("searchbox").fill("nothing");
    await see(page, "Searching…");
    await see(page, "Search done: 0 matching lines. Part of the log could not be read.");
    await see(page, "node worker-1 is not available");
    await skein("resume", "worker-1");
  });
});
