/**
 * The error codes of commands, and their status on the Engine API. docs/reference/errors.md lists
 * them too, and a test keeps the two in sync.
 */

export interface CommandErrorStatus {
  /** Status on the Engine API. */
  readonly status: number;
  /** Docker puts "rpc error: code = <grpc> desc = " before the text. */
  readonly grpc?: string;
}

export const COMMAND_ERROR_STATUS = {
  "cluster-exists": { status: 503 },
  "no-cluster": { status: 503 },
  "node-not-found": { status: 404 },
  "node-not-down": { status: 400, grpc: "FailedPrecondition" },
  "node-is-manager": { status: 400, grpc: "FailedPrecondition" },
  "node-removed": { status: 403 },
  "node-not-manager": { status: 400, grpc: "FailedPrecondition" },
  "last-manager": { status: 400, grpc: "FailedPrecondition" },
  "raft-id-taken": { status: 409, grpc: "AlreadyExists" },
  "client-not-found": { status: 404 },
  "client-name-taken": { status: 409 },
  "clients-exhausted": { status: 503 },
  "service-not-found": { status: 404 },
  "service-name-taken": { status: 409, grpc: "AlreadyExists" },
  "service-no-previous-spec": { status: 400, grpc: "FailedPrecondition" },
  "port-taken": { status: 400, grpc: "InvalidArgument" },
  "ports-exhausted": { status: 503 },
  "config-not-found": { status: 404 },
  "config-name-taken": { status: 409, grpc: "AlreadyExists" },
  "config-in-use": { status: 400, grpc: "InvalidArgument" },
  "config-immutable": { status: 400, grpc: "InvalidArgument" },
  "secret-not-found": { status: 404 },
  "secret-name-taken": { status: 409, grpc: "AlreadyExists" },
  "secret-in-use": { status: 400, grpc: "InvalidArgument" },
  "secret-immutable": { status: 400, grpc: "InvalidArgument" },
  "store-key-replaced": { status: 503 },
  "bundle-not-found": { status: 404 },
  "bundle-in-use": { status: 409 },
  "bundles-full": { status: 507 },
  "image-not-found": { status: 404 },
  "image-in-use": { status: 409 },
  "images-full": { status: 507 },
  "volume-not-found": { status: 404 },
  "volume-in-use": { status: 409 },
  "volume-set-changed": { status: 409 },
  "network-not-found": { status: 404 },
  "network-name-taken": { status: 409 },
  "network-in-use": { status: 400, grpc: "FailedPrecondition" },
  "network-refused": { status: 400 },
  "networks-exhausted": { status: 503 },
  "addresses-exhausted": { status: 503 },
  "stack-name-taken": { status: 409, grpc: "AlreadyExists" },
  "stack-not-found": { status: 404 },
  "stack-step-refused": { status: 400 },
  "version-conflict": { status: 500, grpc: "Unknown" },
  "spec-immutable": { status: 501, grpc: "Unimplemented" },
  "newer-version": { status: 501 },
  "invalid-command": { status: 400 },
  "change-too-large": { status: 413 },
  "request-reused": { status: 422 },
  bug: { status: 500 },
} satisfies Record<string, CommandErrorStatus>;

export type CommandErrorCode = keyof typeof COMMAND_ERROR_STATUS;
