/**
 * The restart gate of a node (restart-gate.ts). It asks the managers that it reaches and reads the
 * gossiped routes. It goes on doing so for the tasks that it has let start, until a leader returns.
 * It also takes what the node lacks from a manager on the same node: secrets, the certificates of
 * published ports, and routes that are newer than the saved ones.
 *
 * The manager's routes matter because a node saves its own copy a second late.
 */
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Network } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { Assignment, MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { type ManagerResponse, pollManagers } from "./manager-poll.ts";
import type { GateDecision, RestartGate, RestartRequest } from "./restart-gate.ts";
import type { TaskRecord } from "./task-record.ts";
import { findWithdrawal, type WithdrawalEvidence } from "./withdrawal-evidence.ts";

/** How long a node that has booted without a leader waits for the managers' responses. */
const BOOT_POLL_TIMEOUT_MS = 3000;
/** The same wait before a crashed task starts again. A later response still stops the task. */
const CRASH_POLL_TIMEOUT_MS = 1000;
/** How often a node that has started tasks without a leader asks the managers again. */
const WITHDRAWAL_POLL_MS = 3000;

type Received<K extends MessageToWorker["kind"]> = Extract<MessageToWorker, { readonly kind: K }>;
export type ManagerTable = Received<"routes" | "certificate">;

export interface PeerGateDeps {
  readonly config: Pick<NodeConfig, "role" | "address" | "managerPort">;
  readonly clock: Clock;
  readonly network: Network;
}

export interface PeerGateHost {
  session(): { readonly connected: boolean; readonly managers: readonly string[] };
  /** The newest routes. `isFromLeader`: this process got them in a session. */
  table(): NonNullable<WithdrawalEvidence["table"]> & { readonly isFromLeader: boolean };
  withdraw(taskId: TaskId, reason: string): void;
  learnt(message: ManagerTable): void;
}

export class PeerGate implements RestartGate {
  readonly #deps: PeerGateDeps;
  readonly #host: PeerGateHost;
  /** The tasks that were let start since the last session. */
  readonly #started = new Map<TaskId, RestartRequest>();
  readonly #withdrawn = new Map<TaskId, string>();
  readonly #polls = new Set<{ cancel(): void }>();
  /** True on a manager's node until its first session, which brings the certificates. */
  #needsTables: boolean;
  #tablesIndex = 0;
  #timer: Timer | undefined;

  constructor(deps: PeerGateDeps, host: PeerGateHost) {
    this.#deps = deps;
    this.#host = host;
    this.#needsTables = deps.config.role === "manager";
  }

  /** The reason for each task that was withdrawn since the last session. */
  get withdrawn(): ReadonlyMap<TaskId, string> {
    return this.#withdrawn;
  }

  /** Goes on asking about the tasks that the previous agent started without a leader. */
  start(records: readonly TaskRecord[] = []): void {
    for (const { assignment, restart } of records) {
      if (restart?.startedAlone !== true || assignment.desired !== "running") continue;
      this.#started.set(assignment.taskId, { assignment, cause: "reboot", missingFiles: [] });
    }
    this.#schedule();
  }

  decide(requests: readonly RestartRequest[], done: (decision: GateDecision) => void): void {
    const isCrash = requests.every(({ cause }) => cause === "exit");
    const timeoutMs = isCrash ? CRASH_POLL_TIMEOUT_MS : BOOT_POLL_TIMEOUT_MS;
    const wanted = requests.flatMap(({ missingFiles }) => missingFiles.map(({ id }) => id));
    this.#poll(this.#host.session().managers, [...new Set(wanted)], timeoutMs, (responses) => {
      if (!this.#host.session().connected) {
        for (const request of requests) this.#started.set(request.assignment.taskId, request);
      }
      const refused = this.#withdraw(responses);
      const files = responses.flatMap(({ messages }) => messages.filter(isFile));
      // The newest replica's value comes last, and so wins.
      done({ refused, files: [...new Map(files.map((file) => [file.id, file])).values()] });
    });
  }

  /** The leader decides from now on. */
  sessionBegan(): void {
    this.#started.clear();
    this.#withdrawn.clear();
    this.#needsTables = false;
  }

  close(): void {
    this.#timer?.cancel();
    for (const poll of this.#polls) poll.cancel();
  }

  #schedule(): void {
    if (this.#timer !== undefined || !this.#isWatching()) return;
    this.#timer = this.#deps.clock.after(WITHDRAWAL_POLL_MS, () => {
      this.#timer = undefined;
      if (!this.#isWatching()) return;
      const others = this.#started.size > 0 ? this.#host.session().managers : [];
      this.#poll(others, [], BOOT_POLL_TIMEOUT_MS, (responses) => this.#withdraw(responses));
    });
  }

  #isWatching(): boolean {
    return this.#needsTables || this.#started.size > 0;
  }

  #poll(
    managers: readonly string[],
    files: string[],
    timeoutMs: number,
    done: (responses: readonly ManagerResponse[]) => void,
  ): void {
    const { role, address, managerPort } = this.#deps.config;
    const addresses = role === "manager" ? [`${address}:${managerPort}`, ...managers] : managers;
    const request = { files, tablesIndex: this.#tablesIndex };
    const poll = pollManagers(this.#deps, { addresses, request, timeoutMs }, (responses) => {
      this.#polls.delete(poll);
      if (!this.#host.session().connected) for (const response of responses) this.#learn(response);
      done(responses);
      this.#schedule();
    });
    this.#polls.add(poll);
  }

  #learn({ stored, messages }: ManagerResponse): void {
    for (const message of messages) {
      if (message.kind === "routes") this.#tablesIndex = stored.index;
      if (message.kind === "routes" || message.kind === "certificate") this.#host.learnt(message);
    }
  }

  #withdraw(responses: readonly ManagerResponse[]): GateDecision["refused"] {
    const stored = responses.at(-1)?.stored;
    const known = this.#host.table();
    return [...this.#started.values()].flatMap(({ assignment, cause }) => {
      // A session's routes drop a task that has merely crashed. Its assignment says more.
      const table = cause === "exit" && known.isFromLeader ? undefined : known;
      return this.#check(assignment, { stored, table });
    });
  }

  #check(assignment: Assignment, evidence: WithdrawalEvidence): GateDecision["refused"] {
    const { taskId } = assignment;
    const reason = findWithdrawal(assignment, evidence);
    if (reason === undefined) return [];
    this.#started.delete(taskId);
    this.#withdrawn.set(taskId, reason);
    this.#host.withdraw(taskId, reason);
    return [{ taskId, reason }];
  }
}

function isFile(message: MessageToWorker): message is Received<"file"> {
  return message.kind === "file";
}
