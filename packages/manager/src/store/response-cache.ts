/**
 * Remembers the response to each request. A client that retries after an unknown outcome gets the
 * first response, and the command is not applied twice.
 *
 * Invariants:
 *   Q1. The responses are replicated state: all replicas remember and evict the same requests.
 *   Q2. At most `CACHED_RESPONSES_MAX` are kept, and the oldest is evicted first. A snapshot
 *       preserves the order.
 *   Q3. A response is returned only for its own request. The same id with a different subject is
 *       refused.
 */
import { unreachable } from "@skein/common/assert";
import type { RequestId } from "@skein/common/ids";
import { fail, ok, type Result } from "@skein/common/result";
import { count, type Decoded, id, text } from "@skein/common/schema";
import * as v from "valibot";
import type { Command, CommandError, CommandOf, CommandResult } from "./command.ts";
import { COMMAND_ERROR_STATUS, type CommandErrorCode } from "./error-codes.ts";
import { idempotencyKeyReused } from "./errors.ts";

/** Responses kept for retried request ids. The oldest is dropped first. About 4 MB. */
export const CACHED_RESPONSES_MAX = 16_384;

export const cachedResponseSchema = v.object({
  request: id<RequestId>(),
  /** A summary of the request without server-generated ids: "create-service web". */
  subject: text,
  index: count,
  accepted: v.exactOptional(
    v.object({
      id: v.exactOptional(text),
      warnings: v.array(text),
      skipped: v.array(v.object({ item: text, reason: text })),
    }),
  ),
  refusal: v.exactOptional(
    v.object({
      // Object.keys gives strings; the table has exactly these codes.
      code: v.picklist(Object.keys(COMMAND_ERROR_STATUS) as CommandErrorCode[]),
      message: text,
    }),
  ),
});
export type CachedResponse = Decoded<typeof cachedResponseSchema>;

/** The read-only view of the ledger. */
export interface ResponseCacheView {
  readonly size: number;
  /** The response of a request that was applied, if it is still remembered. */
  find(request: RequestId): Result<CommandResult, CommandError> | undefined;
  /** Calls the listener whenever an earlier response keeps a command from being applied. */
  onRepeat(listener: (response: CachedResponse) => void): void;
}

export class ResponseCache implements ResponseCacheView {
  readonly #responses = new Map<RequestId, CachedResponse>();
  /**
   * The same responses, oldest first, as a ring buffer once full. The map is ordered too, but
   * finding its oldest entry means skipping all the entries deleted before it.
   */
  readonly #order: CachedResponse[] = [];
  #oldest = 0;
  readonly #listeners: ((response: CachedResponse) => void)[] = [];

  get size(): number {
    return this.#responses.size;
  }

  find(request: RequestId): Result<CommandResult, CommandError> | undefined {
    const response = this.#responses.get(request);
    return response === undefined ? undefined : toResult(response);
  }

  onRepeat(listener: (response: CachedResponse) => void): void {
    this.#listeners.push(listener);
  }

