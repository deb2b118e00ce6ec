/**
 * Upgrades a cluster from a released version to this one, node by node and under load.
 * SKEIN_RELEASED names a built checkout or unpacked package of the release. CI has no such build,
 * so it does not run this test.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { ApiNode, ApiService, ApiTask } from "@skein/common/api/objects";
import {
  ownPackageRoot,
  readPackageDirectory,
  writePackage,
} from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { failures, Load, send } from "../failures/support/load.ts";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 120_000;
const PORT = 18_432;
const SERVER = `const path = process.env.SKEIN_SECRETS_DIR + "/word";
console.log("secret " + require("fs").readFileSync(path));
require("http").createServer((q, s) => s.end("(" + process.env.SKEIN_TASK_ID + ")")).listen(3000)`;

describe("a cluster of the released version", function () {
  this.timeout(600_000);
  this.bail(true);
  const scratch = mkdtempSync(join(tmpdir(), "skein-released-"));
  const packed = join(scratch, "package");
  const leader = new Machine(1);
  const managers = [leader, new Machine(2), new Machine(3)];
  const workers = [new Machine(4), new Machine(5)];
  const machines = [...managers, ...workers];
  const written: string[] = [];

  before("three managers, two workers, and a service with a secret and a network", async () => {
    const released = process.env["SKEIN_RELEASED"] ?? expect.fail("SKEIN_RELEASED is not set");
    await writePackage(readPackageDirectory(ownPackageRoot()), packed);
    for (const machine of machines) machine.root = resolve(released);
    await leader.start();
    await leader.init();
    const tokens = await until(DEADLINE_MS, "tokens", () => leader.tokens());
    for (const machine of machines.slice(1)) {
      await machine.start();
      const token = managers.includes(machine) ? tokens.Manager : tokens.Worker;
      const joined = await machine.join(leader, token);
      expect(joined.status, String(joined.message)).to.equal(200);
    }
    await allTakePart();
    writeFileSync(join(scratch, "word"), "hush");
    await skein(leader, "secret", "create", "word", join(scratch, "word"));
    await skein(leader, "network", "create", "back");
    const flags = "--name web --replicas 5 --user root --secret word --network back".split(" ");
    await skein(
      leader,
      "run",
      ...flags,
      "-p",
      `${PORT}:3000`,
      "--",
      process.execPath,
      "-e",
      SERVER,
    );
    await allServe();
  });
  afterEach(function () {
    if (this.currentTest?.state !== "failed") return;
    for (const machine of machines) {
      console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-30).join("\n")}`);
    }
  });
  after(async () => {
    await Promise.all(machines.map((machine) => machine.remove()));
    rmSync(scratch, { recursive: true });
  });

  // A new worker meets old managers, and an old worker meets new ones.
  for (const moved of [workers[0], managers[2], leader, managers[1], workers[1]]) {
    if (moved === undefined) continue;
    it(`serves through the other nodes while ${moved.name} moves, and works after it`, async () => {
      const others = machines.filter((one) => one !== moved).map(({ address }) => address);
      const load = new Load({ port: PORT, perSecond: 20, addresses: () => others });
      try {
        await moved.rest();
        moved.root = packed;
        await moved.start();
        await allTakePart();
        await allServe();
        await writeThroughEachManager();
        await replaceEveryTask();
      } finally {
        await load.atLeast(0);
      }
      const sent = await load.atLeast(0);
      console.log(`      ${sent.length} requests`);
      expect(failures(sent)).to.deep.equal([]);
    });
  }

  it("has every write in the end", async () => {
    const listed = await skein(leader, "config", "ls");
    expect(written.filter((name) => !listed.includes(name))).to.deep.equal([]);
  });

  it("shows the stored service's address on ingress, the same at every manager", async () => {
    const shown = managers.map((manager) =>
      until(DEADLINE_MS, `${manager.name} shows the address`, async () => {
        const { Endpoint } = (await manager.ask("GET /services/web")).body as ApiService;
        return Endpoint?.VirtualIPs?.find(({ NetworkID }) => NetworkID?.startsWith("ingress"))
          ?.Addr;
      }),
    );
    expect(new Set(await Promise.all(shown)).size).to.equal(1);
  });

  async function allTakePart(): Promise<void> {
    for (const manager of managers) {
      await until(DEADLINE_MS, `${manager.name} sees all nodes`, async () => {
        const nodes = (await manager.ask("GET /nodes")).body as readonly ApiNode[];
        const ready = nodes.filter(({ Status }) => Status.State === "ready");
        const voters = nodes.filter((node) => node.ManagerStatus?.Reachability === "reachable");
        return ready.length === machines.length && voters.length === managers.length;
      });
    }
  }

  async function allServe(): Promise<void> {
    for (const { address } of machines) {
      await until(DEADLINE_MS, `${address} serves`, async () => {
        return (await send(address, PORT)).error === undefined;
      });
    }
  }

  async function writeThroughEachManager(): Promise<void> {
    for (const manager of managers) {
      const name = `write-${written.length}-made`;
      await skein(manager, "config", "create", name, join(scratch, "word"));
      written.push(name);
    }
  }

  /** Each new task gets its secret, and each manager fetches its output from any node. */
  async function replaceEveryTask(): Promise<void> {
    await skein(leader, "service", "update", "--force", "--update-parallelism", "2", "web");
    const all = (await leader.ask("GET /tasks")).body as readonly ApiTask[];
    const tasks = all.filter(({ DesiredState }) => DesiredState === "running");
    expect(tasks).to.have.length(5);
    for (const manager of managers) {
      for (const { ID } of tasks) {
        await until(DEADLINE_MS, `${manager.name} shows the output of ${ID}`, async () => {
          const logs = await manager.ask(`GET /tasks/${ID}/logs`, { query: { stdout: "1" } });
          return logs.bytes.includes("secret hush");
        });
      }
    }
  }
});

async function skein(machine: Machine, ...words: readonly string[]): Promise<string> {
  const { code, text } = await machine.skein(...words);
  expect(code, text).to.equal(0);
  return text;
}
