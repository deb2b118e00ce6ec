/**
 * `node-probe.mjs try API…` tries private APIs of Node.js, and ends at the first that fails.
 * `node-probe.mjs uses STATE_DIR` tells what a node needs them for.
 * `common/src/system/preflight/node-probe.ts` runs this program and reads its lines.
 */
import { writeSync } from "node:fs";
import { errorMessage } from "@skein/common/error-message";
import { NODE_API_NAMES, type NodeApiName } from "@skein/common/preflight/node-apis";
import type { NodeProbeLine } from "@skein/common/system/preflight/node-probe";
import { openSocketPair } from "./loopback.ts";
import { listNodeUses } from "./node-uses.ts";
import { tryPreload } from "./try-preload.ts";
import {
  tryBoundSockets,
  tryProxy,
  tryRawChannel,
  tryRawSockets,
  tryServerDescriptor,
} from "./try-tcp.ts";
import { tryHttp2, tryRawTls, tryTls } from "./try-tls.ts";

/** Each calls the product's own code, on sockets of this process. It throws if that fails. */
const ATTEMPTS: Readonly<Record<NodeApiName, () => Promise<void>>> = {
  proxy: tryProxy,
  tls: tryTls,
  http2: tryHttp2,
  "server-descriptor": tryServerDescriptor,
  "raw-sockets": tryRawSockets,
  "bound-sockets": tryBoundSockets,
  "raw-tls": tryRawTls,
  "raw-channel": tryRawChannel,
  preload: tryPreload,
};

process.on("uncaughtException", (error) => {
  report({ kind: "failed", error: errorMessage(error) });
  process.exit(1);
});

const [command, ...rest] = process.argv.slice(2);
if (command === "uses") report({ kind: "uses", uses: await listNodeUses(rest[0] ?? "") });
else await tryApis(NODE_API_NAMES.filter((name) => rest.includes(name)));
// That closes every socket, and the helper ends with its channel.
process.exit(0);

async function tryApis(names: readonly NodeApiName[]): Promise<void> {
  report({ kind: "version", version: process.versions.node });
  // If public APIs cannot use loopback either, then no private one is to blame.
  await openSocketPair();
  for (const name of names) {
    report({ kind: "trying", name });
    await ATTEMPTS[name]();
  }
  report({ kind: "done" });
}

/** Synchronous, because the next call may abort the process. */
function report(line: NodeProbeLine): void {
  writeSync(1, `\n${JSON.stringify(line)}\n`);
}
