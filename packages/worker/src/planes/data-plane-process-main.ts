/**
 * Entry point of the data plane as a separate process, which outlives the agent. Published ports,
 * DNS and links to other hosts keep working from the last known state. The next agent connects
 * through a socket in the node's directory. The process exits when told to, when that directory is
 * gone, or after handing over to another version (handover.ts).
 */
import { chmodSync, existsSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import { decodeWith } from "@skein/common/schema";
import { releaseBallast, useBallast } from "@skein/common/system/fs/ballast";
import type {
  HandedSocket,
  MessageFromDataPlane,
  MessageToDataPlaneHost,
} from "../dataplane/protocol.ts";
import { DataPlaneReportCache } from "../dataplane/replay-state.ts";
import {
  type AttachMessage,
  DATA_PLANE_EXIT_TIMEOUT_MS,
  type DataPlaneArgument,
  type DataPlaneSocketPath,
  dataPlaneArgumentSchema,
  MessageSocket,
  openDataPlaneSocketPath,
  type PingMessage,
  type PongMessage,
} from "../dataplane/shell/sockets/process-socket.ts";
import { HandedSockets, type RawSocketHandle } from "./handed-sockets.ts";
import { canTakeOver, PredecessorDataPlane, startSuccessorDataPlane } from "./handover.ts";
import { type ServedDataPlane, serveDataPlane } from "./serve-data-plane.ts";

/** Time for a new agent to announce its tasks. The data plane treats the others as ended. */
const TASK_ANNOUNCE_TIMEOUT_MS = 5000;
/** How often the data plane checks that its node's directory still exists. */
const NODE_DIRECTORY_POLL_MS = 1000;
/** A new data plane takes over after this long, whatever it lacks: there may be no leader. */
const SUCCESSOR_ROUTES_MS = 20_000;

const handed = new HandedSockets();

class DataPlaneProgram {
  readonly #argument: DataPlaneArgument;
  readonly #predecessor: PredecessorDataPlane | undefined;
  readonly #socketPath: DataPlaneSocketPath;
  readonly #reports = new DataPlaneReportCache();
  #served: ServedDataPlane | undefined;
  #begun: Promise<void> | undefined;
  /** Agent messages that arrived while the predecessor was still serving. */
  #early: MessageToDataPlaneHost[] | undefined = [];
  #agent: MessageSocket | undefined;
  #nsenterCommand: string | undefined;
  #hasFailed = false;
  /** Agents that wait for a successor to load. Undefined if no successor was started. */
  #waiting: MessageSocket[] | undefined;

  constructor(argument: DataPlaneArgument, predecessor: PredecessorDataPlane | undefined) {
    this.#argument = argument;
    this.#predecessor = predecessor;
    this.#socketPath = openDataPlaneSocketPath(dirname(argument.identityDirectory));
  }

  start(): void {
    // The worker that started this process may be gone, and its output with it.
    for (const stream of [process.stdout, process.stderr]) stream.on("error", () => undefined);
    this.#listen();
    process.on("exit", (code) => {
      // A socket that is left behind tells the agent of a crash.
      if (code !== 0 && !this.#hasFailed) return;
      // During a handover, the other process uses the same socket path.
      if (this.#waiting === undefined && this.#early === undefined) this.#socketPath.clear();
    });
    let wasThere = true;
    setInterval(() => {
      // During a handover, check twice: the path is briefly missing while the successor takes it.
      const isThere = existsSync(this.#socketPath.path);
      if (!isThere && (!wasThere || this.#waiting === undefined)) process.exit(0);
      wasThere = isThere;
    }, NODE_DIRECTORY_POLL_MS).unref();
    if (this.#predecessor !== undefined) {
      setTimeout(() => void this.#begin(), SUCCESSOR_ROUTES_MS);
      return this.#predecessor.loaded();
    }
    void this.#begin();
    process.on("message", (message: HandedSocket | { kind: "withdraw" }, handle: unknown) => {
      if (message.kind === "withdraw") return this.#handle(message);
      // A raw handle, for which Node has no type.
      const socket = handle as RawSocketHandle;
      handed.keep(socket);
      this.#handle({ fd: socket.fd, ...message });
    });
  }

  #begin(): Promise<void> {
    this.#begun ??= Promise.resolve(this.#predecessor?.retire()).then(() => {
      const served = serveDataPlane({
        ...this.#argument,
        claim: this.#predecessor?.claim,
        post: (message) => this.#post(message),
        ended: () => process.exit(0),
      });
      if (served.ok) this.#served = served.value;
      else this.#post({ kind: "failed", error: served.error });
      const early = this.#early ?? [];
      this.#early = undefined;
      for (const message of early) this.#handle(message);
    });
    return this.#begun;
  }

  #post(message: MessageFromDataPlane): void {
    this.#reports.record(message);
    this.#agent?.send(message);
    if (message.kind !== "failed") return;
    this.#hasFailed = true;
    // A busy agent may connect too late or see the exit first, so the reason goes by IPC too.
    if (this.#predecessor === undefined) process.send?.(message.error, () => undefined);
    this.#agent?.end(() => process.exit(1));
    // Exit after a timeout too, because the agent may have ended already.
    setTimeout(() => process.exit(1), DATA_PLANE_EXIT_TIMEOUT_MS);
  }

  #handle(message: MessageToDataPlaneHost): void {
    if (this.#early !== undefined) {
      this.#early.push(message);
      if (message.kind === "close" || canTakeOver(this.#early)) void this.#begin();
      // The predecessor serves meanwhile. Routes and certificates may have to come from a session,
      // which the worker opens only after this report.
      else if (this.#early.length === 1) this.#post({ kind: "ready" });
      return;
    }
    if (message.kind === "way") {
      this.#nsenterCommand ??= message.command.join(" ");
      // The tasks' network was replaced, so its sockets are useless. The agent starts a new
      // process.
      if (this.#nsenterCommand !== message.command.join(" ")) process.exit(0);
    }
    for (const report of this.#reports.replayFor(message)) this.#agent?.send(report);
    if (message.kind === "close") setTimeout(() => process.exit(0), DATA_PLANE_EXIT_TIMEOUT_MS);
    this.#served?.handle(message);
  }

  #listen(): void {
    const { path, clear } = this.#socketPath;
    clear();
    useBallast(dirname(this.#argument.identityDirectory));
    const server = createServer((socket) => this.#connected(socket));
    server.on("error", (error) => {
      releaseBallast(error);
      server.listen(path);
    });
    server.listen(path, () => chmodSync(path, 0o600));
  }

  #connected(socket: Socket): void {
    const link = new MessageSocket(socket, {
      // Only the node's own agent can open the socket.
      message: (message) => {
        if ((message as PingMessage).kind === "ping") link.send(this.#pong());
        else if (this.#agent === link) this.#handle(message as MessageToDataPlaneHost);
        else if ((message as AttachMessage).kind === "attach")
          this.#attach(link, message as AttachMessage);
      },
      closed: () => {
        if (this.#agent === link) this.#agent = undefined;
      },
    });
  }

  #pong(): PongMessage {
    return { kind: "pong", relayed: this.#served?.network.listRelayed() ?? [] };
  }

  #attach(link: MessageSocket, { version, successor }: AttachMessage): void {
    if (this.#waiting !== undefined) return void this.#waiting.push(link);
    if (version !== this.#argument.version) {
      // A successor reports that it is ready because its predecessor serves.
      if (successor === undefined || this.#hasFailed) return this.#handle({ kind: "close" });
      this.#waiting = [link];
      return void this.#begin().then(() => this.#handOver(successor));
    }
    this.#agent = link;
    for (const report of this.#reports.begin()) this.#post(report);
    setTimeout(() => {
      if (this.#agent !== link) return;
      for (const taskId of this.#reports.unannounced()) this.#handle({ kind: "task-gone", taskId });
    }, TASK_ANNOUNCE_TIMEOUT_MS).unref();
  }

  #handOver(command: readonly string[]): void {
    // The agents reconnect, to whichever process owns the socket by then.
    const dismiss = (): void => {
      for (const link of this.#waiting?.splice(0) ?? []) link.end();
    };
    startSuccessorDataPlane(command, {
      loaded: dismiss,
      retire: () => {
        dismiss();
        this.#predecessor?.closeUnclaimed();
        this.#served?.retire();
      },
      failed: () => {
        this.#listen();
        dismiss();
        this.#waiting = undefined;
      },
    });
  }
}

const [given = "null", inherited] = process.argv.slice(2);
const argument = decodeWith(dataPlaneArgumentSchema, JSON.parse(given));
const predecessor = inherited === undefined ? undefined : new PredecessorDataPlane(inherited);
if (argument.ok) new DataPlaneProgram(argument.value, predecessor).start();
else process.exitCode = 1;
