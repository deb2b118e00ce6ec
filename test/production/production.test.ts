/** Runs docs/operations/production.md on three servers, with sshd, PostgreSQL and Pebble. */
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { request } from "node:https";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { findHostTool } from "@skein/worker/engine/tool";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { HAS_PEBBLE, Pebble } from "../support/pebble.ts";
import { Server } from "../support/server.ts";
import { pause, until } from "../support/wait.ts";
import * as materials from "./materials.ts";

const ROOT = findPackageRoot();
const PAGE = readFileSync(join(ROOT, "docs/operations/production.md"), "utf8");
const DOMAIN = "shop.example";
const DEADLINE_MS = 120_000;
const POLL_MS = 250;
/** A certificate is renewed after two thirds of this. */
const CERTIFICATE_SECONDS = 30;

/** Returns the code blocks of a section of the page. */
function readBlocks(heading: string, language = "sh"): readonly string[] {
  const section = PAGE.split("\n## ").find((part) => part.startsWith(`${heading}\n`)) ?? "";
  const blocks = [...section.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, "gs"))];
  expect(blocks, heading).not.to.have.length(0);
  return blocks.map(([, block = ""]) => block);
}

interface Alert {
  readonly status: string;
  readonly problems: readonly { readonly kind: string; readonly subject: string }[];
}

