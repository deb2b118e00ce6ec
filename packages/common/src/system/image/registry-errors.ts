/** Turns failed connections and responses of a registry into errors, and says which may pass. */
import type { IncomingMessage } from "node:http";
import { ProxyError } from "../outbound/proxy.ts";
import { parseRetryAfter } from "../outbound/retry-after.ts";
import { readImageDocument } from "./documents.ts";
import { ImageError } from "./image-error.ts";

/** The same request may succeed if it is sent again. */
export class TransientRegistryError extends ImageError {
  /** The pause that the registry asked for. */
  readonly retryAfterMs: number | undefined;

  constructor(status: number, message: string, retryAfterMs?: number) {
    super(status, message);
    this.retryAfterMs = retryAfterMs;
  }
}

/** A status that has no meaning in the protocol, such as 405 for HEAD. */
export class UnexpectedStatusError extends ImageError {}

/** Timeouts and early ends. A refused connection or an unknown name is not tried again. */
const TRANSIENT_CODES = new Set(["ETIMEDOUT", "ECONNRESET", "ECONNABORTED", "EPIPE", "EAI_AGAIN"]);

export function toConnectionError(host: string, error: NodeJS.ErrnoException): ImageError {
  const { code = "", message } = error;
  if (/wrong version number|packet length too long/.test(message)) {
    const remedy = `Run: skein image registries --insecure ${host}`;
    return new ImageError(502, `${host} does not support TLS\n${remedy}`);
  }
  if (/SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET_ISSUER)/.test(code) && !(error instanceof ProxyError)) {
    const remedy = "Run: skein image registries --authority FILE";
    return new ImageError(502, `the certificate of ${host} is not trusted\n${remedy}`);
  }
  // A host with several addresses has one error for each.
  const causes: readonly NodeJS.ErrnoException[] =
    error instanceof AggregateError ? error.errors : [error];
  const reason = causes.map((cause) => cause.message || cause.code).join(", ");
  const isTransient = causes.some((cause) => TRANSIENT_CODES.has(cause.code ?? ""));
  const text = `${host} cannot be reached: ${reason}`;
  return isTransient ? new TransientRegistryError(502, text) : new ImageError(502, text);
}

/** Reads the response to its end. */
export async function toResponseError(
  host: string,
  response: IncomingMessage,
): Promise<ImageError> {
  const { statusCode: status = 0, headers } = response;
  const body = await readImageDocument(response).then(String, () => "");
  const detail =
    /"(?:message|details)":\s*"([ !#-~]{1,200})"/.exec(body)?.[1] ?? `status ${status}`;
  if (status === 401 || status === 403)
    return new ImageError(403, `${host} denied access (${detail})`);
  if (status === 404) return new ImageError(404, `${host} has no such image (${detail})`);
  const retryAfterMs = parseRetryAfter(headers, Date.now());
  if (status === 429) {
    const message = `${host} is rate-limiting requests (${detail})\nLog in, or try again later.`;
    return new TransientRegistryError(429, message, retryAfterMs);
  }
  const message = `${host} rejected the request (${detail})`;
  return status === 408 || (status >= 500 && status !== 501)
    ? new TransientRegistryError(502, message, retryAfterMs)
    : new UnexpectedStatusError(502, message);
}
