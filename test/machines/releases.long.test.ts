/**
 * Nodes of the last release and of this checkout in one cluster, both ways round. The release is
 * built from the repository's history.
 */

import { join } from "node:path";
import type { ApiService, ApiTask } from "@skein/common/api/objects";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { send } from "../failures/support/load.ts";
import { findFreePort } from "../support/free-port.ts";
import type { BuiltRelease } from "../support/last-release.ts";
import { buildRelease, LAST_RELEASE, needRelease } from "../support/last-release.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 90_000;
const REPLICAS = 6;
/** Six specs with this environment exceed one message, so the leader sends them in parts. */
const LONG_ENV = Array.from({ length: 7 }, (_, at) => `LONG${at}=${"x".repeat(120_000)}`);

const PAIRS = [
  { title: "an old worker under a new leader", isLeaderOld: false },
  { title: "a new worker under an old leader", isLeaderOld: true },
];

describe("nodes of two releases", function releases() {
  this.timeout(300_000);
  let release: BuiltRelease | undefined;

  before("the last release (needs the repository's history)", function build() {
    needRelease(this, LAST_RELEASE);
    release = buildRelease(LAST_RELEASE);
  });
  after(() => release?.remove());

  for (const { title, isLeaderOld } of PAIRS) {
    describe(title, () => {
      let leader: Machine;
      let worker: Machine;
      let port: number;
      let pids: readonly number[];

      before("a service runs on the worker", async () => {
        const fresh = new Machine(1);
        const old = new Machine(2);
        old.root = release?.root ?? expect.fail("no release");
        [leader, worker] = isLeaderOld ? [old, fresh] : [fresh, old];
        await Promise.all([leader.start(), worker.start()]);
        expect((await leader.init()).status).to.equal(200);
        const token = await until(
          DEADLINE_MS,
          "tokens",
          async () => (await leader.tokens()).Worker,
        );
        expect((await worker.join(leader, token)).status).to.equal(200);
        port = await findFreePort();
        const created = await leader.request("POST /services/create", { body: webSpec(port) });
        expect(created.status, String(created.message)).to.equal(201);
        pids = await serving(REPLICAS);
      });
      after(async () => {
        await worker.remove();
        await leader.remove();
      });

      /** Waits until `count` tasks run and both nodes answer. Returns the pids of the tasks. */
      async function serving(count: number): Promise<readonly number[]> {
        return eventually(DEADLINE_MS, `${count} tasks serve`, async () => {
          const tasks = (await leader.request("GET /tasks")).body as readonly ApiTask[];
          const running = tasks.filter(({ Status }) => Status.State === "running");
          expect(running).to.have.length(count);
          for (const { address } of [leader, worker]) {
            expect((await send(address, port)).error, address).to.equal(undefined);
          }
          return running.map(({ Status }) => Number(Status.ContainerStatus?.PID));
        });
      }

      /**
       * Checks that the old tasks still run. Scales up by one first: the new task proves that the
       * worker has applied the assignments of its new session.
       */
      async function expectTasksKept(): Promise<void> {
        const Replicas = pids.length + 1;
        await until(DEADLINE_MS, "the service is scaled", async () => {
          const { Spec, Version } = (await leader.request("GET /services/web")).body as ApiService;
          const query = { version: String(Version.Index) };
          const body = { ...Spec, Mode: { Replicated: { Replicas } } };
          return (
            (await leader.request("POST /services/web/update", { query, body })).status === 200
          );
        });
        const now = await serving(Replicas);
        expect(now).to.include.members([...pids]);
        pids = now;
      }

      it("keeps its tasks when the leader's process is killed", async () => {
        const directory = join(leader.directory, "manager");
        const killed = findLockHolder(directory);
        killProcess(killed, "SIGKILL");
        await until(DEADLINE_MS, "another manager process", () => {
          return ![undefined, killed].includes(findLockHolder(directory));
        });
        await expectTasksKept();
      });

      it("keeps its tasks when it is restarted", async () => {
        await worker.stopWorker();
        await worker.start();
        await expectTasksKept();
      });
    });
  }
});

function webSpec(port: number): object {
  const Command = [process.execPath, join(REPOSITORY, "examples/hello/server.js")];
  const User = process.getuid?.() === 0 ? "root" : "";
  return {
    Name: "web",
    Mode: { Replicated: { Replicas: REPLICAS } },
    TaskTemplate: {
      ContainerSpec: { Image: "host", User, Command, Env: LONG_ENV },
      Placement: { Constraints: ["node.role==worker"] },
    },
    EndpointSpec: { Ports: [{ Protocol: "tcp", TargetPort: 3000, PublishedPort: port }] },
  };
}
