/** Inputs and effects of the dispatcher. The wire messages are in common/wire/dispatch-messages. */
import type { NodeId, RaftId, SessionId } from "@skein/common/ids";
import type { ValueRecorder } from "@skein/common/recording/draws";
import type { Instant } from "@skein/common/time";
import type { MessageFromWorker, MessageToWorker } from "@skein/common/wire/dispatch-messages";
import type { Command } from "../../store/command.ts";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import type { ClusterView, RowChange } from "../../store/view.ts";

export type DispatcherInput =
  /** A node connected. Its id and role come from its certificate. */
  | {
      readonly kind: "opened";
      readonly connection: number;
      readonly nodeId: NodeId;
      readonly role: "manager" | "worker";
    }
  | { readonly kind: "received"; readonly connection: number; readonly message: MessageFromWorker }
  | { readonly kind: "closed"; readonly connection: number }
  /** Result of `probe`. Only `refused` proves that the process is gone. */
  | {
      readonly kind: "probed";
      readonly nodeId: NodeId;
      readonly session?: SessionId;
      readonly target?: "data-plane";
      readonly outcome: "refused" | "answered" | "unknown";
    }
  /** The store changed; the view shows the result already. */
  | { readonly kind: "changed"; readonly changes: readonly RowChange[] }
  /** Result of `propose`. `ok` is false if the command was refused or its outcome is unknown. */
  | { readonly kind: "committed"; readonly token: number; readonly ok: boolean }
  /** The set of managers changed. Workers are sent the new addresses. */
  | { readonly kind: "managers"; readonly managers: readonly string[] };

export type DispatcherEffect =
  | { readonly kind: "send"; readonly connection: number; readonly message: MessageToWorker }
  /** The dispatcher has already forgotten the connection, and ignores a later `closed` for it. */
  | { readonly kind: "close"; readonly connection: number; readonly reason: string }
  /** Dial the worker once, or the data plane if that is the `target`. The result is `probed`. */
  | {
      readonly kind: "probe";
      readonly nodeId: NodeId;
      readonly session?: SessionId;
      readonly target?: "data-plane";
      readonly address: string;
    }
  | { readonly kind: "propose"; readonly token: number; readonly command: Command };

/** The context of one step: the current time, and a collector for the step's effects. */
export interface DispatcherContext {
  readonly now: Instant;
  emit(effect: DispatcherEffect): void;
}

/** What a proposal was for; kept by token until it completes. */
export type ProposalPurpose =
  | { readonly kind: "join"; readonly connection: number }
  | { readonly kind: "describe"; readonly connection: number }
  | { readonly kind: "judge"; readonly nodeId: NodeId }
  | { readonly kind: "report"; readonly connection: number; readonly batch: number }
  /** A restart, or the last statuses of a closed connection. The result is ignored. */
  | { readonly kind: "farewell" };

export interface DispatcherOptions {
  /** A live view: it shows a change before the `changed` input reports it. */
  readonly view: ClusterView;
  readonly newId: () => string;
  readonly now: Instant;
  /** The previous leader, if it transferred its leadership to this one. */
  readonly transferredBy?: RaftId | undefined;
  /** Addresses workers may dial: "127.0.1.1:2377". */
  readonly managers: readonly string[];
  /** The longest recent delay of this manager's disk, commits or contact with other managers. */
  readonly delayMs?: () => number;
  /** Decrypts secrets for the nodes that need them. Without it, no secret is sent. */
  readonly openSecret?: SecretDecryptor;
  /** Absent if the dispatcher is not recorded. */
  readonly noted?: ValueRecorder;
}
