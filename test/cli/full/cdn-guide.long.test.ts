/** Follows docs/guides/cdn.md with a real HAProxy, on a cluster of its own. */
import { spawnSync } from "node:child_process";
import { killProcess } from "@skein/common/system/process/kill";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { until } from "../../support/wait.ts";
import { ManualShell } from "../support/manual-shell.ts";

const WAIT_MS = 60_000;

describe("behind a load balancer", function () {
  this.timeout(300_000);
  let shell: ManualShell;
  /** The guide's service `plain`, at the worker. Each test builds on the previous one. */
  let url: string;

  before(async function () {
    if (spawnSync("sh", ["-c", "haproxy -v && curl -V && openssl version"]).status !== 0) {
      skip(this, "haproxy, curl or openssl is not installed");
    }
    shell = new ManualShell();
    await shell.run("skein up --detach --no-dashboard --managers 1 --workers 1");
  });
  after(async () => {
    await shell?.run("! [ -e haproxy.pid ] || kill $(cat haproxy.pid)");
    await shell?.close();
  });

  /** Waits until the command prints this. */
  function expectOutput(command: string, expected: string): Promise<boolean> {
    return until(WAIT_MS, command, async () => {
      const output = await shell.run(command);
      if (output.includes(expected)) return true;
      throw new Error(`${command} printed: ${output}`);
    });
  }

  it("docs/guides/cdn.md", async () => {
    await shell.runPage("docs/guides/cdn.md");
    const [node] = JSON.parse(await shell.run("skein node inspect worker-1"));
    const [service] = JSON.parse(await shell.run("skein service inspect plain"));
    url = `http://${node.Status.Addr}:${service.Endpoint.Ports[0].PublishedPort}`;
  });

  it("rejects invalid settings, and logs no health check", async () => {
    const refused = await shell.run("! skein swarm update --trusted-proxies '' 2>&1");
    expect(refused).to.include("--proxy-protocol needs --trusted-proxies");
    expect(await shell.run("skein logs --access plain secure")).not.to.include("skein-health");
  });

  it("fails the health check of a drained node", async () => {
    const check = `curl -s ${url}/skein-health`;
    await shell.run("skein node update --availability drain worker-1");
    await expectOutput(check, "503");
    await shell.run("skein node update --availability pause worker-1");
    await expectOutput(check, "200");
  });

  it("ends a redirect loop for a trusted proxy only", async function () {
    if (process.getuid?.() !== 0) skip(this, "port 80 needs root");
    await shell.run("skein update secure --domain shop.example:3000 --detach");
    const { hostname } = new URL(url);
    const headers = "-H 'Host: shop.example' -H 'X-Forwarded-Proto: https'";
    const curl = `curl -si ${headers} http://${hostname}/ --interface`;
    await expectOutput(`${curl} 127.0.0.2`, "127.0.0.2 https");
    expect(await shell.run(`${curl} 127.0.0.7`)).to.match(
      /^HTTP\/1.1 308 [^]*\nSkein-Error: .*127\.0\.0\.7.*--trusted-proxies/,
    );
  });

  it("serves on while its health check fails before a stop", async () => {
    await expectOutput(`curl -s ${url}/`, "127.0.0.1 http");
    const { nodes } = JSON.parse(await shell.run("cat .local/state/skein/default/cluster.json"));
    const pid = nodes.find(({ name }: { name: string }) => name === "worker-1").pids.worker;
    killProcess(pid, "SIGTERM");
    await expectOutput(
      `curl -s ${url}/skein-health ${url}/`,
      "503 Service Unavailable\n127.0.0.1 http",
    );
    await expectOutput(`kill -0 ${pid} || echo stopped`, "stopped");
  });

  it("keeps the settings without a leader, and is unhealthy until it has its keys", async () => {
    const check = `curl -s ${url}/skein-health`;
    await shell.run("skein kill manager-1 --no-timeline && skein start worker-1");
    await expectOutput(`${check} -i`, "no-store\r\n\r\n503");
    await shell.run("skein start manager-1");
    await expectOutput(check, "200 OK");
    await shell.run("skein swarm update --shutdown-delay 0s");
  });
});
