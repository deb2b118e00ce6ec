/** For tests only: random secrets, certificates and cluster trust settings. */
import { nodeId, secretId, serviceId, sessionId } from "@skein/common/ids";
import { hasFeature } from "@skein/common/model/features";
import type { NodeDescription } from "@skein/common/model/node";
import type { ClusterTrust } from "@skein/common/model/trust";
import type { Command } from "./command.ts";
import type { Draw } from "./random-draw.testing.ts";
import { listNodesBlockingRotation } from "./root-rotation.ts";
import { describeNode, joinNode } from "./testing.ts";
import type { ClusterView } from "./view.ts";

const NAMES = ["pw", "__proto__", "", "constructor", "10", "\u00fcn\u00ef"];
const secret = (n: number) => secretId(`z${n % 3}`);
const pick = (n: number) => NAMES[n % NAMES.length] ?? "";

const next = { rootPem: "next", crossPem: "cross" };

export function trust(n: number): ClusterTrust {
  const sealed = { key: "k1", box: new Uint8Array([n]) };
  return {
    rootPem: `root ${n}`,
    rootKey: sealed,
    ...(n % 2 === 0
      ? {}
      : { next: { ...next, rootKey: sealed, digest: n % 9 === 0 ? "d0" : "d1" } }),
    workerSecret: sealed,
    managerSecret: sealed,
    certificateLifeMs: n,
    longestLifeMs: n,
    forceRotate: n,
  };
}

export const TRUST_MAKERS: readonly ((view: ClusterView, draw: Draw) => Command)[] = [
  (_view, { a, b }) => ({
    kind: "create-secret",
    secretId: secret(a),
    spec: { name: pick(a), labels: {}, data: { key: "k1", box: new Uint8Array([b]) } },
  }),
  (view, { a, b, off, flag }) => ({
    kind: "update-secret",
    secretId: secret(a),
    version: Math.max(0, (view.secrets.get(secret(a))?.version ?? 0) + (off > 9 ? 9 : off)),
    spec: {
      name: view.secrets.get(secret(a))?.spec.name ?? "",
      labels: { x: pick(b) },
      data: { key: "k1", box: new Uint8Array([b]) },
    },
    isOther: flag,
  }),
  (_view, { a }) => ({ kind: "remove-secret", secretId: secret(a) }),
  (_view, { a, b }) => ({
    kind: "add-client",
    client: { id: `c${a % 3}`, name: pick(b), until: b * 100 },
  }),
  (_view, { a }) => ({ kind: "remove-client", clientId: `c${a % 3}` }),
  describeNodes,
  advanceRotation,
  advanceRotation,
];

/** Usually certifies a node that blocks the rotation first. Otherwise few rotations would end. */
function advanceRotation(view: ClusterView, { a, b }: Draw): Command {
  const [blocking] = listNodesBlockingRotation(view) ?? [];
  if (blocking !== undefined && b % 4 !== 3) {
    return { ...joinNode(blocking.id), description: certified(view, { a, b }) };
  }
  const issuer = a % 4 === 3 ? "d0" : (view.cluster?.trust?.next?.digest ?? "");
  return { kind: "end-root-rotation", issuer };
}

/** A node description, usually with a certificate of the new root so that rotations can end. */
export function certified(view: ClusterView, { a, b }: Pick<Draw, "a" | "b">): NodeDescription {
  const issuer = b % 8 === 7 ? "d0" : (view.cluster?.trust?.next?.digest ?? "d1");
  const tls = a % 16 === 15 ? {} : { tls: { issuer, roots: [issuer] } };
  const mounts = [{ name: "/srv" }, { name: "db:/data", serviceId: serviceId(`s${a % 4}`) }];
  const hasMounts = b % 3 > 0 && hasFeature(view.cluster, "backupChecks");
  const hasRetired = a % 3 > 0 && hasFeature(view.cluster, "retiredMounts");
  const retired = hasRetired && { retiredMounts: ["db:/data"], diskReserve: true as const };
  return { ...describeNode(pick(b)), ...tls, ...retired, ...(hasMounts && { mounts }) };
}

/** Describes a node, usually in its current session. */
function describeNodes(view: ClusterView, { a, b }: Draw): Command {
  const rows = view.nodes.list();
  const row = rows[a % Math.max(1, rows.length)];
  return {
    kind: "describe-node",
    nodeId: row?.id ?? nodeId("n0"),
    session: (b % 5 === 4 ? undefined : row?.status.session) ?? sessionId("x9"),
    description: certified(view, { a, b }),
  };
}
