/** Entry of the data plane's thread: `workerData` is `{ config, identityDirectory }`. */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "@skein/common/assert";
import { nodeConfigSchema } from "@skein/common/model/node-config";
import { decodeWith, text } from "@skein/common/schema";
import * as v from "valibot";
import type { MessageFromDataPlane, MessageToDataPlaneHost } from "../dataplane/protocol.ts";
import type { PingMessage, PongMessage } from "../dataplane/shell/sockets/process-socket.ts";
import { readOwnThreadId } from "../watchdog/shell/thread-sample.ts";
import { serveDataPlane } from "./serve-data-plane.ts";

const workerDataSchema = v.object({ config: nodeConfigSchema, identityDirectory: text });

start();

function start(): void {
  const port = must(parentPort ?? undefined, "the port to the agent");
  const post = (message: MessageFromDataPlane | PongMessage): void => port.postMessage(message);
  const threadId = readOwnThreadId();
  post({ kind: "pong", threadId, relayed: [] });
  const data = decodeWith(workerDataSchema, workerData);
  if (!data.ok) return post({ kind: "failed", error: `Cannot start: ${data.error.reason}` });
  const served = serveDataPlane({ ...data.value, post, ended: () => port.close() });
  if (!served.ok) return post({ kind: "failed", error: served.error });
  port.on("message", (message: MessageToDataPlaneHost | PingMessage) => {
    if (message.kind !== "ping") served.value.handle(message);
    else post({ kind: "pong", threadId, relayed: served.value.network.listRelayed() });
  });
}
