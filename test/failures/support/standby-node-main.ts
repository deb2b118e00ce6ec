/**
 * The standby code of one node, as a process that standby-node.ts controls. It has real links,
 * disks and copy processes, and no tasks.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename } from "node:path";
import { pathToFileURL } from "node:url";
import { errorMessage } from "@skein/common/error-message";
import { silentLog } from "@skein/common/io/log";
import { noMetrics } from "@skein/common/io/metrics";
import type { VolumeDirectory, VolumeJobOf } from "@skein/common/model/volume-job";
import { ok } from "@skein/common/result";
import { createTlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { VolumeStore } from "@skein/worker/engine/volumes/store";
import { createVolumeCopier } from "@skein/worker/volume-jobs/copy/copier";
import { createStandbyHandlers } from "@skein/worker/volume-jobs/standby/handlers";
import { NodeStandbys } from "@skein/worker/volume-jobs/standby/standbys";

export interface NodeSettings {
  readonly identity: NodeIdentity;
  readonly root: string;
  readonly program: string;
  readonly bootId: string;
  readonly stallMs: number;
  readonly dialMs: number;
}

export type NodeCalls = Awaited<ReturnType<typeof start>>;

let stepsLeft = Number.POSITIVE_INFINITY;

/** Each call that changes or syncs a file is a step. At the chosen one the process stands still. */
function countSteps(owner: object, name: string): void {
  const original = Reflect.get(owner, name);
  Reflect.set(owner, name, (...args: unknown[]) => {
    stepsLeft -= 1;
    if (stepsLeft >= 0) return original(...args);
    fs.writeSync(1, `${name} ${basename(String(args[0]))}\n`);
    return Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });
}

async function start({ identity, program, ...settings }: NodeSettings) {
  const clock = systemClock();
  const wall = () => clock.wall();
  const network = createTlsNetwork({ identity, clock, log: silentLog, metrics: noMetrics });
  const copier = createVolumeCopier({ program: pathToFileURL(program), wall });
  const deps = { ...settings, copier, nodeName: identity.nodeId, log: silentLog };
  const standbys = new NodeStandbys(deps);
  const volumes = new VolumeStore(settings.root, wall);
  const port = await new Promise<number | undefined>((resolve) => {
    const accept = { "/standby": standbys.accept };
    const listener = network.listen("127.0.0.1:0", accept, () => resolve(listener.port()));
  });
  let users: readonly string[] = [];
  let duringPause = (): void => undefined;
  let endRead = async (): Promise<void> => undefined;
  const freeze = async () => {
    duringPause();
    return ok({ thaw: async () => ok(0) });
  };
  const handlers = createStandbyHandlers({
    ...{ ...deps, nodeId: identity.nodeId, network, volumes, standbys },
    writers: { freeze, watch: () => ({ end: () => users[0] }) },
    listUsers: () => users,
    report: async () => undefined,
  });
  const context = { signal: new AbortController().signal, onProgress: () => undefined };
  return {
    getAddress: () => `127.0.0.1:${port}`,
    run: (job: VolumeJobOf<keyof typeof handlers>) => handlers[job.kind](job as never, context),
    setSources: (jobs: readonly VolumeJobOf<"receive">[]) => standbys.setSources(jobs),
    setLocks: (locks: readonly VolumeDirectory[]) => volumes.access.setLocks(locks),
    setUsers: (names: readonly string[]) => {
      users = names;
    },
    stopAfter: (steps: number) => {
      stepsLeft = steps;
    },
    renameInPause: (from: string, to: string) => {
      duringPause = () => fs.existsSync(from) && fs.renameSync(from, to);
    },
    /** Reads the standby as a backup does, until `endRead`. */
    beginRead: (id: string) =>
      new Promise<string>((resolve, reject) => {
        const hold = (directory: string) =>
          new Promise<void>((end) => {
            endRead = () =>
              Promise.resolve()
                .then(end)
                .then(() => reading);
            resolve(directory);
          });
        const reading = standbys.read(id, hold).catch(reject);
      }),
    endRead: () => endRead(),
  };
}

for (const name of ["open", "rename", "rm", "writeFile"]) countSteps(fs.promises, name);
countSteps(fs, "renameSync");
syncBuiltinESMExports();

let calls: Promise<NodeCalls> | undefined;
process.on("disconnect", () => process.exit(0));
process.on("message", async (message: { id: number; name: string; args: [NodeSettings] }) => {
  const { id, name, args } = message;
  try {
    calls ??= start(...args);
    process.send?.({ id, value: await Reflect.get(await calls, name)(...args) });
  } catch (error) {
    process.send?.({ id, error: errorMessage(error) });
  }
});
