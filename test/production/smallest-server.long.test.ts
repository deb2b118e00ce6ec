/** One server with the least memory and disk that the manual states looks after itself. */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { addKeys } from "../support/manual-blocks.ts";
import { hasRestic } from "../support/s3-server.ts";
import { Server } from "../support/server.ts";
import { canUseLoopDisks, LoopDisk } from "../support/server-disk.ts";
import { pause } from "../support/wait.ts";
import * as materials from "./materials.ts";
import { DEADLINE_MS, SHOP_COMPOSE } from "./site.ts";

const ROOT = findPackageRoot();
const [, MEMORY_GB = 0, DISK_GB = 0] = (
  /(\d+) GB of memory and (\d+) GB of free disk/.exec(
    readFileSync(join(ROOT, "docs/operations/requirements.md"), "utf8"),
  ) ?? []
).map(Number);
/** What a real server's kernel and system take, outside the limit. */
const SYSTEM_MB = 200;
/** Each build adds a layer that neither compresses nor repeats. */
const LAYER_MB = 100;
const QUICK_UPDATES =
  "{ replicas: 3, update_config: { order: start-first, parallelism: 0, monitor: 2s } }";
const BUILDS = (3 * DISK_GB * 1000) / LAYER_MB;

describe("the smallest server", function () {
  this.timeout(30 * DEADLINE_MS);
  const hosts = new BridgedHosts(1);
  let server: Server;
  let home = "";
  let countKills: () => number;

  /** Runs on the user's machine. */
  async function skein(line: string): Promise<string> {
    const env = {
      ...{ PATH: process.env["PATH"], HOME: home, SKEIN_HOST: `unix://${server.socket}` },
      SKEIN_BACKUP_PASSPHRASE: "open sesame 1234",
    };
    const args = ["-c", `${ROOT}/packages/cli/bin/skein ${line} 2>&1`];
    return promisify(execFile)("sh", args, { env, cwd: join(home, "app") }).then(
      ({ stdout }) => stdout,
      ({ stdout }) => expect.fail(`skein ${line}\n${stdout}`),
    );
  }

  async function request(path: string, port = 8080): Promise<string> {
    const signal = AbortSignal.timeout(DEADLINE_MS);
    const response = await fetch(`http://${server.address}:${port}/cgi-bin/${path}`, { signal });
    return (await response.text()).trim();
  }

  /** Deploys the shop's file, with a port in place of its domain. */
  async function deploy(stack: string, version: number, port: number): Promise<void> {
    const app = join(home, "app");
    const tables = ["orders", "ledger"].map((name) => `CREATE TABLE IF NOT EXISTS ${name} (n int)`);
    materials.writeApp(app, version, tables.join(";"));
    materials.writeOverride(app, { services: {} });
    const assets = `RUN busybox dd if=/dev/urandom of=/assets bs=1000000 count=${LAYER_MB}\n`;
    materials.writeFiles(app, {
      Dockerfile: readFileSync(join(app, "Dockerfile"), "utf8") + assets,
      "compose.yml": addKeys(
        SHOP_COMPOSE.replace(/^ +labels:\n +skein\.domain.*\n/m, ""),
        `services: { web: { ports: ["${port}:3000"], deploy: ${QUICK_UPDATES} } }`,
      ),
    });
    await skein(`stack deploy -c compose.yml -c compose.override.yml ${stack}`);
    expect(await request("orders", port)).to.equal(`version ${version}, 0 orders`);
  }

  before(async function () {
    needContainerNetworks(this);
    if (!materials.HAS_POSTGRES || !hasRestic() || !canUseLoopDisks()) {
      skip(this, "this machine lacks postgresql, restic or loop devices");
    }
    home = mkdtempSync(join(tmpdir(), "skein-laptop-"));
    await hosts.make();
    const disk = await LoopDisk.create({ flushes: false, size: `${DISK_GB}G` });
    server = new Server("server", hosts, 1, disk);
    countKills = await server.limitMemory((MEMORY_GB * 1024 - SYSTEM_MB) * 2 ** 20);

    const image = join(home, "postgres");
    materials.writePostgresFiles(image);
    const changes = materials.POSTGRES_SETTINGS.map((line) => `--change '${line}'`).join(" ");
    await server.sh(`${ROOT}/packages/cli/bin/skein install
      skein swarm init --advertise-addr ${server.address}
      tar -c -C ${image} . | docker import ${changes} - postgres:17-trixie`);
  });
  afterEach(async function () {
    if (this.currentTest?.state !== "failed") return;
    console.log(server.log.slice(-8000), await skein("system df").catch(String));
  });
  after(async () => {
    if (home === "") return;
    await server?.remove();
    await hosts.remove();
    rmSync(home, { recursive: true, force: true });
  });

  it("builds and deploys three times its disk, with previews, a database and backups", async () => {
    await deploy("shop", 0, 8080);
    await skein(`backup --to ${home}/bucket`);

    const rows: string[] = [];
    const over = new AbortController();
    const writing = (async () => {
      for (; !over.signal.aborted; await pause(250))
        rows.push(await request(`ledger?${rows.length}`).catch(String));
    })();
    try {
      for (let version = 1; version <= BUILDS; version += 1) {
        const preview = version % 6 === 3 ? `preview-${version}` : undefined;
        await deploy(preview ?? "shop", version, preview ? 8080 + version : 8080);
        if (version % 9 === 0) await skein("backup --now");
        if (preview) await skein(`stack rm --volumes --yes ${preview}`);
        console.log(`      ${version}: ${(await skein("system df")).split("\n")[1]}`);
      }
      await skein("stack rollback shop");
      expect(await request("orders")).to.equal(`version ${BUILDS - 1}, 0 orders`);
      await skein("backup --now");
      await skein("backup --verify");
    } finally {
      over.abort();
      await writing;
    }

    console.log(`      ${rows.length} requests`);
    expect(rows.filter((row, at) => row !== String(at))).to.deep.equal([]);
    expect((await request("ledger")).split("\n")).to.have.members(rows);
    expect((await server.readStatus()).problems).to.deep.equal([]);
    expect(countKills(), "processes killed for lack of memory").to.equal(0);
  });
});
