/**
 * Serves `/withdrawals` from this manager's replica, with or without a leader.
 *
 * Invariants:
 *   R1. A node learns only about its own tasks. Its certificate says which node it is.
 *   R2. A secret or a certificate goes only to the worker on this manager's own node. Other nodes
 *       get them from a leader, which knows that they are still members.
 *   R3. A file goes only to a node on which the replica has a task that uses it and may start.
 */
import type { NodeId } from "@skein/common/ids";
import type { Link, LinkAcceptor } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import {
  type WithdrawalRequest,
  type WithdrawalResponse,
  withdrawalRequestSchema,
} from "@skein/common/wire/withdrawal-messages";
import { BroadcastTable } from "../leader/dispatcher/broadcast-table.ts";
import { CertificateTable } from "../leader/dispatcher/certificates.ts";
import { DISPATCH_BATCH_BYTES } from "../leader/dispatcher/limits.ts";
import { routeTable } from "../leader/dispatcher/routes.ts";
import { TaskFileQueue } from "../leader/dispatcher/task-files.ts";
import type { SecretDecryptor } from "../store/open-secret.ts";
import type { ClusterView } from "../store/view.ts";
import { explainWithdrawal } from "./explain.ts";

export interface WithdrawalResponderDeps {
  readonly view: ClusterView;
  readonly config: { readonly nodeId: NodeId };
  readonly openSecret?: SecretDecryptor | undefined;
  readonly signTables?: ((message: MessageToWorker) => MessageToWorker) | undefined;
  isLeader(): boolean;
}

export function createWithdrawalResponder(deps: WithdrawalResponderDeps): LinkAcceptor {
  return ({ nodeId }) => {
    let open: Link | undefined;
    return {
      opened: (link) => (open = link),
      message: (bytes) => {
        const request = decode(withdrawalRequestSchema, bytes);
        if (open === undefined) return;
        for (const message of request.ok ? listResponses(deps, nodeId, request.value) : []) {
          open.send(encode(message));
        }
        open.close(request.ok ? "done" : `malformed request: ${request.error.reason}`);
        open = undefined;
      },
      closed: () => (open = undefined),
    };
  };
}

export function listResponses(
  deps: WithdrawalResponderDeps,
  nodeId: NodeId,
  request: WithdrawalRequest,
): readonly WithdrawalResponse[] {
  const { view, config, openSecret = () => undefined, signTables } = deps;
  const isOwn = nodeId === config.nodeId;
  const wanted = new Set(request.files);
  const files = new TaskFileQueue(openSecret, (value) => value);
  const tasks = view.tasksOfNode(nodeId).map((task) => {
    const withdrawn = explainWithdrawal(view, task);
    if (withdrawn !== undefined) return { taskId: task.id, withdrawn };
    for (const file of task.spec.process.files ?? []) {
      if (wanted.has(file.id) && (isOwn || file.kind === "config")) files.add(file); // R2, R3
    }
    return { taskId: task.id };
  });
  const responses = [
    { kind: "tasks", index: view.index, tasks } as const,
    ...files.next(view, DISPATCH_BATCH_BYTES),
  ];
  // A leader's signer follows the tables of its sessions, and must sign no others.
  if (!isOwn || view.index <= request.tablesIndex || deps.isLeader()) return responses;
  const routes = new BroadcastTable(routeTable, view).complete();
  return [
    ...responses,
    ...new CertificateTable(view, openSecret).complete(),
    ...routes.map((part) => signTables?.(part) ?? part),
  ];
}
