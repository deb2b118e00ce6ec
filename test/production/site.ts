/**
 * The machines of docs/operations/production.md: three servers with sshd, the user's laptop, and
 * Pebble as the certificate authority, and a bucket. The page's own commands set them up.
 */

import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { ApiNode } from "@skein/common/api/objects";
import { must } from "@skein/common/assert";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { findJoinLine } from "../support/join-line.ts";
import { addKeys, listBlocks } from "../support/manual-blocks.ts";
import { HAS_PEBBLE, Pebble } from "../support/pebble.ts";
import { hasRestic, hasS3Server, type S3Server, startS3Server } from "../support/s3-server.ts";
import { Server } from "../support/server.ts";
import { DirectoryDisk, type ServerDisk } from "../support/server-disk.ts";
import { pause, until } from "../support/wait.ts";
import * as materials from "./materials.ts";
import { openPage } from "./pages.ts";
import { KEY_EXCHANGE } from "./ssh-server.ts";

const ROOT = findPackageRoot();
/** The guide has the dumps that the page links to. */
const PAGE = ["operations/production.md", "guides/database.md"]
  .map((path) => readFileSync(join(ROOT, "docs", path), "utf8"))
  .join("\n");
const POLL_MS = 250;
const PASSPHRASE = "open sesame 1234";
export const DOMAIN = "shop.example";
const DOMAINS = [DOMAIN, ...["www", "staging", "admin"].map((name) => `${name}.${DOMAIN}`)];
export const DEADLINE_MS = 120_000;
/** The servers' numbers. */
export const ALL: readonly number[] = [1, 2, 3];
/** The tests put the database on this server. */
export const DATABASE_AT = 2;

/** Returns the code blocks of a section of the page. */
export function readBlocks(heading: string, language = "sh"): readonly string[] {
  const section = PAGE.split("\n## ").find((part) => part.startsWith(`${heading}\n`)) ?? "";
  const blocks = [...section.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, "gs"))];
  expect(blocks, heading).not.to.have.length(0);
  return blocks.map(([, block = ""]) => block);
}

const readShop = (checkout: string) =>
  readFileSync(join(checkout, "examples/shop/compose.yml"), "utf8");

/** The shop's file with the lines that the page adds. An older release needs its own shop. */
export function readProductionCompose(checkout = ROOT): string {
  return addKeys(readShop(checkout), listBlocks(PAGE)[0]?.text ?? "");
}

export const SHOP_COMPOSE = readShop(ROOT);
export const PRODUCTION_COMPOSE = readProductionCompose();

/** Like `until`, for a check that starts a program or makes a request. */
export function poll<T>(
  what: string,
  check: Parameters<typeof until<T>>[2],
  limitMs = DEADLINE_MS,
): Promise<T> {
  return until<T>(limitMs, what, async () => {
    await pause(POLL_MS);
    return check();
  });
}

/** Adds the hooks that create and remove a site to the enclosing suite. */
export function useSite(certificateSeconds: number, site = new Site()): Site {
  before("three servers and a laptop", async function () {
    needContainerNetworks(this);
    if (!HAS_PEBBLE || !materials.HAS_POSTGRES || !existsSync("/usr/sbin/sshd") || !hasRestic()) {
      skip(this, "this machine lacks pebble, postgresql, openssh-server or restic");
    }
    await site.make(certificateSeconds);
  });
  afterEach("logs of a failure", async function () {
    if (this.currentTest?.state !== "failed") return;
    for (const { log } of site.servers) console.log(log.split("\n").slice(-30).join("\n"));
    console.log(await site.laptop("skein status; skein logs --tail 10 shop").catch(String));
  });
  after(() => site.remove());
  return site;
}

export class Site {
  readonly hosts = new BridgedHosts(ALL.length);
  /** The address of the laptop and of Pebble. */
  readonly outside = this.hosts.address(254);
  readonly servers: Server[] = [];
  /** The user's home directory on the laptop. The servers see it too. */
  home = "";
  /** The root of the certificates that Pebble issues. */
  authority = "";
  /** Runs when an order is halfway done. Pebble's validation waits for it. */
  onValidation: (() => Promise<unknown>) | undefined;
  #pebble: Pebble | undefined;
  #bucket: S3Server | undefined;
  readonly #createDisk: () => Promise<ServerDisk>;

