/** An operator's daily work on a real cluster, through a context and by clicks alone. */
import { readFileSync, statfsSync } from "node:fs";
import { expect } from "chai";
import type { Browser, Locator, Page } from "playwright-core";
import { until } from "../../support/wait.ts";
import { listViolations, openBrowser } from "../browser.ts";
import { HOSTILE_TEXT, PASSWORD, RemoteCluster, WAIT_MS } from "../remote-cluster.ts";

describe("dashboard: daily work on a remote cluster", function () {
  this.timeout(240_000);
  let cluster: RemoteCluster;
  let browser: Browser;
  let page: Page;
  let readOnlyUrl = "";
  /** Everything that the server has sent to the current page. */
  let received = "";
  const errors: string[] = [];

  async function visit(url: string): Promise<void> {
    await page?.close();
    received = "";
    page = await browser.newPage({
      viewport: { width: 1366, height: 768 },
      reducedMotion: "reduce",
    });
    page.setDefaultTimeout(WAIT_MS);
    page.on("pageerror", (error) => errors.push(error.message));
    // Violations of the content security policy are reported here.
    page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
    page.on("websocket", (socket) =>
      socket.on("framereceived", ({ payload }) => {
        received += payload;
      }),
    );
    await page.goto(url);
  }

  async function open(...names: readonly string[]): Promise<void> {
    for (const name of names) await page.getByRole("link", { name, exact: true }).first().click();
  }
  const press = (name: string) => page.getByRole("button", { name, exact: true }).first().click();
  async function confirm(name: string): Promise<void> {
    await press(name);
    await page.getByRole("dialog").getByRole("button", { name }).click();
  }
  const region = (name: string): Locator => page.getByRole("region", { name, exact: true });
  const rows = (table: string, hasText: RegExp | string): Locator =>
    region(table).locator("tbody tr").filter({ hasText });
  const see = (name: string, hasText: RegExp | string) =>
    region(name).filter({ hasText }).waitFor();
  async function type(command: string): Promise<void> {
    await page.locator(".xterm textarea:focus").waitFor({ state: "attached" });
    await page.keyboard.type(`${command}\n`);
  }
  /** Requests a path behind the service's Open link, until the given release responds. */
  async function request(path: string, release: string): Promise<void> {
    const url = await page.getByRole("link", { name: "Open" }).getAttribute("href");
    await until(
      WAIT_MS,
      `release ${release} at ${url}`,
      async () => (await (await fetch(`${url}${path}`)).text()) === `release ${release}`,
    );
  }

  before(async () => {
    cluster = new RemoteCluster();
    browser = await openBrowser();
    await cluster.start();
    const { url, lookUrl } = await cluster.serveDashboard("tcp");
    readOnlyUrl = lookUrl;
    await visit(url);
  });
  afterEach(() => expect(errors.splice(0)).to.deep.equal([]));
  after(async () => {
    await browser?.close();
    await cluster?.stop();
  });

  it("finds why a service is crashing", async () => {
    await open("Services");
    await rows("Services", "crash loop").getByRole("link", { name: "mailer" }).click();
    await see("Last failure", /exit \(3\).*SMTP_HOST is not set/);
    expect(await page.title()).to.equal("mailer · tcp · Skein");
    expect(await page.getByRole("link", { name: "Learn" }).count()).to.equal(0);
    await open("Alerts");
    await see("Problems", "mailer");
    await see("Webhooks", "team");
  });

  it("lists a job's runs, also silent ones, and reads the log of an earlier one", async () => {
    await open("Services", "backup");
    await rows("Runs", "failed").waitFor();
    for (const run of [0, 1]) {
      await confirm("Run now");
      await rows("Runs", "complete").nth(run).waitFor();
    }
    await rows("Runs", "exit (2)").getByRole("link", { name: "Log" }).click();
    await see("Log of backup", /\d\d:\d\d:\d\d backup\.\d no space for the dump/);
  });

  it("finds the fullest disk", async () => {
    await open("Nodes");
    await rows("Nodes", /% of \d+ core.*% of .*% of /)
      .nth(2)
      .waitFor();
    await press("Disk");
    await page.locator("[aria-sort=descending]").waitFor();
    const names = await region("Nodes").getByRole("link").allTextContents();
    const cells = await region("Nodes").locator("td:nth-child(5)").allTextContents();
    const percents = cells.map((text) => Number.parseInt(text, 10));
    expect(percents).to.deep.equal(percents.toSorted((a, b) => b - a));
    for (const { name, directory } of cluster.machines) {
      const { blocks, bavail } = statfsSync(directory);
      // Other programs write to these disks, too.
      expect(percents[names.indexOf(name)], name).to.be.closeTo(100 * (1 - bavail / blocks), 10);
    }
  });

  it("lists a worker's volumes, and images, networks, secrets and certificates", async () => {
    await open("Resources");
    const expected = {
      Volumes: /uploadshost-2[\d.]+ (Ki)?B/,
      Backups: /uploadshost-2[\d.]+ (Ki)?Boff/,
      Images: /tiny:v1[0-9a-f]{12}cluster.*site/,
      Networks: /shop_defaultoverlay.*shop_web/,
      Secrets: /site-tls.*site/,
      Certificates: /site-tls39 days left/,
    };
    for (const [name, text] of Object.entries(expected)) {
      await open(name);
      await rows(name, text).waitFor();
      await page.getByText("Data is missing from").first().waitFor({ state: "detached" });
    }
  });

  it("follows, searches and downloads a log", async () => {
    await open("Services", "shop_web", "Logs");
    await see("Log of shop_web", HOSTILE_TEXT);
    await request("cart", "two");
    await see("Log of shop_web", "shop_web.1 served /cart");
    await page.getByRole("searchbox").fill("RELEASE");
    await page.getByText("2 matching lines").waitFor();
    const [download] = await Promise.all([page.waitForEvent("download"), press("Download")]);
    expect(readFileSync(await download.path(), "utf8")).to.match(
      /^\S+Z shop_web.1 \| release one\n\S+Z shop_web.1 \| release two\n$/,
    );
  });

  it("runs top in a terminal, whose code is loaded only then", async () => {
    await open("Services", "shop_web");
    await rows("Tasks", /\d%[\d.]+ MiB/).waitFor();
    await Promise.all([page.waitForRequest("**/xterm.js"), open("Terminal")]);
    const terminal = "Terminal in shop_web.1";
    await type("top; printf '\\033[38;2;200;220;10m%s apples\\n' $((6 * 7))");
    await see(terminal, /load average.*PID/);
    await page.keyboard.press("q");
    await page.locator('.xterm-rows [style*="rgb(200, 220, 10)"]', { hasText: "42" }).waitFor();
    expect(await listViolations(page)).to.deep.equal([]);
    await type(
      "s=$(stty size); echo $((7 * 7)) pears; " +
        'while [ "$s" = "$(stty size)" ]; do sleep .1; done; exit',
    );
    await see(terminal, "49 pears");
    await page.setViewportSize({ width: 1200, height: 700 });
    await page.getByText("The session has ended").waitFor();
  });

  it("sends the values of variables only on request", async () => {
    await open("Services", "shop_web", "Versions");
    await rows("Versions", /^2.*DB_PASSWORD changed/).waitFor();
    await open("Overview");
    await page.getByRole("button", { name: "Show 2 variables" }).waitFor();
    expect(received).to.not.contain(PASSWORD);
    await press("Show 2 variables");
    await page.getByText(`DB_PASSWORD=${PASSWORD}-two`).waitFor();
  });

  it("rolls back a deployment", async () => {
    await open("Services", "Stack shop");
    await confirm("Roll back");
    await rows("Revisions", /^3.*rolled back to 1/).waitFor();
    await open("shop_web");
    await request("", "one");
  });

  it("sends no variables to a read-only link", async () => {
    await visit(readOnlyUrl);
    await open("Services", "Stack shop");
    await see("Revisions", "current");
    await open("shop_web");
    await page.getByText("2, hidden on a read-only link").waitFor();
    await see("Ended tasks", "shutdown");
    await open("Versions");
    await see("Versions", "Variables changed");
    await open("Resources", "Secrets");
    await page.getByText("Cannot list secrets: this link is read-only").waitFor();
    expect(received)
      .to.contain("shop_web")
      .and.not.contain(PASSWORD)
      .and.not.contain("DB_PASSWORD");
  });

  for (const context of ["ssh", "viewer"] as const) {
    it(`shows a worker's volumes, usage and logs through the context ${context}`, async () => {
      await visit((await cluster.serveDashboard(context)).url);
      await open("Resources");
      await rows("Volumes", "uploads").getByRole("link", { name: "host-2" }).click();
      await rows("Tasks", /shop_web.1.*\d MiB[\d.]+ \w*B/)
        .getByRole("link", { name: "Log" })
        .click();
      await see("Log of shop_web.1", /:\d\d (shop_web.1 )?\s*release one/);
      if (context === "viewer")
        return page.getByRole("navigation").getByText("read-only").waitFor();
      await open("Terminal");
      await type("echo $((6 * 7)) apples; exit");
      await see("Terminal in shop_web.1", "42 apples");
    });
  }
});