describe("running an app in production", function () {
  this.timeout(3 * DEADLINE_MS);
  const hosts = new BridgedHosts(3);
  /** The address of the user's machine, of Pebble and of the webhook. */
  const outside = hosts.address(254);
  const servers: Server[] = [];
  let home = "";
  let pebble: Pebble | undefined;
  let authority = "";

  const alerts: Alert[] = [];
  const webhook = createHttpServer((incoming, response) => {
    void json(incoming).then((alert) => response.end(String(alerts.push(alert as Alert))));
  });

  /** Pebble validates through this relay, so the test knows when an order is halfway done. */
  let onValidation: (() => Promise<unknown>) | undefined;
  const relay = createServer({ allowHalfOpen: true }, (client) => {
    client.on("error", () => undefined);
    void (onValidation?.() ?? Promise.resolve()).finally(() => {
      const node = connect(80, hosts.address(2)).on("error", () => client.destroy());
      client.pipe(node).pipe(client);
    });
  });

  const withAddresses = (script: string) =>
    script.replace(/10\.0\.0\.(\d)/g, (_, at) => hosts.address(Number(at)));

  /** Runs commands on the user's machine, and returns their stdout and stderr. */
  async function laptop(script = ""): Promise<string> {
    const PATH = `${home}/bin:${ROOT}/packages/cli/bin:${process.env["PATH"]}`;
    const env = { PATH, HOME: home, TMPDIR: home, SKEIN_BACKUP_PASSPHRASE: "open sesame 1234" };
    const args = ["-ec", `exec 2>&1\n${withAddresses(script)}`];
    const ran = promisify(execFile)("sh", args, { env, cwd: join(home, "app") });
    const { stdout } = await ran.catch((error) => {
      throw new Error(`${script}\n${error.stdout}`);
    });
    return stdout;
  }

  async function startSshd(server: Server): Promise<void> {
    const options = `-h ${home}/key -o AuthorizedKeysFile=${home}/key.pub -o StrictModes=no`;
    // With another home, the login shell does not run this machine's startup files.
    const login = "-o UsePAM=no -o SetEnv=HOME=/run";
    await server.sh(`mkdir -p /run/sshd; /usr/sbin/sshd -f /dev/null ${login} ${options}`);
  }

  /** Without `ca`, the certificate is not checked. */
  async function get(at: number, ca?: string): Promise<{ body: string; serial: string }> {
    const target = { host: hosts.address(at), servername: DOMAIN, path: "/cgi-bin/orders" };
    const tls = ca === undefined ? { rejectUnauthorized: false } : { ca };
    const signal = AbortSignal.timeout(60_000);
    const sent = request({ ...target, ...tls, headers: { host: DOMAIN }, agent: false, signal });
    const [response] = await once(sent.end(), "response");
    const serial = (response.socket as TLSSocket).getPeerCertificate().serialNumber;
    return { serial, body: `${response.statusCode} ${(await text(response)).trim()}` };
  }

  function poll<T>(what: string, check: Parameters<typeof until<T>>[2]): Promise<T> {
    return until<T>(DEADLINE_MS, what, async () => {
      await pause(POLL_MS);
      return check();
    });
  }

  /** Returns the distinct responses of the second and third server during `work`. */
  async function responsesDuring(work: () => Promise<unknown>): Promise<readonly string[]> {
    const responses = new Set<string>();
    const over = new AbortController();
    const loads = [2, 3].map(async (at) => {
      for (let isLast = false; !isLast; await pause(100)) {
        isLast = over.signal.aborted;
        responses.add(await get(at).then(({ body }) => body, String));
      }
    });
    try {
      await work();
    } finally {
      over.abort();
      await Promise.all(loads);
    }
    return [...responses];
  }

  /** Kills the leader at the next order's validation. Returns a function that waits for that. */
  async function armLeaderKill(): Promise<() => Promise<unknown>> {
    const leader = await poll("a leader", async () => {
      const { leader } = JSON.parse(await laptop("skein status --json"));
      return servers[Number(leader?.name.at(-1)) - 1];
    });
    let killed: Promise<unknown> | undefined;
    onValidation = () => (killed ??= leader.sh("kill -9 $(pgrep -f 'skein-[m]anager')"));
    return () => poll("an order", () => killed?.then(() => true));
  }

  function waitForManagers(): Promise<unknown> {
    return poll("three managers", async () => {
      return (await laptop("skein node ls")).match(/ready .*(leader|reachable)/gi)?.length === 3;
    });
  }

  before("three servers and a laptop", async function () {
    needContainerNetworks(this);
    if (!HAS_PEBBLE || !materials.HAS_POSTGRES || !existsSync("/usr/sbin/sshd")) {
      console.log("    skipped: this machine lacks pebble, postgresql or openssh-server");
      this.skip();
    }
    home = mkdtempSync(join(tmpdir(), "skein-laptop-"));
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(home, "key")]);
    const ssh = `-F /dev/null -i ${home}/key -o UserKnownHostsFile=${home}/known_hosts`;
    const trust = "-o StrictHostKeyChecking=accept-new";
    materials.writeFiles(home, {
      "bin/ssh": `#!/bin/sh\nexec ${findHostTool("ssh")} ${ssh} ${trust} "$@"`,
      "app/compose.yml": readBlocks("Deploy", "yaml").join(""),
      hosts: `127.0.0.1 localhost\n${hosts.address(2)} ${DOMAIN}\n`,
    });
    await hosts.make();
    for (const at of [1, 2, 3]) {
      const server = new Server(`server-${at}`, hosts, at);
      servers.push(server);
      await server.sh(`mount --bind ${home}/hosts /etc/hosts`);
      await startSshd(server);
    }
    await once(webhook.listen(0, outside), "listening");
    await once(relay.listen(80, outside), "listening");
    pebble = new Pebble(outside);
    pebble.setHosts({ [DOMAIN]: outside });
    authority = await pebble.start(CERTIFICATE_SECONDS);
  });
  afterEach("logs of a failure", async function () {
    if (this.currentTest?.state !== "failed") return;
    for (const { log } of servers) console.log(log.split("\n").slice(-30).join("\n"));
    console.log(await laptop("skein status; skein logs --tail 10 shop").catch(String));
  });
  after(async () => {
    pebble?.stop();
    webhook.close();
    relay.close();
    for (const server of servers) await server.remove();
    await hosts.remove();
    if (home !== "") rmSync(home, { recursive: true, force: true });
  });

  it("takes ten commands", () => {
    const sections = ["Create the cluster", "Connect", "Deploy", "Add alerts and backups"];
    const lines = sections
      .flatMap((heading) => readBlocks(heading))
      .join("")
      .trim()
      .split("\n");
    const joins = 2;
    expect(lines.length + joins).to.equal(10);
  });

  it("creates the cluster, and connects over SSH", async () => {
    const [first, ...others] = servers as [Server, ...Server[]];
    const [, install, ...commands] = withAddresses(readBlocks("Create the cluster").join("")).split(
      "\n",
    );
    // The checkout stands in for the unpacked package, and `startNode` for systemd.
    await first.sh(`cd /run; ln -s ${ROOT} package; ${install}`);
    await first.startNode();
    const output = await first.sh(commands.join("\n"));
    const line = [...output.matchAll(/\(cd .*\)/g)].at(-1)?.[0].replace(/\)$/, " --no-service)");
    for (const server of others) {
      const [, join = ""] = /then run: (.*)/.exec(await server.sh(`! ${line}`)) ?? [];
      await server.startNode();
      expect(await server.sh(join)).to.include("joined as a manager");
    }
    await laptop(readBlocks("Connect")[0]);
    await waitForManagers();
    expect(await laptop("skein status")).to.match(/^Cluster shop\b/);
  });

  it("deploys, and gets a certificate although the leader is killed during the order", async () => {
    materials.writePostgresFiles(join(home, "postgres"));
    const changes = materials.POSTGRES_SETTINGS.map((line) => `--change '${line}'`).join(" ");
    await servers[0]?.sh(`tar -c -C ${home}/postgres . | docker import ${changes} - postgres:17`);
    materials.writeApp(join(home, "app"), 1, "CREATE TABLE orders AS SELECT 1 AS id");
    await laptop(readBlocks("Deploy")[0]);
    const waitForKill = await armLeaderKill();
    await laptop(`skein swarm update ${pebble?.flags.join(" ")}`);
    await waitForKill();
    for (const at of [1, 2, 3]) {
      const { body } = await poll("a certificate", () => get(at, authority));
      expect(body).to.equal("200 version 1, 1 orders");
    }
  });

  it("renews it although the leader is killed again, and drops no request", async () => {
    const responses = await responsesDuring(async () => {
      await waitForManagers();
      const waitForKill = await armLeaderKill();
      await waitForKill();
      const { serial } = await get(2);
      await poll("a new certificate", async () => (await get(2, authority)).serial !== serial);
      await waitForManagers();
    });
    expect(responses).to.deep.equal(["200 version 1, 1 orders"]);
  });

  it("keeps the old version after a failed migration, and releases the fix", async () => {
    const [deploy, rollback] = readBlocks("Release a new version");
    materials.writeApp(join(home, "app"), 2, "ALTER TABLE odrers ADD note text");
    const before = await responsesDuring(async () => {
      expect(await laptop(`! ${deploy}`)).to.include('relation "odrers" does not exist');
      await laptop(rollback);
    });
    expect(before).to.deep.equal(["200 version 1, 1 orders"]);
    materials.writeApp(join(home, "app"), 3, "ALTER TABLE orders ADD note text");
    const after = await responsesDuring(() => laptop(deploy));
    expect(after).to.have.members(["200 version 1, 1 orders", "200 version 3, 1 orders"]);
    const shown = await laptop(readBlocks("Look around")[0]);
    expect(shown).to.match(/shop_migrate.*odrers.*\nshop\n$/s);
  });

  it("loses a server, and sends one alert and one resolution", async () => {
    const url = `http://${outside}:${(webhook.address() as AddressInfo).port}/ --delay 2s`;
    await laptop(readBlocks("Add alerts and backups")[0]?.replace(/https:\S+/, url));
    const [lost] = servers as [Server];
    const backups = await lost.sh("ls /var/lib/skein/backups");
    expect(backups).to.match(/\.bak$/m);
    const listAlerts = () =>
      alerts.flatMap(({ status, problems }) =>
        problems.flatMap(({ kind, subject }) =>
          kind === "node-down" ? `${status} ${subject}` : [],
        ),
      );
    // A request that the server is handling dies with it, so the load starts just afterwards.
    await lost.crash();
    const responses = await responsesDuring(async () => {
      await poll("an alert", () => listAlerts().length > 0);
      expect(await laptop("skein status")).to.match(/server-1 .* down/);
      await lost.startNode();
      await poll("its resolution", () => listAlerts().length > 1);
    });
    expect(listAlerts()).to.deep.equal(["firing server-1", "resolved server-1"]);
    expect(responses).to.deep.equal(["200 version 3, 1 orders"]);
  });

  it("restores the database from its dump", async () => {
    const sql = (statement: string) => laptop(`skein service run shop_web ./sql '${statement}'`);
    const responses = await responsesDuring(async () => {
      await laptop(readBlocks("Dump the database now")[0]);
      await sql("DELETE FROM orders");
      expect((await get(2)).body).to.equal("200 version 3, 0 orders");
      await laptop(readBlocks("Restore the database")[0]);
    });
    expect((await get(2)).body).to.equal("200 version 3, 1 orders");
    expect(["200 version 3, 0 orders", "200 version 3, 1 orders"]).to.include.members([
      ...responses,
    ]);
    expect(statSync(join(home, "app/dumps.tar.gz")).size).to.be.above(0);
  });
});
