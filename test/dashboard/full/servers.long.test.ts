/** A dashboard for servers: containers, a read-only context, and HAProxy in front of it. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import type { Browser, Locator, Page } from "playwright-core";
import { waitForExit } from "../../cli/support/shell.ts";
import { BUSYBOX, needContainerNetworks } from "../../images/busybox.ts";
import { tinyArchive, tinyImage, tinyLayer } from "../../images/support/tiny-image.ts";
import { findFreePort } from "../../support/free-port.ts";
import { until } from "../../support/wait.ts";
import { listViolations, openBrowser } from "../browser.ts";
import { type DashboardLinks, PASSWORD, RemoteCluster, WAIT_MS } from "../remote-cluster.ts";

const HAPROXY = findHostTool("haproxy");
/** Proxies close a connection that is idle for this long. Most wait for a minute. */
const IDLE_MS = 25_000;
/** Prints whatever a terminal adds to /inbox. */
const PROGRAM = "echo box is up; echo a warning >&2; : >/inbox; exec tail -f /inbox";

describe("dashboard: containers on servers, behind a proxy", function () {
  this.timeout(240_000);
  let cluster: RemoteCluster;
  let browser: Browser;
  let proxy: ChildProcess | undefined;
  let proxyConfig = "";
  let full: DashboardLinks;
  let viewer: DashboardLinks;
  /** The proxy's ports. It adds TLS to the dashboard of the full context. */
  const ports = { full: 0, viewer: 0 };
  const errors: string[] = [];

  async function createContainers(): Promise<void> {
    const tools = ["sh", "tail", "ls", "sleep"].map((name) => {
      return { name: `bin/${name}`, type: "symlink", linkname: "busybox" } as const;
    });
    const layer = await tinyLayer(
      { name: "bin", type: "directory", mode: 0o755 },
      { name: "bin/busybox", mode: 0o755, data: readFileSync(BUSYBOX) },
      ...tools,
    );
    const archive = await buffer(tinyArchive(tinyImage([layer]), "box:v1"));
    await cluster.skein("image", "load", cluster.write("box.tar", archive));
    const create = ["service", "create", "--env", `TOKEN=${PASSWORD}`, "--log-opt", "env=TOKEN"];
    const global = ["--name", "agent", "--mode", "global", "--tty"];
    const onWorker = ["--name", "box", "--constraint", "node.hostname==host-2"];
    for (const flags of [global, onWorker]) {
      await cluster.skein(...create, ...flags, "box:v1", "sh", "-c", PROGRAM);
    }
  }

  function writeProxyConfig(): string {
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=proxy";
    const pem = execFileSync("openssl", [...request.split(" "), "-keyout", "-"], { stdio: "pipe" });
    const lines = [
      ...["defaults", "mode http", "timeout connect 5s"],
      ...["client", "server", "tunnel"].map((side) => `timeout ${side} ${IDLE_MS}ms`),
      "listen full",
      `bind 127.0.0.1:${ports.full} ssl crt ${cluster.write("proxy.pem", pem)}`,
      `server dashboard ${new URL(full.url).host}`,
      "listen viewer",
      `bind 127.0.0.1:${ports.viewer}`,
      `server dashboard ${new URL(viewer.url).host}`,
    ];
    return cluster.write("haproxy.cfg", `${lines.join("\n")}\n`);
  }

  async function startProxy(): Promise<void> {
    proxy = spawn(HAPROXY, ["-f", proxyConfig], { stdio: "ignore" });
    await until(WAIT_MS, "the proxy", () => fetch(`http://127.0.0.1:${ports.viewer}/`));
  }

  async function stopProxy(): Promise<void> {
    if (proxy?.kill()) await waitForExit(proxy);
  }

  async function visit(url: string): Promise<Page> {
    const page = await browser.newPage({ ignoreHTTPSErrors: true, reducedMotion: "reduce" });
    page.setDefaultTimeout(WAIT_MS);
    page.on("pageerror", (error) => errors.push(error.message));
    await page.goto(url);
    return page;
  }

  const visitFull = (path: string): Promise<Page> =>
    visit(`https://skein.localhost:${ports.full}${path}${new URL(full.url).hash}`);
  const region = (page: Page, name: string): Locator =>
    page.getByRole("region", { name, exact: true });
  async function open(page: Page, ...names: readonly string[]): Promise<void> {
    for (const name of names) await page.getByRole("link", { name, exact: true }).first().click();
  }
  async function run(page: Page, command: string, output: RegExp | string): Promise<void> {
    await page.locator(".xterm textarea:focus").waitFor({ state: "attached" });
    await page.keyboard.type(`${command}\n`);
    await page.locator(".xterm-rows").filter({ hasText: output }).waitFor();
  }

  before(async function () {
    needContainerNetworks(this);
    if (process.getuid?.() !== 0 || HAPROXY === "") skip(this, "it needs root and haproxy");
    cluster = new RemoteCluster();
    browser = await openBrowser();
    await cluster.start();
    await createContainers();
    [ports.full, ports.viewer] = [await findFreePort(), await findFreePort()];
    full = await cluster.serveDashboard("tcp", "--allow-host", `skein.localhost:${ports.full}`);
    viewer = await cluster.serveDashboard(
      "viewer",
      "--allow-host",
      `view.localhost:${ports.viewer}`,
    );
    proxyConfig = writeProxyConfig();
    await startProxy();
  });
  afterEach(async () => {
    await Promise.all(browser.contexts().map((context) => context.close()));
    expect(errors.splice(0)).to.deep.equal([]);
  });
  after(async () => {
    await browser?.close();
    await stopProxy();
    await cluster?.stop();
  });

  it("follows a container's log, and opens a shell in its file system", async () => {
    const [logs, shell] = [await visitFull("/service/box/logs"), await visitFull("/service/box")];
    await region(logs, "Log of box").getByText("a warning").waitFor();
    await open(shell, "Terminal");
    await run(shell, "ls -1 /bin; echo $((6 * 7)) apples >>/inbox", /busybox\s*ls\s*sh\s*sleep/);
    await region(logs, "Log of box").filter({ hasText: "box.1 42 apples" }).waitFor();
    await logs.getByRole("searchbox").fill("APPLES");
    await logs.getByText("Search done: 1 matching line.").waitFor();
    expect(await listViolations(logs)).to.deep.equal([]);
    await shell.keyboard.type("exit\n");
    await shell.getByText("The session has ended").waitFor();
  });

  it("shows the log and a shell of one task of a global service with a TTY", async () => {
    const page = await visitFull("/service/agent");
    await open(page, "agent.host-3", "Terminal");
    await run(page, "echo only here >>/inbox; echo $((6 * 7)) apples", "42 apples");
    await open(page, "Logs");
    await page.getByText("3 lines.").waitFor();
    const log = await page.locator(".log-lines").innerText();
    expect(log.match(/agent\.\S+/g)).to.deep.equal(Array(3).fill("agent.host-3"));
    expect(log).to.contain("only here");
  });

  it("keeps an idle terminal open for longer than the proxy waits", async () => {
    const page = await visitFull("/task/box.1/terminal");
    await run(page, "kept=pears; echo $((6 * 7)) apples", "42 apples");
    await page.waitForTimeout(IDLE_MS + 5000);
    await run(page, "echo 49 $kept", "49 pears");
  });

  it("resumes a log after the proxy's restart, and says that a terminal cannot", async () => {
    const logs = await visitFull("/service/box/logs");
    const shell = await visitFull("/task/box.1/terminal");
    await run(shell, "echo before >>/inbox; echo $((6 * 7)) apples", "42 apples");
    await region(logs, "Log of box").getByText("before").waitFor();
    await stopProxy();
    await shell.getByText("A terminal cannot resume").waitFor();
    await logs.getByText("Interrupted, reconnecting").waitFor();
    await startProxy();
    await shell.getByText("no connection").waitFor({ state: "detached" });
    await shell.getByRole("button", { name: "New shell" }).click();
    await run(shell, "echo after >>/inbox; echo $((7 * 7)) pears", "49 pears");
    await region(logs, "Log of box").getByText("after").waitFor();
    const log = await region(logs, "Log of box").innerText();
    expect(log.match(/box is up|before|after/g)).to.deep.equal(["box is up", "before", "after"]);
  });

  it("gives a read-only context logs and searches, but no terminal or variable", async () => {
    const [link = ""] = viewer.forwardedUrls ?? [];
    const page = await visit("about:blank");
    let received = "";
    page.on("websocket", (socket) =>
      socket.on("framereceived", ({ payload }) => {
        received += payload;
      }),
    );
    await page.goto(link);
    await page.getByRole("navigation").getByText("read-only").waitFor();
    await open(page, "Services", "box");
    await region(page, "Tasks").getByText("running").waitFor();
    expect(await page.getByRole("link", { name: "Terminal" }).count()).to.equal(0);
    expect(await page.getByRole("button", { name: /Scale|Restart/ }).count()).to.equal(0);
    await open(page, "Logs");
    await page.getByRole("searchbox").fill("warning");
    await page.getByText("Search done: 1 matching line.").waitFor();
    await region(page, "Log of box").filter({ hasText: "box.1 a warning" }).waitFor();
    await page.goto(`${new URL(link).origin}/task/box.1/terminal`);
    await region(page, "Terminal in box.1").getByText("this link is read-only").first().waitFor();
    expect(received).to.contain("a warning").and.not.contain(PASSWORD);
  });

  it("refuses another name of the proxy, and says how to allow it", async () => {
    const page = await visit(`http://other.localhost:${ports.viewer}/`);
    await page.getByText(`skein dashboard --allow-host other.localhost:${ports.viewer}`).waitFor();
  });
});
