/** Finds the tasks of the app that have ended although no fault killed them. */
import { hasMessageCode } from "@skein/common/model/message-codes";
import { readExitCode } from "@skein/common/system/process/task-records";
import { getNodeDirectory } from "../../local/paths.ts";
import { pickErrorLine, waitForLastOutput } from "../service/last-output.ts";
import { callRoute, listTasks } from "../shared/requests.ts";
import type { TaskExit } from "./outcome.ts";
import type { ChaosTask, PlannedFault } from "./plan.ts";
import type { ChaosCluster } from "./view.ts";

/** A node's next start of a task overwrites its exit code, so the code is read this often. */
const EXIT_POLL_MS = 50;
/** SIGKILL and SIGTERM, with which a node ends a task that is unhealthy or has lost its lease. */
const STOPPED_EXIT_CODES = [137, 143];

interface EndedTask {
  readonly id: string;
  readonly service: string;
  readonly state: string;
  readonly error?: string | undefined;
  readonly errorCode?: string | undefined;
  readonly endedAt: number;
}

export class ExitWatcher {
  readonly #cluster: ChaosCluster;
  readonly #services: readonly string[];
  readonly #since = Date.now();
  /** Killed by a fault, or already collected. */
  readonly #known = new Set<string>();
  /** Frozen or cut off, which may fail their health checks. */
  readonly #silenced = new Set<string>();
  readonly #unreported = new Map<string, EndedTask>();

  constructor(cluster: ChaosCluster, services: readonly string[]) {
    this.#cluster = cluster;
    this.#services = services;
  }

  /** Runs `observe` while the fault lasts. A task that a restart stops never counts as ended. */
  async watch<T>({ kind, tasks }: PlannedFault, observe: () => Promise<T>): Promise<T> {
    for (const { id } of tasks) {
      if (kind === "kill-task" || kind === "kill-node") this.#known.add(id);
      if (kind === "freeze-node" || kind === "cut-node") this.#silenced.add(id);
    }
    if (kind !== "cut-node") return observe();

    const timer = setInterval(() => this.#readCrashes(tasks), EXIT_POLL_MS);
    return observe().finally(() => clearInterval(timer));
  }

  /** Returns the exits since the last call. Only the first crash has its log line. */
  async collect(): Promise<readonly TaskExit[]> {
    const reported = await Promise.all(
      this.#services.map((service) => listEndedTasks(this.#cluster, service)),
    );
    const ended = [...this.#unreported.values(), ...reported.flat()];

    const exits: TaskExit[] = [];
    for (const task of ended.sort((a, b) => a.endedAt - b.endedAt)) {
      if (!this.#isNewExit(task)) continue;
      const { id, service, state, error = "" } = task;
      this.#known.add(id);

      const isCrash = state === "failed";
      const isFirstCrash = isCrash && !exits.some((exit) => exit.isCrash);
      const output = isFirstCrash ? await waitForLastOutput(this.#cluster.api, service, id) : [];
      exits.push({ service, isCrash, error, line: pickErrorLine(output) });
    }
    return exits;
  }

  #isNewExit({ id, error: message, errorCode: code, endedAt }: EndedTask): boolean {
    if (this.#known.has(id) || endedAt < this.#since) return false;
    return !this.#silenced.has(id) || hasMessageCode({ message, code }, "non-zero-exit");
  }

  /** A node without a leader restarts its tasks itself, so no manager learns of their crashes. */
  #readCrashes(tasks: readonly ChaosTask[]): void {
    for (const { id, service, node, isStopping } of tasks) {
      if (isStopping || !this.#services.includes(service) || this.#unreported.has(id)) continue;
      const code = readExitCode(getNodeDirectory(this.#cluster.stateDir, node), id);
      if (!code || STOPPED_EXIT_CODES.includes(code)) continue;

      const exit = { error: `task: non-zero exit (${code})`, errorCode: "non-zero-exit" };
      this.#unreported.set(id, { id, service, state: "failed", ...exit, endedAt: Date.now() });
    }
  }
}

/** A short task history keeps no ended task, so the deleted ones count too. */
async function listEndedTasks(
  { api, what }: ChaosCluster,
  service: string,
): Promise<readonly EndedTask[]> {
  const listed = (await listTasks(api, [`service=${service}`], what)).map((task) => ({
    id: task.ID,
    state: task.Status.State,
    error: task.Status.Err,
    errorCode: task.Status.ErrCode,
    endedAt: Date.parse(task.Status.Timestamp),
  }));
  const route = "GET /skein/v1/services/{id}/deleted-tasks";
  const deleted = await callRoute(api, route, what, { id: service });

  return [...listed, ...deleted]
    .filter(({ state }) => state === "failed" || state === "complete")
    .map((task) => ({ ...task, service }));
}
