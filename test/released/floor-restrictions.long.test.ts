/** Gossip carries routes to a worker that the leader refuses. It may not know a restriction. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ApiNode } from "@skein/common/api/objects";
import { expect } from "chai";
import { send } from "../failures/support/load.ts";
import { findFreePort } from "../support/free-port.ts";
import {
  type BuiltRelease,
  buildRelease,
  needRelease,
  RELEASE_0_2,
  RELEASE_0_16,
} from "../support/last-release.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { waitForRoutes } from "../support/routes.ts";
import { eventually, until } from "../support/wait.ts";
import { DEADLINE_MS, joinAsWorker, printLog, skein } from "./stored-cluster.ts";

const HASH = "$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";
const SERVER = 'require("http").createServer((q, s) => s.end("(web)")).listen(3000)';
/** Each release, a label that it does not know, and the refusal of a node that knows it. */
const ROWS = [
  { version: "0.2.0", release: RELEASE_0_2, label: "skein.http.basic-auth=users", status: 401 },
  { version: "0.16.0", release: RELEASE_0_16, label: "skein.lb.allow=/=192.0.2.0/24", status: 403 },
];

describe("a worker that was left out of an upgrade", function () {
  this.timeout(300_000);
  let built: BuiltRelease | undefined;
  let machines: readonly Machine[] = [];

  afterEach(async function remove() {
    if (this.currentTest?.state === "failed") machines.forEach(printLog);
    await Promise.all(machines.map((machine) => machine.remove()));
    built?.remove();
  });

  for (const { version, release, label, status } of ROWS) {
    it(`runs ${version}, and stops serving a service that gains ${label}`, async function () {
      needRelease(this, release);
      built = buildRelease(release);
      const [manager, worker] = [new Machine(1), new Machine(2)];
      machines = [manager, worker];
      for (const machine of machines) machine.root = built.root;
      await Promise.all(machines.map((machine) => machine.start()));
      await manager.init();
      await joinAsWorker(worker, manager);
      const port = await findFreePort();
      const user = process.getuid?.() === 0 ? " --user root" : "";
      // 0.2.0 cannot carry requests to a new node, so it serves only its own task.
      const flags = `--name web --constraint node.role==worker -p ${port}:3000${user}`;
      await skein(manager, `run ${flags} --`, process.execPath, "-e", SERVER);

      await manager.stop();
      manager.root = REPOSITORY;
      await manager.start();
      await until(DEADLINE_MS, "the refusal", async () => {
        const { Status } = (await manager.request(`GET /nodes/${worker.name}`)).body as ApiNode;
        return Status.Message?.includes(`it runs Skein ${version}`);
      });
      await waitForRoutes([worker], { port, limitMs: DEADLINE_MS });

      const users = join(built.root, "users");
      writeFileSync(users, `ann:${HASH}`);
      await skein(manager, "secret create users", users);
      await skein(manager, `service update --detach --label-add ${label} web`);
      await eventually(DEADLINE_MS, "both nodes refuse a visitor", async () => {
        expect((await send(manager.address, port)).error).to.equal(`status ${status}`);
        expect((await send(worker.address, port)).error).to.equal("status 503");
      });
    });
  }
});
