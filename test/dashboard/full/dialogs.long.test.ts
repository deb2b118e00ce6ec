/** The dialogs of a real cluster say what its commands say, and act on what they showed. */
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "chai";
import type { Browser, Locator, Page } from "playwright-core";
import { SHORT_MONITOR, Shell, SKEIN } from "../../cli/support/shell.ts";
import { listViolations, openBrowser } from "../browser.ts";

const SECRET_VALUE = "hunter2";

describe("dashboard: the dialogs of a real cluster", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const stateDir = shell.stateDir("one");
  let browser: Browser;
  let page: Page;
  let links: { readonly url: string; readonly lookUrl: string };
  const errors: Error[] = [];

  const tryCommand = (...args: readonly string[]) =>
    shell.skein(["--state-dir", stateDir, ...args]);
  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await tryCommand(...args);
    expect(code, `skein ${args.join(" ")}: ${err}`).to.equal(0);
    return out + err;
  }

  async function deploy(release: number): Promise<void> {
    const file = join(dirname(stateDir), "compose.json");
    const deploy = { update_config: { monitor: "0s" } };
    const program = { image: "host", command: ["sleep", "600"], deploy };
    const services = {
      web: { ...program, environment: { RELEASE: `r${release}` }, secrets: ["key"] },
      db: { ...program, volumes: ["data:/data"] },
    };
    const secrets = { key: { content: `${SECRET_VALUE}-${release}` } };
    writeFileSync(file, JSON.stringify({ services, secrets, volumes: { data: {} } }));
    await skein("stack", "deploy", "-c", file, "shop");
  }

  const dialog = (): Locator => page.getByRole("dialog");
  const visit = (path: string) => page.goto(new URL(path, links.url).href);
  const see = (where: Locator, text: RegExp | string) =>
    where.filter({ hasText: text }).first().waitFor();
  const press = (name: string, within: Page | Locator = page) =>
    within.getByRole("button", { name, exact: true }).first().click();
  const submit = (): Locator => dialog().locator("[type=submit]");
  const revision = (number: number): Locator =>
    page
      .getByRole("row")
      .filter({ has: page.getByRole("cell", { name: String(number), exact: true }) });
  async function confirm(): Promise<void> {
    await submit().click();
    await dialog().waitFor({ state: "detached" });
  }
  /** The dialog's warnings, once its dry run has ended. */
  async function readWarnings(): Promise<string> {
    await dialog().locator("[type=submit]:enabled").waitFor();
    return (await dialog().locator(".data-warning").allTextContents()).join("\n");
  }

  before(async () => {
    browser = await openBrowser();
    // `shell.skein` would add --no-dashboard.
    const up = ["up", "--detach", "--managers", "1", "--workers", "2"];
    const started = await shell.run([process.execPath, SKEIN, "--state-dir", stateDir, ...up]);
    expect(started.code, started.err).to.equal(0);
    await deploy(1);
    await deploy(2);
    links = JSON.parse(await skein("dashboard", "--json"));
    const context = await browser.newContext({ reducedMotion: "reduce" });
    context.on("weberror", (thrown) => errors.push(thrown.error()));
    page = await context.newPage();
    await page.goto(links.url);
    await page.locator(".link.live").waitFor();
  });
  afterEach(() => expect(errors).to.deep.equal([]));
  after(async () => {
    await browser?.close();
    await shell.close();
  });

  it("marks the version that crashed, and asks before it goes back to it", async () => {
    const flags = [...SHORT_MONITOR, "--update-failure-action", "rollback"];
    await skein("service", "create", "--name", "api", ...flags, "host", "sleep", "600");
    await tryCommand("update", "--update-monitor", "3s", "--args", "false", "api");
    await visit("/service/api/versions");
    await see(page.getByRole("row"), /^2 failed/);
    expect(await skein("service", "history", "api")).to.match(/until [^)]*, failed\)/);

    await press("Roll back");
    const warnings = await readWarnings();
    await see(dialog(), /To version 2 \(ID \d+, failed\).*Arguments changed.*Undo the rollback\?/s);
    expect(await listViolations(page)).to.deep.equal([]);
    await submit().click();
    await dialog().locator("[type=checkbox]:invalid").waitFor();
    await press("Cancel");
    expect((await skein("service", "history", "api")).match(/^version/gm)).to.have.length(3);

    // On the machine of the failed update, the command would stop.
    const env = { XDG_STATE_HOME: join(shell.home, "other-machine") };
    const rollback = ["--state-dir", stateDir, "rollback", "--detach", "api"];
    const { err: printed } = await shell.skein(rollback, { env });
    expect(warnings).to.include("was a rollback").and.include("failed when it was deployed");
    for (const line of warnings.split("\n")) expect(printed).to.include(line);
    await skein("rm", "api");
  });

  it("says that a service has changed while its dialog was open", async () => {
    await visit("/service/shop_web");
    await press("Roll back");
    await see(dialog(), /To version 1 .*key changed from shop_key-2 to shop_key/s);
    expect(await dialog().textContent()).to.not.match(new RegExp(`${SECRET_VALUE}|r1|SecretID`));
    await skein("scale", "shop_web=2");
    await see(page.locator(".subject"), "version 3");
    await see(dialog(), "To version 1 ");

    await submit().click();
    await see(dialog(), /changed since the preview.*To version 2 .*Replicas 2 → 1/s);
    expect((await skein("service", "history", "shop_web")).match(/^version/gm)).to.have.length(3);
    await confirm();
    await see(page.locator(".subject"), "1 of 1 replica, version 4");
  });

  it("lists the changes of a stack's rollback, and the services that left a revision", async () => {
    await visit("/stack/shop");
    await see(revision(2), "current");
    await press("Roll back", revision(1));
    await readWarnings();
    const lines = await dialog().locator("pre").textContent();
    expect(lines).to.include("secret key changed from shop_key-2 to shop_key");
    await press("Cancel");
    expect(await skein("stack", "rollback", "--to", "1", "shop")).to.include(lines);

    await see(revision(3), "current");
    await skein("rollback", "shop_web");
    await see(revision(3), "shop_web changed since");
    await press("Roll back", revision(3));
    await confirm();
    await see(revision(4), "current");
  });

  it("asks what skein scale asks, and has no command for an empty field", async () => {
    await skein("exec", "shop_db.1", "sh", "-c", 'echo row > "/data/table"');
    await visit("/service/shop_db");
    await press("Scale");
    await page.getByLabel("Replicas").fill("");
    await see(dialog(), "Enter a whole number");
    expect(await dialog().textContent()).to.not.include("skein");
    expect(await submit().isDisabled()).to.equal(true);

    await page.getByLabel("Replicas").fill("999999999");
    await see(dialog().locator(".bad"), "Cannot");
    expect(await submit().isDisabled()).to.equal(true);

    await page.getByLabel("Replicas").fill("2");
    await see(dialog(), /empty copy.*Go on anyway\?/s);
    const [, effect] = /takes something away:\n(.*)/.exec(await readWarnings()) ?? [];
    expect((await tryCommand("scale", "shop_db=2")).err).to.include(effect);
    await dialog().getByRole("checkbox").check();
    await confirm();
    await see(page.locator(".subject"), "of 2 replicas");
    await skein("scale", "shop_db=1");
  });

  it("warns of a volume before it drains a paused node", async () => {
    const tasks = await skein("service", "ps", "--filter", "desired-state=running", "shop_db");
    const [node = ""] = /worker-\d/.exec(tasks) ?? [];
    await skein("node", "update", "--availability", "pause", node);
    await visit(`/node/${node}`);
    await press("Drain");
    const warnings = await readWarnings();
    expect(warnings).to.include(`Volume shop_data stays on ${node}, so tasks of shop_db wait.`);
    expect(await skein("node", "ls")).to.match(new RegExp(`${node} +ready +pause`));

    expect(await skein("node", "update", "--availability", "drain", node)).to.include(warnings);
    await submit().click();
    await see(dialog(), "changed since the preview");
    await press("Cancel");
    await press("Activate");
    await confirm();
    await see(page.locator(".subject"), ", active,");
  });

  it("shows the refusal to demote the last manager, and the plan of a rebalance", async () => {
    await visit("/node/manager-1");
    await press("Demote");
    await see(dialog().locator(".bad"), "last manager");
    expect(await submit().isDisabled()).to.equal(true);

    await visit("/service/shop_web");
    await press("Rebalance");
    await see(dialog(), (await skein("rebalance", "shop_web")).trim());
    await press("Cancel");
  });

  it("makes a new tab read-only while a read-only tab is open, and changes no other", async () => {
    const open = async (url: string): Promise<Page> => {
      const tab = await page.context().newPage();
      await tab.goto(url);
      await tab.locator(".link.live").waitFor();
      return tab;
    };
    const { origin } = new URL(links.url);
    const earlier = await open(origin);
    await open(links.lookUrl);
    for (let count = 0; count < 4; count += 1) {
      const tab = await open(origin);
      await see(tab.getByRole("navigation"), "read-only");
      await tab.close();
    }
    for (const tab of [page, earlier])
      expect(await tab.getByRole("navigation").first().textContent()).to.not.include("read-only");
  });
});
