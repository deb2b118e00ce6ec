/** The launcher's control socket (mode 0600). Each connection has one JSON request and reply. */

import { chmodSync, rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { errorMessage } from "@skein/common/error-message";
import { tryParseJson } from "@skein/common/json";
import { linkFaultSchema } from "@skein/common/model/link-faults";
import type { MessageCode } from "@skein/common/model/message-codes";
import { count, type Decoded, decodeWith, strings, text } from "@skein/common/schema";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import * as v from "valibot";
import { findStateDirectory, getLauncherSocketPath } from "./paths.ts";
import { resolveSocketDirectory } from "./state-directory.ts";
import { unservedPortSchema } from "./unserved-port.ts";

/** The largest request to the launcher. A list of all node names fits many times over. */
const CONTROL_REQUEST_BYTES_MAX = 64 * 1024;

/** The options of `skein up` that a running cluster can take. What is not given stays. */
const changeSchema = v.object({
  managers: v.optional(count),
  workers: v.optional(count),
  advertise: v.optional(text),
  listen: v.optional(text),
  /** Forget the lost nodes that the cluster has removed. */
  dropsRemoved: v.optional(v.boolean()),
});
export type ClusterChange = Decoded<typeof changeSchema>;

const requestSchema = v.variant("do", [
  v.object({ do: v.literal("change"), ...changeSchema.entries }),
  /** The reply comes when the start has ended. It is a failure if the cluster was stopped again. */
  v.object({ do: v.literal("wait") }),
  /** Lists the problems on this machine, one per line. */
  v.object({ do: v.literal("problems") }),
  v.object({ do: v.literal("remedies") }),
  /** Injects a fault into a node, or undoes it. */
  v.object({ do: v.picklist(["start", "kill", "pause", "resume"]), node: text }),
  /** Returns a JSON object with each node's `LocalNodeState`, by name. */
  v.object({ do: v.literal("nodes") }),
  /** Returns a JSON object with the delays of each slowed node as text, by name. */
  v.object({ do: v.literal("slowed") }),
  /** Returns a JSON array of `LocalReplica`. */
  v.object({ do: v.literal("replicas") }),
  v.object({ do: v.literal("down") }),
  /**
   * Partitions the groups from each other. With `oneWay`, the first group's messages are dropped,
   * but it still receives from all. An empty list is `skein heal`: it ends all delays, too.
   */
  v.object({
    do: v.literal("cut"),
    groups: v.array(strings),
    /** Narrows a heal to the partition into these groups. A later one and all delays stay. */
    only: v.exactOptional(v.array(strings)),
    oneWay: v.exactOptional(v.boolean()),
    /** The nodes that lose the machine's ports. By default, those that lose the majority. */
    isolated: v.exactOptional(strings),
    /** The groups may name these machines too. Their links are cut at the local end. */
    joined: v.exactOptional(
      v.pipe(v.array(v.object({ id: text, name: text, role: text })), v.readonly()),
    ),
  }),
  /** Sets the faults of these links, and keeps all others. */
  v.object({ do: v.literal("link"), faults: v.array(linkFaultSchema) }),
  /** Sets the delays of these nodes. A delay that is not given stays as it is. */
  v.object({
    do: v.literal("slow"),
    nodes: strings,
    diskMs: v.exactOptional(count),
    linkMs: v.exactOptional(count),
  }),
]);
export type LauncherRequest = Decoded<typeof requestSchema>;

const responseSchema = v.object({
  ok: v.boolean(),
  message: text,
  code: v.exactOptional(text),
  /** In the response to `problems`. */
  unserved: v.exactOptional(v.array(unservedPortSchema)),
});
export type LauncherResponse = Decoded<typeof responseSchema>;

/** A failure that clients act on. They test it with `hasMessageCode`. */
export function buildCodedFailure(code: MessageCode, message: string): LauncherResponse {
  return { ok: false, message, code };
}

export function serveLauncherSocket(
  path: string,
  handle: (request: LauncherRequest) => Promise<LauncherResponse>,
): Promise<Server> {
  const server = createServer({ allowHalfOpen: true }, (socket) => serveConnection(socket, handle));
  return listenPrivately(server, path);
}

/** Listens on a Unix socket that only this user can open. */
export function listenPrivately(server: Server, path: string): Promise<Server> {
  rmSync(path, { force: true });
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(path, () => {
      chmodSync(path, 0o600);
      resolve(server);
    });
  });
}

function serveConnection(
  socket: Socket,
  handle: (request: LauncherRequest) => Promise<LauncherResponse>,
): void {
  let body = "";
  const respond = (value: LauncherResponse): void => void socket.end(JSON.stringify(value));
  socket.setEncoding("utf8");
  socket.on("error", () => undefined);
  socket.on("data", (chunk: string) => {
    body += chunk;
    if (body.length > CONTROL_REQUEST_BYTES_MAX) socket.destroy();
  });
  socket.on("end", () => {
    const request = decodeWith(requestSchema, tryParseJson(body));
    if (!request.ok)
      respond(buildCodedFailure("unknown-request", `malformed request: ${request.error.reason}`));
    else {
      handle(request.value).then(respond, (error: unknown) => {
        respond({ ok: false, message: errorMessage(error) });
      });
    }
  });
}

export function askLauncher(
  stateDir: string,
  request: LauncherRequest,
  timeoutMs: number,
): Promise<LauncherResponse | undefined> {
  const path = getLauncherSocketPath(resolveSocketDirectory(stateDir));
  return sendLauncherRequest(path, request, timeoutMs);
}

/** Resolves to undefined if there is no launcher. A timeout gives a reply with `ok: false`. */
export function sendLauncherRequest(
  path: string,
  request: LauncherRequest,
  timeoutMs: number,
): Promise<LauncherResponse | undefined> {
  // After Ctrl-Z, the launcher would not respond, and would act on the request much later.
  const pid = findLockHolder(findStateDirectory(path));
  if (pid !== undefined && readProcessStat(pid)?.state === "T") {
    const isUpOrDown = request.do === "wait" || request.do === "down";
    const message = `the launcher (pid ${pid}) is suspended\nRun: skein up`;
    if (!isUpOrDown) return Promise.resolve({ ok: false, message });
    killProcess(pid, "SIGCONT");
  }
  return new Promise((resolve) => {
    const socket = connect(path);
    let body = "";
    const timer = setTimeout(() => {
      const seconds = Math.round(timeoutMs / 1000);
      resolve({ ok: false, message: `the launcher did not respond within ${seconds} s` });
      socket.destroy();
    }, timeoutMs);
    socket.setEncoding("utf8");
    socket.on("connect", () => socket.end(JSON.stringify(request)));
    socket.on("data", (chunk: string) => {
      body += chunk;
    });
    socket.on("error", () => undefined);
    socket.on("close", () => {
      clearTimeout(timer);
      const response = decodeWith(responseSchema, tryParseJson(body));
      resolve(response.ok ? response.value : undefined);
    });
  });
}
