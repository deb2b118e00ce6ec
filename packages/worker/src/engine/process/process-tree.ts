/**
 * Sends signals to a task's whole process tree: its process group, processes that left the group
 * but carry a mark of the task (task-marks.ts), and all their descendants.
 *
 * A container's first process is signalled directly, because `crun` keeps some signals for itself.
 *
 * Invariants:
 *   K1. A group is signalled only while its leader is proved to be ours (pid, start time, boot id).
 *   K2. Any other process is signalled only if it carries a mark of the task, is in the session of
 *       a leader that this agent saw alive until a moment ago, or descends from such a process. Its
 *       pid must not have been reused.
 */
import type { TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { SignalName } from "@skein/common/model/signals";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { ProcessScanner } from "@skein/common/system/process/process-scanner";
import { listThreadChildren, readProcessStat } from "@skein/common/system/process/process-stat";
import type { ScannedProcess } from "@skein/common/system/process/task-marks";
import { readTaskMarkers, withDescendantProcesses } from "@skein/common/system/process/task-marks";
import { readContainerPid } from "../container/container.ts";
import type { ProcessIdentity } from "./stat.ts";
import {
  isInsideContainer,
  isProcessAlive,
  isStoppedState,
  readCommandLine,
  readProcessTree,
  signalProcess,
} from "./stat.ts";
import { WRAPPER_SIGNALS } from "./wrapper.ts";

/** Pause between checks that the wrapper has started the command, before a signal is sent. */
const COMMAND_START_POLL_MS = 5;
/** Checks that the wrapper has started the command: half a second, ample for fork and exec. */
const COMMAND_START_POLLS_MAX = 100;
/** Checks that all of a task's processes have stopped for `docker pause`, or resumed after it. */
const FREEZE_ROUNDS_MAX = 100;
/** Pause between sending SIGKILL to a task's remaining processes and the next check. */
const REAP_POLL_MS = 20;
/** Rounds of SIGKILL before a surviving process (in uninterruptible sleep) is reported. */
const REAP_ROUNDS_MAX = 100;

/** One for all trees, so that a node's engines share their passes and what they remember. */
const scanner = new ProcessScanner();

export interface TaskProcessTree {
  readonly taskId: TaskId;
  readonly identity: ProcessIdentity;
  /** This agent has watched the process group's leader since it was last known alive (K2). */
  readonly watched: boolean;
  /** `script` runs between the wrapper and the command, and must not get signals. */
  readonly terminal?: true;
  /** The task's directory, if the command is `crun`. */
  readonly container?: string;
}

export class ProcessTrees {
  readonly #bootId: string;
  readonly #clock: Clock;

  constructor(bootId: string, clock: Clock) {
    this.#bootId = bootId;
    this.#clock = clock;
  }

  isAlive(tree: TaskProcessTree): boolean {
    return isProcessAlive(tree.identity, this.#bootId);
  }

  /** Signals the group at once, then the rest of the tree. Resolves to the size of that rest. */
  async signal(tree: TaskProcessTree, signal: SignalName): Promise<number> {
    const isWrapped = tree.terminal === true || tree.container !== undefined;
    if (isWrapped) return this.signalCommand(tree, signal);
    const { pid } = tree.identity;
    await this.#commandBegan(tree);
    const isTrapped = WRAPPER_SIGNALS.includes(signal.slice("SIG".length));
    const grouped = isTrapped && this.isAlive(tree) && killProcessGroup(pid, signal); // K1
    const members = await this.#commands(tree);
    const outside = members.filter((member) => !grouped || member.group !== pid);
    return outside.filter((member) => signalProcess(member, signal)).length;
  }

  /**
   * Signals only the command, as `docker kill` does, but sends SIGKILL to all processes. The
   * wrapper is spared so that it can report the exit code. Resolves to the number of processes
   * signalled.
   */
  async signalCommand(tree: TaskProcessTree, signal: SignalName): Promise<number> {
    const { pid } = tree.identity;
    // `crun` does not pass on every signal, and may be gone.
    const init = tree.container === undefined ? undefined : readContainerPid(tree.container);
    if (init === undefined) await this.#commandBegan(tree);
    const others = await this.#commands(tree);
    const first = others.filter((member) => member.parent === pid);
    const outer = tree.terminal === true ? filterChildren(first, others) : first;
    const commands = init === undefined ? outer : others.filter((member) => member.pid === init);
    if (init !== undefined && commands.length === 0 && signal !== "SIGKILL") return 0;
    const targets = signal === "SIGKILL" || commands.length === 0 ? others : commands;
    return targets.filter((member) => signalProcess(member, signal)).length;
  }

  /**
   * Stops every process except the wrapper, including those started meanwhile. Returns false if one
   * keeps running. The wrapper only waits, and must remain able to report an exit.
   *
   * Parents stop first. A parent in `vfork` takes no signal until its child has called `exec`.
   */
  async freeze(tree: TaskProcessTree): Promise<boolean> {
    await this.#commandBegan(tree);
    for (let round = 0; round < FREEZE_ROUNDS_MAX; round += 1) {
      const active = (await this.#commands(tree)).filter(({ state }) => !isStoppedState(state));
      if (active.length === 0) return true;
      const pids = new Set(active.map(({ pid }) => pid));
      const topmost = active.filter(({ parent }) => !pids.has(parent));
      for (const member of topmost) signalProcess(member, "SIGSTOP");
      await this.#pause(COMMAND_START_POLL_MS);
    }
    return false;
  }

  /** Repeats until no process is stopped, because `script` stops itself when its command stops. */
  async thaw(tree: TaskProcessTree): Promise<void> {
    // This also cancels a SIGSTOP that a process has not yet taken.
    for (const member of await this.#commands(tree)) signalProcess(member, "SIGCONT");
    for (let round = 0; round < FREEZE_ROUNDS_MAX; round += 1) {
      await this.#pause(COMMAND_START_POLL_MS);
      const stopped = (await this.#commands(tree)).filter(({ state }) => isStoppedState(state));
      if (stopped.length === 0) return;
      for (const member of stopped) signalProcess(member, "SIGCONT");
    }
  }

  async #commands(tree: TaskProcessTree): Promise<readonly ScannedProcess[]> {
    return (await this.members(tree)).filter(({ pid }) => pid !== tree.identity.pid);
  }

  /** Resolves to true when no process of the tree is left, or to false once `isOver` is true. */
  async ended(tree: TaskProcessTree, isOver: () => boolean): Promise<boolean> {
    // A container's last output may still be on its way from the pipes to the files.
    for (let round = 0; tree.container !== undefined && round < REAP_ROUNDS_MAX; round += 1) {
      const members = await this.members(tree);
      if (members.length === 0) return true;
      // A container outlives a killed `crun`. Copiers and `crun exec` end by themselves.
      const orphans = members.filter(({ pid }) => isInsideContainer(pid));
      if (isOver()) for (const orphan of orphans) signalProcess(orphan, "SIGKILL");
      await this.#pause(REAP_POLL_MS);
    }
    while (!isOver()) {
      let left = await this.members(tree);
      if (left.length === 0) return true;
      while (left.length > 0 && !isOver()) {
        await this.#pause(REAP_POLL_MS);
        left = this.#filterAlive(left);
      }
    }
    return false;
  }

  /** SIGKILL until nothing of the tree is left; false when something survived every round. */
  async destroy(tree: TaskProcessTree): Promise<boolean> {
    let left: readonly ScannedProcess[] = [];
    for (let round = 0; round < REAP_ROUNDS_MAX; round += 1) {
      if (this.isAlive(tree)) killProcessGroup(tree.identity.pid, "SIGKILL");
      const members = await this.members(tree);
      // An exiting process loses its marks before it has released its ports and mounts.
      const found = new Set(members.map(({ pid }) => pid));
      left = [...members, ...this.#filterAlive(left).filter(({ pid }) => !found.has(pid))];
      if (left.length === 0) return true;
      for (const member of members) signalProcess(member, "SIGKILL");
      await this.#pause(REAP_POLL_MS);
    }
    return false;
  }

  #filterAlive(processes: readonly ScannedProcess[]): readonly ScannedProcess[] {
    const bootId = this.#bootId;
    return processes.filter((member) => isProcessAlive({ ...member, bootId }, bootId));
  }

  /**
   * Waits until the wrapper has started the command. A signal that reaches the shell between fork
   * and exec is caught by the inherited handler, and lost.
   */
  async #commandBegan(tree: TaskProcessTree): Promise<void> {
    const { pid } = tree.identity;
    for (let round = 0; round < COMMAND_START_POLLS_MAX && this.isAlive(tree); round += 1) {
      const listsChildren = listThreadChildren(pid) !== undefined;
      const members = listsChildren ? readProcessTree(pid) : await this.members(tree);
      // Read this after the members: `nsenter` may have replaced itself with the shell meanwhile.
      const shell = readCommandLine(pid);
      // With a terminal, the wrapper's child is `script`, not the command.
      const below = members.filter(
        (member) =>
          member.pid !== pid && !member.isOver && !(tree.terminal && member.parent === pid),
      );
      if (below.some((member) => readCommandLine(member.pid) !== shell)) return;
      await this.#pause(COMMAND_START_POLL_MS);
    }
  }

  /** Every living process of the tree, its wrapper included. */
  async members(tree: TaskProcessTree): Promise<readonly ScannedProcess[]> {
    const { pid } = tree.identity;
    if (tree.identity.bootId !== this.#bootId) return [];
    const all = await scanner.all();
    const leader = readProcessStat(pid);
    // If the pid was reused, the session with that id is not ours.
    const foreign = leader !== undefined && leader.startTime !== tree.identity.startTime;
    const inSession = (found: ScannedProcess) => !foreign && tree.watched && found.session === pid;
    const variable = `SKEIN_TASK_ID=${tree.taskId}`;
    const known = all.filter(
      (found) => inSession(found) || found.marks.has(variable) || this.#hasPathMark(found, tree),
    );
    return withDescendantProcesses(known, all);
  }

  /** Call after moving a process into a task's cgroup: it has gained a mark without an exec. */
  noteMove(pid: number): void {
    scanner.forget(pid);
  }

  /**
   * The mark is read again, because a log collector may have had the task's output open for only a
   * moment. A process that has ended since the scan counts, as it may have left children.
   */
  #hasPathMark(found: ScannedProcess, { taskId }: TaskProcessTree): boolean {
    if (!found.marks.has(taskId)) return false;
    return readTaskMarkers(found.pid).has(taskId) || this.#filterAlive([found]).length === 0;
  }

  #pause(pauseMs: number): Promise<void> {
    return new Promise((done) => void this.#clock.after(pauseMs, done));
  }
}

function filterChildren(
  parents: readonly ScannedProcess[],
  all: readonly ScannedProcess[],
): readonly ScannedProcess[] {
  const pids = new Set(parents.map(({ pid }) => pid));
  return all.filter(({ parent }) => pids.has(parent));
}
