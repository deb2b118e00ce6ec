/**
 * Serves the nodes' calls about standalone containers on overlay networks. A node's id comes from
 * its certificate, so it changes only its own attachments. It learns only of attachable networks.
 *
 * Invariant Q1: a node has at most one proposal in flight and one call waiting. A call states all
 * that the node wants, so a newer one replaces the one that waits.
 */
import type { NodeId } from "@skein/common/ids";
import type { AttachmentCall, AttachmentResponse } from "@skein/common/wire/attachment-messages";
import type { ProposalCallback } from "../replication/proposals.ts";
import type { Command, CommandResult } from "../store/command.ts";
import { describeNotAttachable } from "../store/errors.ts";
import type { ClusterView } from "../store/view.ts";
import { attachedTo } from "./dispatcher/assignments.ts";

/** A shorter reference, such as "db", is never taken for the beginning of an id. */
const ID_PREFIX_LENGTH_MIN = 6;

export interface AttachmentServerDeps {
  readonly view: ClusterView;
  propose(command: Command, done: ProposalCallback): void;
}

type Respond = (response: AttachmentResponse) => void;
type AttachCall = Extract<AttachmentCall, { readonly kind: "attach" }>;

export class AttachmentServer {
  readonly #deps: AttachmentServerDeps;
  /** The nodes with a proposal in flight, each with the call that waits for it (Q1). */
  readonly #busy = new Map<NodeId, (() => void) | undefined>();

  constructor(deps: AttachmentServerDeps) {
    this.#deps = deps;
  }

  request(nodeId: NodeId, call: AttachmentCall, respond: Respond): void {
    const { view } = this.#deps;
    const { sequence } = call;
    if (call.kind === "find-network") {
      respond({ kind: "network-found", sequence, ...findNetwork(view, call.reference) });
    } else if (this.#busy.has(nodeId)) {
      this.#busy.set(nodeId, () => this.#propose(nodeId, call, respond));
    } else this.#propose(nodeId, call, respond);
  }

  /** Drops the waiting calls. Their nodes repeat them to the next leader. */
  close(): void {
    this.#busy.clear();
  }

  #propose(nodeId: NodeId, { sequence, session, attachments }: AttachCall, respond: Respond): void {
    this.#busy.set(nodeId, undefined);
    this.#deps.propose({ kind: "set-attachments", nodeId, session, attachments }, (result) => {
      const outcome = result.ok
        ? describeOutcome(this.#deps.view, nodeId, result.value)
        : { granted: [], refused: [], error: result.error.message };
      const next = this.#busy.get(nodeId);
      this.#busy.delete(nodeId);
      respond({ kind: "attached", sequence, ...outcome });
      next?.();
    });
  }
}

function describeOutcome(view: ClusterView, nodeId: NodeId, { skipped }: CommandResult) {
  const stale = skipped.find(({ item }) => item === nodeId);
  if (stale !== undefined) return { granted: [], refused: [], error: stale.reason };
  const granted = (view.nodes.get(nodeId)?.attachments ?? []).map(({ id, networkId, address }) => {
    return { id, network: attachedTo(view)({ networkId, address }) };
  });
  return { granted, refused: skipped };
}

function findNetwork(view: ClusterView, reference: string) {
  const matches = view.networks
    .list()
    .filter(({ id, removedAt }) => removedAt === undefined && id.startsWith(reference));
  const isPrefix = reference.length >= ID_PREFIX_LENGTH_MIN && matches.length === 1;
  const found = view.networkByName(reference) ?? (isPrefix ? matches[0] : undefined);
  if (found === undefined && reference !== "ingress") return {};
  if (found?.spec.attachable !== true) return { error: describeNotAttachable(reference) };
  const { id, subnet, gateway, spec } = found;
  return { network: { id, name: spec.name, subnet, gateway, internal: spec.internal } };
}
