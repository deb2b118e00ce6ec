/** Builds the notice that tells a node its role, the root CAs to trust and the nodes to refuse. */
import { type NodeId, nodeId } from "@skein/common/ids";
import { readIngressSettings } from "@skein/common/model/ingress-settings";
import type { Node } from "@skein/common/model/node";
import { UNLOCK_KEY_ID } from "@skein/common/model/secret";
import type { ClusterTrust } from "@skein/common/model/trust";
import type { CaUpdate } from "@skein/common/wire/dispatch-messages";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import { isConfined } from "../../store/rehearsal.ts";
import type { ClusterView, RowChange } from "../../store/view.ts";
import type { ConnectionTable, LiveConnection } from "./connection-table.ts";

/**
 * Most bytes of removed nodes' ids in one message that tells a node whom to trust. The rest of the
 * message is for root certificates and API clients.
 */
const TRUST_REMOVED_BYTES = 3 * 1024 * 1024;

/** Returns undefined if the node is unknown or the cluster has no certificate authority. */
export function buildCaUpdate(
  view: ClusterView,
  id: NodeId,
  open: SecretDecryptor,
): CaUpdate | undefined {
  const { trust, removed, clients, publishAddresses } = view.cluster ?? {};
  const node = view.nodes.get(id);
  if (trust === undefined || node === undefined) return undefined;
  // A demoted node stays a manager until it has left the Raft quorum.
  const isManager = node.spec.role === "manager" || node.manager !== undefined;
  return {
    kind: "trust",
    role: isManager ? "manager" : "worker",
    roots: `${trust.rootPem}${trust.next?.rootPem ?? ""}`,
    signer: trust.next?.rootPem ?? trust.rootPem,
    removed: (removed ?? []).map((entry) => entry.nodeId),
    clients: clients ?? [],
    ...(publishAddresses && { publishAddresses }),
    ...ingressField(view, node),
    ...(isConfined(view) && { isConfined: true }),
    ...unlockKeyField(trust, isManager, open),
  };
}

function ingressField(view: ClusterView, node: Node): Pick<CaUpdate, "ingress"> {
  const ingress = readIngressSettings(view.cluster?.labels);
  if (ingress === undefined) return {};
  const isDrained = ingress.healthPath !== undefined && node.spec.availability === "drain";
  return { ingress: isDrained ? { ...ingress, isDrained } : ingress };
}

/** Splits a notice into parts if its list of removed nodes is too long for one message. */
export function splitCaUpdate(notice: CaUpdate | undefined): readonly CaUpdate[] {
  if (notice === undefined) return [];
  const parts: CaUpdate[] = [];
  let removed: string[] = [];
  let bytes = 0;
  for (const id of notice.removed) {
    if (bytes >= TRUST_REMOVED_BYTES) {
      parts.push({ ...notice, removed, more: true });
      removed = [];
      bytes = 0;
    }
    removed.push(id);
    bytes += id.length + 2; // Ids are ASCII, with a header of at most two bytes.
  }
  return [...parts, { ...notice, removed }];
}

/**
 * The unlock key, for managers only. If the leader cannot decrypt it, the field is omitted and the
 * node keeps the key that it has.
 */
function unlockKeyField(
  trust: ClusterTrust,
  isManager: boolean,
  open: SecretDecryptor,
): Pick<CaUpdate, "unlockKey"> {
  if (trust.unlockKey === undefined || !isManager) return { unlockKey: null };
  const opened = open(UNLOCK_KEY_ID, trust.unlockKey);
  return opened === undefined ? {} : { unlockKey: Buffer.from(opened).toString("utf8") };
}

/** Returns the connections whose trust notice `change` may alter. */
export function listCaUpdateRecipients(
  view: ClusterView,
  roster: ConnectionTable,
  change: RowChange,
): readonly LiveConnection[] {
  if (change.table === "cluster") return roster.live();
  if (change.table !== "node") return [];
  if (nodeFingerprint(view, change.before) === nodeFingerprint(view, change.after)) return [];
  const connection = roster.findLive(nodeId(change.id));
  return connection === undefined ? [] : [connection];
}

/** `row` must come from the node table. A `Change` does not carry the type of its rows. */
function nodeFingerprint(view: ClusterView, row: unknown): string {
  if (row === undefined) return "";
  const node = row as Node;
  const isDrained =
    node.spec.availability === "drain" && ingressField(view, node).ingress?.isDrained;
  return `${node.spec.role} ${node.manager !== undefined} ${isDrained === true}`;
}
