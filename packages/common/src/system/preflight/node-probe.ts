/**
 * Runs the probe of Node.js's private APIs (`worker/src/node-probe`). It is a process of its own,
 * because a changed native API may abort, and because it must try the Node.js that is on the disk
 * now. That is the one that a node gets at its restart.
 */
import { join } from "node:path";
import * as v from "valibot";
import type { MachineFault } from "../../model/machine-fault.ts";
import {
  findNodeRestartRefusal,
  NODE_API_NAMES,
  NODE_USES,
  type NodeApiFailure,
  type NodeApiName,
  type NodeProbeResult,
  type NodeUse,
} from "../../preflight/node-apis.ts";
import { decodeJson } from "../../schema.ts";
import { findPackageRoot } from "../install/program-package.ts";
import { runProbe } from "./run-probe.ts";

/** For each step here. The previous release gives an upgrade's whole check 30 s. */
const NODE_PROBE_MS = 10_000;

/** The probe prints one such line at each step, so the last one tells where it ended. */
const lineSchema = v.variant("kind", [
  v.object({ kind: v.literal("version"), version: v.string() }),
  v.object({ kind: v.literal("trying"), name: v.picklist(NODE_API_NAMES) }),
  v.object({ kind: v.literal("failed"), error: v.string() }),
  v.object({ kind: v.literal("uses"), uses: v.array(v.picklist(NODE_USES)) }),
  v.object({ kind: v.literal("done") }),
]);
export type NodeProbeLine = v.InferOutput<typeof lineSchema>;

async function runProgram(args: readonly string[], timeoutMs: number) {
  const program = join(findPackageRoot(), "packages/worker/dist/node-probe.mjs");
  const ended = await runProbe(process.execPath, ["--", program, ...args], timeoutMs);
  // A file in NODE_OPTIONS may print too.
  const lines = ended.output.split("\n").flatMap((line) => decodeJson(lineSchema, line) ?? []);
  return { ...ended, lines };
}

/** A failure ends the probe's process, so another one goes on with the remaining APIs. */
export async function probeNodeApis(timeoutMs = NODE_PROBE_MS): Promise<NodeProbeResult> {
  const deadline = performance.now() + timeoutMs;
  const failures: NodeApiFailure[] = [];
  let version = process.versions.node;
  let rest: readonly NodeApiName[] = NODE_API_NAMES;
  while (rest.length > 0) {
    const leftMs = Math.max(1, Math.ceil(deadline - performance.now()));
    const { lines, timedOut, error: stderr } = await runProgram(["try", ...rest], leftMs);
    version = lines.find((line) => line.kind === "version")?.version ?? version;
    if (lines.at(-1)?.kind === "done") break;

    const name = lines.findLast((line) => line.kind === "trying")?.name;
    const reported = lines.find((line) => line.kind === "failed")?.error;
    const error = reported ?? (timedOut ? `no result within ${timeoutMs / 1000} s` : stderr);
    if (name === undefined || timedOut) {
      const skipped = rest.slice(name === undefined ? 0 : rest.indexOf(name));
      failures.push(...skipped.map((each) => ({ name: each, kind: "unchecked" as const, error })));
      break;
    }
    failures.push({ name, kind: "missing", error });
    rest = rest.slice(rest.indexOf(name) + 1);
  }
  return { version, failures };
}

/** Returns why the node in `stateDir` must not restart with the Node.js that was probed. */
export async function checkNodeRestart(
  probed: NodeProbeResult,
  stateDir: string,
): Promise<MachineFault | undefined> {
  if (probed.failures.length === 0) return undefined;
  return findNodeRestartRefusal(probed, await readNodeUses(stateDir));
}

/** A node whose uses cannot be read may have all of them. */
async function readNodeUses(stateDir: string): Promise<readonly NodeUse[]> {
  const { lines } = await runProgram(["uses", stateDir], NODE_PROBE_MS);
  return lines.find((line) => line.kind === "uses")?.uses ?? NODE_USES;
}
