/** `skein service run` runs a command with a service's settings, as a job that it removes. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiService, ApiTask } from "@skein/common/api/objects";
import { errorMessage } from "@skein/common/error-message";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { compareNames } from "../../output/order.ts";
import { fetchVolumeList } from "../resource/volume-table.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { collectValues } from "../shared/flag-parsers.ts";
import {
  callRoute,
  connectApi,
  getServiceName,
  getTaskSlot,
  listTasks,
} from "../shared/requests.ts";
import { CommandError, type GlobalFlags, printNotice } from "../shared/target.ts";
import { streamLogs } from "./log-streams.ts";
import { buildOneOffSpec, listNamedVolumeMounts } from "./one-off-spec.ts";

interface OneOffFlags extends GlobalFlags {
  readonly env?: readonly string[];
}

/** The pause between two polls of the task. */
const POLL_MS = 200;
/** The command fails if no node takes the task within this time. */
const PLACEMENT_TIMEOUT_MS = 60_000;
/** Polls that may fail in a row, as during an election, before the command gives up. */
const FAILED_POLLS_MAX = 10;
const ENDED_STATES = ["complete", "failed", "rejected", "shutdown", "orphaned", "remove"];
const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export function addOneOffCommand(service: SkeinCommand): void {
  service
    .command("run <service> [command...]")
    .summary("Run a one-off command with a service's settings")
    .description(
      "Run a one-off command with a service's image, environment, secrets, volumes and networks. " +
        "Prints its output, exits with its exit code, and removes it.",
    )
    .option("-e, --env <key=value>", "Set an environment variable (repeatable)", collectValues)
    .passThroughOptions()
    .examples(
      "skein service run shop_web node seed.js",
      "skein service run -e DRY_RUN=1 shop_migrate",
    )
    .run(runOneOff);
}

async function runOneOff(name: string, args: readonly string[], flags: OneOffFlags): Promise<void> {
  const what = `run a command with service ${name}`;
  const api = await connectApi(flags, what);
  const service = await callRoute(api, "GET /services/{id}", what, { id: name });
  const [first] = (await listTasks(api, [`service=${service.ID}`], what))
    .filter(({ NodeID }) => NodeID !== undefined)
    .sort(
      (a, b) =>
        compareNames(getTaskSlot(a), getTaskSlot(b)) || b.CreatedAt.localeCompare(a.CreatedAt),
    );
  const body = buildOneOffSpec(service, {
    suffix: randomBytes(3).toString("hex"),
    // After the service's name, the parser passes `--` on like any other argument.
    command: args[0] === "--" ? args.slice(1) : args,
    env: flags.env ?? [],
    slot: first?.Slot,
    nodeId: await findVolumeNode(api, service, first, what),
  });
  const stop = new AbortController();
  const interrupt = (signal: NodeJS.Signals): void => {
    process.exitCode = 128 + constants.signals[signal];
    stop.abort();
  };
  for (const signal of STOP_SIGNALS) process.once(signal, interrupt);
  const { ID: id, Warnings } = await callRoute(api, "POST /services/create", what, { body });
  Warnings?.forEach(printNotice);
  try {
    process.exitCode = await followJob({ api, id, what, signal: stop.signal });
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  } finally {
    stop.abort();
    const removed = await api.call({ method: "DELETE", path: `/services/${id}` });
    if (!removed.ok && removed.error.status !== 404) {
      printNotice(`The job was not removed: ${removed.error.message}`);
      printNotice(`Run: skein rm ${String(body["Name"])}`);
    }
  }
}

/**
 * The node to constrain the job to. On another one, a volume of the same name is another directory.
 * An ended task's volume may have been moved since, so the manager decides then, if it can.
 */
async function findVolumeNode(
  api: ApiClient,
  service: ApiService,
  first: ApiTask | undefined,
  what: string,
): Promise<string | undefined> {
  const mounts = listNamedVolumeMounts({ ...service.Spec.TaskTemplate?.ContainerSpec });
  if (first === undefined || mounts.length === 0) return undefined;
  const node = (await callRoute(api, "GET /nodes", what)).find(({ ID }) => ID === first.NodeID);
  if (first.Status.State === "running" && node?.Status.State === "ready") return node.ID;
  const { pinnedServices } = await fetchVolumeList(api, what);
  return pinnedServices.includes(getServiceName(service)) ? undefined : node?.ID;
}

interface Job {
  readonly api: ApiClient;
  readonly id: string;
  readonly what: string;
  readonly signal: AbortSignal;
}

/** Copies the task's output until the task ends, and returns its exit code. */
async function followJob(job: Job): Promise<number> {
  const deadline = performance.now() + PLACEMENT_TIMEOUT_MS;
  let shown: string | undefined;
  const started = await waitForTask(job, ({ NodeID, Status }) => {
    if (NodeID === undefined && performance.now() > deadline) {
      throw new CommandError(`Cannot ${job.what}: ${Status.Err ?? "no node took the task"}`);
    }
    if (NodeID === undefined && Status.Err && Status.Err !== shown) {
      shown = Status.Err;
      printNotice(`The task has no node yet: ${shown}`);
    }
    return Status.State === "running" || ENDED_STATES.includes(Status.State);
  });
  const output = started.Status.State === "rejected" ? undefined : copyOutput(job, started.ID);
  const { Status } = await waitForTask(job, (task) => ENDED_STATES.includes(task.Status.State));
  await output;
  job.signal.throwIfAborted();
  if (Status.State === "complete") return 0;
  const code = Status.ContainerStatus?.ExitCode ?? 0;
  if (Status.State === "failed" && code > 0) return code;
  throw new CommandError(`Cannot ${job.what}: ${Status.Err ?? `its task is ${Status.State}`}`);
}

async function waitForTask(job: Job, isDone: (task: ApiTask) => boolean): Promise<ApiTask> {
  const { api, id, what, signal } = job;
  for (let failures = 0; ; await sleep(POLL_MS, undefined, { signal })) {
    const tasks = await listTasks(api, [`service=${id}`], what).catch((error: unknown) => {
      failures += 1;
      if (failures > FAILED_POLLS_MAX) throw error;
    });
    if (tasks === undefined) continue;
    failures = 0;
    const [task] = tasks;
    if (task !== undefined && isDone(task)) return task;
    if (task?.NodeID === undefined) continue;
    const node = await tryCallRoute(api, "GET /nodes/{id}", { id: task.NodeID });
    if (node.ok && node.value.Status.State === "down") {
      throw new CommandError(`Cannot ${what}: its node is down, so its result is unknown`);
    }
  }
}

/** Never rejects. Losing the output is no reason to stop the command. */
async function copyOutput({ api, what, signal }: Job, taskId: string): Promise<void> {
  const query = { follow: "1", timestamps: "0", tail: "all" };
  try {
    for await (const line of streamLogs(api, taskId, { query, what, signal })) {
      const to = line.stream === "stderr" ? process.stderr : process.stdout;
      if (!to.write(`${line.text}\n`)) await once(to, "drain", { signal });
    }
  } catch (error) {
    if (!signal.aborted) printNotice(`The output is incomplete: ${errorMessage(error)}`);
  }
}