  readonly #relay = createServer({ allowHalfOpen: true }, (client) => {
    client.on("error", () => undefined);
    void (this.onValidation?.() ?? Promise.resolve()).finally(() => {
      const node = connect(80, this.hosts.address(2)).on("error", () => client.destroy());
      client.pipe(node).pipe(client);
    });
  });

  constructor(createDisk = async (): Promise<ServerDisk> => new DirectoryDisk()) {
    this.#createDisk = createDisk;
  }

  /** The app's directory on the laptop. */
  get app(): string {
    return join(this.home, "app");
  }

  server(at: number): Server {
    return must(this.servers[at - 1], `server ${at}`);
  }

  async make(certificateSeconds: number): Promise<void> {
    const home = mkdtempSync(join(tmpdir(), "skein-laptop-"));
    this.home = home;
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(home, "key")]);
    const ssh = `-F /dev/null -i ${home}/key -o UserKnownHostsFile=${home}/known_hosts`;
    const trust = "-o StrictHostKeyChecking=accept-new";
    materials.writeFiles(home, {
      "bin/ssh": `#!/bin/sh\nexec ${findHostTool("ssh")} ${ssh} ${trust} "$@"`,
      "app/compose.yml": PRODUCTION_COMPOSE,
      hosts: `127.0.0.1 localhost\n${this.hosts.address(2)} ${DOMAINS.join(" ")}\n`,
    });
    await this.hosts.make();
    await this.#addServers();
    await once(this.#relay.listen(80, this.outside), "listening");
    this.#pebble = new Pebble(this.outside);
    this.#pebble.setHosts(Object.fromEntries(DOMAINS.map((name) => [name, this.outside])));
    this.authority = await this.#pebble.start(certificateSeconds);
  }

  async #addServers(): Promise<void> {
    for (const at of ALL) await this.#addServer(at);
  }

  /** Boots a server from an empty disk. */
  async #addServer(at: number, name = `server-${at}`): Promise<Server> {
    const { home } = this;
    const keys = `-h ${home}/key -o AuthorizedKeysFile=${home}/key.pub -o StrictModes=no`;
    // With another home, the login shell does not run this machine's startup files.
    const login = `-o UsePAM=no -o SetEnv=HOME=/run -o ${KEY_EXCHANGE}`;
    const server = new Server(name, this.hosts, at, await this.#createDisk());
    this.servers[at - 1] = server;
    await server.addStartupCommand(`cp ${home}/hosts /etc/hosts
      mkdir -p /run/sshd; /usr/sbin/sshd -f /dev/null ${login} ${keys}`);
    return server;
  }

  /** Destroys a server with its disk, and boots a new one at its address. */
  async replaceServer(at: number, name: string): Promise<Server> {
    await this.server(at).remove();
    await this.hosts.reset(at);
    return this.#addServer(at, name);
  }

  /** Destroys all servers with their disks, and boots new ones. */
  async replaceServers(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.remove()));
    this.servers.length = 0;
    for (const at of ALL) await this.hosts.reset(at);
    await this.#addServers();
  }

  /** Without an rclone that serves S3, a directory that all servers see stands in for it. */
  async startBucket(): Promise<void> {
    if (hasS3Server()) this.#bucket = await startS3Server({ address: this.outside });
    else console.log("    rclone cannot serve S3 here, so the backups go to a directory");
  }

  async remove(): Promise<void> {
    this.#pebble?.stop();
    this.#relay.close();
    await this.#bucket?.stop();
    for (const server of this.servers) await server.remove();
    await this.hosts.remove();
    if (this.home !== "") rmSync(this.home, { recursive: true, force: true });
  }

  /** Runs commands on the user's machine, and returns their stdout and stderr. */
  async laptop(script = ""): Promise<string> {
    const { home } = this;
    const PATH = `${home}/bin:${ROOT}/packages/cli/bin:${process.env["PATH"]}`;
    const env = {
      ...{ PATH, HOME: home, TMPDIR: home, SKEIN_BACKUP_PASSPHRASE: PASSPHRASE },
      ...materials.nameOverride(this.app),
    };
    const args = ["-ec", `exec 2>&1\n${this.#withAddresses(script)}`];
    const ran = promisify(execFile)("sh", args, { env, cwd: this.app });
    const { stdout } = await ran.catch((error) => {
      throw new Error(`${script}\n${error.stdout}`);
    });
    return stdout;
  }

  async createCluster(checkout = ROOT): Promise<void> {
    const [, , ...commands] = readBlocks("Create the cluster").join("").split("\n");
    await this.#install(checkout, commands.join("\n"));
    await this.laptop(readBlocks("Connect")[0]);
    await this.waitForManagers();
  }

  /** Sets up the first server alone, as docs/operations/one-server.md does. */
  async createOneServer(): Promise<void> {
    const server = this.server(1);
    const [, commands = ""] = openPage("operations/one-server.md")("Set up the server");
    const install = commands.replace(/^[^]*^tar .*/m, `cd /run; ln -s ${ROOT} package`);
    await server.sh(this.#withAddresses(install));
    // This also accepts the server's host key.
    await this.laptop(`skein --host ssh://root@10.0.0.1 swarm update ${this.#pebbleFlags}`);

    // Pebble validates domains through the second server's address.
    await this.hosts.renumber(2, 9);
    await this.hosts.addAddress(1, this.hosts.address(2));
  }

  /** Returns the output of the command on the first server. */
  async rebuild(): Promise<string> {
    const [command] = readBlocks("Rebuild the site");
    const output = await this.#install(ROOT, `SKEIN_BACKUP_PASSPHRASE='${PASSPHRASE}' ${command}`);
    await this.waitForManagers();
    return output;
  }

  /** A built checkout stands in for the unpacked package. */
  async #install(checkout: string, commands: string): Promise<string> {
    const [first, ...others] = this.servers as [Server, ...Server[]];
    const [, install] = readBlocks("Create the cluster").join("").split("\n");
    await first.sh(`cd /run; ln -s ${checkout} package; ${install}`);
    const output = await first.sh(this.#withAddresses(commands));
    const line = findJoinLine(output);
    for (const server of others) expect(await server.sh(line)).to.include("joined as a manager");
    return output;
  }

  waitForManagers(): Promise<unknown> {
    return poll("three managers", async () => {
      const nodes = await this.server(1).get<readonly ApiNode[]>("/nodes");
      const managers = nodes.filter(
        (node) => node.Status.State === "ready" && node.ManagerStatus?.Reachability === "reachable",
      );
      return managers.length === ALL.length;
    });
  }

  /** Stands in for the registry that has `postgres:17-trixie`. */
  async importPostgres(): Promise<void> {
    const root = join(this.home, "postgres");
    materials.writePostgresFiles(root);
    rmSync(join(root, materials.LIBRARIES), { recursive: true });
    const settings = [...materials.POSTGRES_SETTINGS, "ENV POSTGRES_INITDB_ARGS=--wal-segsize=1"];
    const changes = settings.map((line) => `--change '${line}'`).join(" ");
    await this.server(1).sh(`tar -c -C ${root} . | docker import ${changes} - postgres:17-trixie`);
  }

  async selectPebble(): Promise<void> {
    await this.laptop(`skein swarm update ${this.#pebbleFlags}`);
  }

  get #pebbleFlags(): string {
    return this.#pebble?.flags.join(" ") ?? "";
  }

  /** Replaces this site's paths and addresses by those that the pages show. */
  withPageNames(output: string): string {
    return output
      .replaceAll(this.app, "/home/ada/shop")
      .replaceAll(this.#bucket?.url ?? `${this.home}/bucket`, "s3:https://s3.example/shop")
      .replaceAll(this.outside, "192.0.2.7")
      .replaceAll(this.server(1).address, "10.0.0.1");
  }

  #withAddresses(script: string): string {
    const { url, credentialsFile } = this.#bucket ?? {};
    const destination = url
      ? `${url} --credentials-file ${credentialsFile}`
      : `${this.home}/bucket`;
    return script
      .replace(/s3:\S+ --credentials-file s3\.env/, destination)
      .replace(/10\.0\.0\.(\d)/g, (_, at) => this.hosts.address(Number(at)));
  }
}
