/** Waits until a rotation of the root CA is complete, and reports the nodes it is waiting for. */
import type { ApiSwarm } from "@skein/common/api/engine-answers";
import type { ApiNode } from "@skein/common/api/objects";
import type { ApiClient } from "../api/client.ts";
import { createProgressLine } from "../output/progress.ts";
import { ask } from "./calls.ts";
import { remark } from "./context.ts";

/** The pause between two polls. */
const LOOK_MS = 200;
/** After this long, absent nodes are named in a remark, since a pipe shows no progress line. */
const REMARK_AFTER_MS = 5000;

/** Interrupting the wait does not stop the rotation. */
export async function waitForRoot(api: ApiClient, quiet: boolean): Promise<void> {
  const what = "watch the root's replacement";
  const progress = createProgressLine(process.stderr, !quiet);
  const since = performance.now();
  let told = quiet;
  try {
    for (;;) {
      const swarm = await ask(api, "GET /swarm", what);
      const nodes = await ask(api, "GET /nodes", what);
      const now = judgeRotation(swarm, nodes);
      if (now.done) return;
      progress.update(now.line);
      if (!told && now.remedy !== undefined && performance.now() - since > REMARK_AFTER_MS) {
        told = true;
        remark(now.remedy);
      }
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    }
  } finally {
    progress.done();
  }
}

export interface JudgedRotation {
  readonly done: boolean;
  /** "certificates of the new root: 2 of 3 nodes; the new root alone: 0 of 3" */
  readonly line: string;
  /** Names the nodes that cannot renew because they are down, and says what to do. */
  readonly remedy?: string;
}

/** Judges progress as Docker does: first all certificates are renewed, then the trusted roots. */
export function judgeRotation(
  swarm: Pick<ApiSwarm, "TLSInfo" | "RootRotationInProgress">,
  nodes: readonly ApiNode[],
): JudgedRotation {
  const key = swarm.TLSInfo.CertIssuerPublicKey;
  const root = swarm.TLSInfo.TrustRoot;
  const tls = (node: ApiNode) => node.Description.TLSInfo;
  const old = nodes.filter((node) => tls(node).CertIssuerPublicKey !== key);
  const isUnderWay = swarm.RootRotationInProgress;
  const trusting = nodes.filter((node) => !isUnderWay && tls(node).TrustRoot === root);
  const line =
    `certificates of the new root: ${nodes.length - old.length} of ${nodes.length} nodes; ` +
    `the new root alone: ${trusting.length} of ${nodes.length}`;
  const done = !isUnderWay && old.length === 0 && trusting.length === nodes.length;
  const waiting = isUnderWay ? old : nodes.filter((node) => !trusting.includes(node));
  const away = waiting.filter((node) => node.Status.State !== "ready");
  if (done || away.length === 0) return { done, line };
  const names = away.map((node) => node.Description.Hostname).join(", ");
  const remedy =
    `Waiting for ${names}, which cannot renew its certificate while it is away: ` +
    "start it, or remove it for good with skein node rm --force";
  return { done, line, remedy };
}
