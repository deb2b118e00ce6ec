/**
 * The error of a request: an HTTP status and the message that the client shows after "Error
 * response from daemon:". The message is Docker's where Docker has one, with its gRPC prefix, since
 * clients match on it. Otherwise it is `Cannot <verb> <object>: <reason>`, with the remedy on a
 * second line.
 */
import { fail, type Result } from "../result.ts";

/** Carries an error's code. The body has only the message, as in Docker. */
export const ERROR_CODE_HEADER = "x-skein-error-code";
/** One URL-encoded warning of `swarm init` or `join`, whose bodies have no field for it. */
export const WARNINGS_HEADER = "x-skein-warning";

export interface ApiError {
  readonly status: number;
  /** For clients, logs and metrics. `docs/reference/errors.md` lists the codes. */
  readonly code: string;
  readonly message: string;
}

export type Checked<T> = Result<T, ApiError>;

export function apiError(status: number, code: string, message: string): Checked<never> {
  return fail({ status, code, message });
}

/** 400 without a gRPC prefix, for errors that the API finds before the cluster sees the request. */
export function badRequest(message: string): Checked<never> {
  return apiError(400, "bad-request", message);
}

/** 400: the cluster's own validation. */
export function invalidArgument(message: string): Checked<never> {
  return apiError(400, "invalid-argument", formatRpcError("InvalidArgument", message));
}

export function failedPrecondition(message: string): Checked<never> {
  return apiError(400, "failed-precondition", formatRpcError("FailedPrecondition", message));
}

export function notFound(kind: string, reference: string): Checked<never> {
  return apiError(404, `${kind}-not-found`, `${kind} ${reference} not found`);
}

/** 501 for a Docker feature that Skein lacks. The message names the feature and the reason. */
export function unsupported(message: string): Checked<never> {
  return apiError(501, "unsupported", message);
}

/** 501 with Swarm's wording, for changes that Swarm never allows. */
export function unimplemented(message: string): Checked<never> {
  return apiError(501, "unimplemented", formatRpcError("Unimplemented", message));
}

/** 500 where dockerd returns an unclassified error. Clients match on the text. */
export function internalError(message: string): Checked<never> {
  return apiError(500, "invalid-argument", message);
}

export function formatRpcError(code: string, message: string): string {
  return `rpc error: code = ${code} desc = ${message}`;
}