  /** If the request was already applied, returns the result to use instead of applying it (Q3). */
  repeated(request: RequestId, command: Command): Result<CommandResult, CommandError> | undefined {
    const response = this.#responses.get(request);
    if (response === undefined) return undefined;
    for (const listener of this.#listeners) listener(response);
    if (response.subject !== describeRequest(command))
      return idempotencyKeyReused(request, response.subject);
    return toResult(response);
  }

  /** Returns the response that was evicted to make room, if any. */
  record(response: CachedResponse): CachedResponse | undefined {
    this.#responses.set(response.request, response);
    if (this.#order.length < CACHED_RESPONSES_MAX) {
      this.#order.push(response);
      return undefined;
    }
    const oldest = this.#order[this.#oldest];
    this.#order[this.#oldest] = response;
    this.#oldest = (this.#oldest + 1) % CACHED_RESPONSES_MAX;
    if (oldest !== undefined) this.#responses.delete(oldest.request);
    return oldest;
  }

  /** Replaces all responses with those of a restored snapshot. */
  reset(responses: readonly CachedResponse[]): void {
    this.#responses.clear();
    this.#order.length = 0;
    this.#oldest = 0;
    for (const response of responses) this.record(response);
  }

  /** In order of application (Q2). */
  list(): readonly CachedResponse[] {
    return [...this.#order.slice(this.#oldest), ...this.#order.slice(0, this.#oldest)];
  }
}

export function toCachedResponse(
  request: RequestId,
  command: Command,
  outcome: { readonly index: number; readonly result: Result<CommandResult, CommandError> },
): CachedResponse {
  const { index, result } = outcome;
  const subject = describeRequest(command);
  return result.ok
    ? { request, subject, index, accepted: result.value }
    : { request, subject, index, refusal: result.error };
}

function toResult({ accepted, refusal }: CachedResponse): Result<CommandResult, CommandError> {
  return refusal === undefined ? ok(accepted ?? { warnings: [], skipped: [] }) : fail(refusal);
}

/**
 * Summarizes a client's request. Server-generated ids are left out, because a retry gets new ids.
 * Specs are left out, because another manager may fill in different defaults.
 */
function describeRequest(command: Command): string {
  const { kind } = command;
  if (isAboutNode(command)) return `${kind} ${command.nodeId}`;
  if (kind === "end-release" || kind === "report-deployment") return `${kind} ${command.stackId}`;
  if (command.kind === "init-cluster") return `${kind} ${command.cluster.name}`;
  switch (command.kind) {
    case "create-service":
    case "create-config":
    case "create-secret":
    case "create-network":
      return `${kind} ${command.spec.name}`;
    case "update-node":
    case "update-service":
    case "write-stack":
      return `${kind} ${updatedObject(command)} version ${command.version}`;
    case "retire-volume":
      return `${kind} ${command.name} ${command.nodeId}`;
    case "run-job":
      return `${kind} ${command.serviceId} ${command.scheduledFor}`;
    case "set-trust":
    case "end-root-rotation":
    case "add-client":
    case "remove-client":
      return `${kind} ${trustSubject(command)}`;
    case "hold-service":
    case "release-service":
    case "remove-service":
    case "forget-service":
    case "report-prefetch":
    case "report-trial":
    case "set-update-status":
    case "fill-slots":
    case "reinstate-tasks":
    case "remove-slots":
      return `${kind} ${command.serviceId}`;
    case "update-config":
    case "update-secret":
    case "remove-config":
    case "remove-secret":
    case "put-bundle":
    case "remove-bundle":
    case "change-images":
      return `${kind} ${contentSubject(command)}`;
    case "remove-network":
    case "forget-network":
      return `${kind} ${command.networkId}`;
    case "set-desired":
    case "assign-tasks":
    case "explain-tasks":
    case "end-tasks":
    case "delete-tasks":
    case "allocate-tasks":
    case "write-volume-sets":
    case "raise-version":
      return kind;
    default:
      return unreachable(command);
  }
}

const NODE_KINDS = [
  "join-node",
  "admit-node",
  "describe-node",
  "set-attachments",
  "report-backup",
  "report-offsite",
  "report-volumes",
  "set-node-state",
  "remove-node",
  "register-manager",
  "unregister-manager",
  "report-tasks",
] as const;

function isAboutNode(command: Command): command is CommandOf<(typeof NODE_KINDS)[number]> {
  return NODE_KINDS.some((kind) => kind === command.kind);
}

type TrustKind = "set-trust" | "end-root-rotation" | "add-client" | "remove-client";

function trustSubject(command: CommandOf<TrustKind>): string | number {
  switch (command.kind) {
    case "set-trust":
      return command.specIndex;
    case "end-root-rotation":
      return command.issuer;
    case "add-client":
      return command.client.name;
    case "remove-client":
      return command.clientId;
    default:
      return unreachable(command);
  }
}

type ContentKind =
  | `${"update" | "remove"}-${"config" | "secret"}`
  | `${"put" | "remove"}-bundle`
  | "change-images";

/** The subject of a command about a config, secret, bundle or image. */
function contentSubject(command: CommandOf<ContentKind>): string {
  switch (command.kind) {
    case "update-config":
      return `${command.configId} version ${command.version}`;
    case "update-secret":
      return `${command.secretId} version ${command.version}`;
    case "remove-config":
      return command.configId;
    case "remove-secret":
      return command.secretId;
    case "put-bundle":
      return `${command.bundleId} ${command.digest}`;
    case "remove-bundle":
      return command.bundleId;
    case "change-images":
      return imageSubject(command.change);
    default:
      return unreachable(command);
  }
}

function updatedObject(
  command: CommandOf<"update-node" | "update-service" | "write-stack">,
): string {
  if (command.kind === "write-stack") return command.name;
  return command.kind === "update-node" ? command.nodeId : command.serviceId;
}

function imageSubject(change: CommandOf<"change-images">["change"]): string {
  if (change.action === "configure") return change.action;
  return `${change.action} ${change.action === "put" ? change.image.id : change.id}`;
}
