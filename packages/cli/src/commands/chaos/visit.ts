/** Requests a page as a new visitor would: it follows redirects within the origin, with cookies. */
import { get, type IncomingHttpHeaders, type IncomingMessage } from "node:http";
import { fail, ok, type Result } from "@skein/common/result";
import { LOAD_TEST_TIMEOUT_MS } from "../../limits.ts";

const REDIRECT_STATUSES = [301, 302, 303, 307, 308];
/** More redirects are a loop, as in the Fetch standard. */
const REDIRECTS_MAX = 20;
/** The start of an HTML page, in which its scripts are searched. */
const HTML_LENGTH_MAX = 4 * 1024 * 1024;

export interface PageResponse {
  readonly url: URL;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Undefined for another type of content. */
  readonly html: string | undefined;
  /** Where it redirects to. */
  readonly location: URL | undefined;
}

/** It stays on one origin for a moment, so it sends all its cookies with every request. */
export interface Visitor {
  readonly cookies: Map<string, string>;
  readonly signal: AbortSignal;
}

/** Has no cookie yet, so a sticky cookie keeps only one visit on one replica. */
export function createVisitor(signal: AbortSignal): Visitor {
  return { cookies: new Map(), signal };
}

/** Returns the last response. It is a redirect only if that leaves the origin. */
export async function visit(start: URL, visitor: Visitor): Promise<Result<PageResponse, string>> {
  let url = start;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
    // A connection breaks if it entered through the node that dies, so it gets one more attempt.
    const response = (await fetchPage(url, visitor)) ?? (await fetchPage(url, visitor));
    if (!response) return fail(`${url} returned no HTTP response`);

    const { location } = response;
    if (location?.protocol !== start.protocol || location.host !== start.host) return ok(response);
    url = location;
  }
  return fail(`${start} redirects in a loop`);
}

/** Sends one request on a new connection. Resolves to undefined without a complete response. */
export function fetchPage(
  url: URL,
  { cookies, signal }: Visitor,
): Promise<PageResponse | undefined> {
  const cookie = [...cookies].map(([name, value]) => `${name}=${value}`).join("; ");
  const headers = cookie === "" ? {} : { cookie };

  return new Promise((resolve) => {
    const finish = (response?: PageResponse): void => {
      clearTimeout(timer);
      resolve(response);
    };
    const call = get(url, { agent: false, headers, signal }, (response) => {
      for (const text of response.headers["set-cookie"] ?? []) {
        storeCookie(cookies, text, Date.now());
      }
      readResponse(url, response).then(finish, () => finish());
    });
    const timer = setTimeout(() => {
      call.destroy();
      finish();
    }, LOAD_TEST_TIMEOUT_MS);
    call.on("error", () => finish());
  });
}

/** Applies a `Set-Cookie` header. A server deletes a cookie by letting it expire. */
export function storeCookie(cookies: Map<string, string>, header: string, now: number): void {
  const [, name, value = ""] = /^([^=;]+)=([^;]*)/.exec(header) ?? [];
  if (name === undefined) return;

  const maxAge = /;\s*max-age=(-?\d+)/i.exec(header)?.[1];
  const expires = /;\s*expires=([^;]*)/i.exec(header)?.[1] ?? "";
  const hasExpired = maxAge === undefined ? Date.parse(expires) <= now : Number(maxAge) <= 0;
  if (hasExpired) cookies.delete(name.trim());
  else cookies.set(name.trim(), value.trim());
}

async function readResponse(url: URL, response: IncomingMessage): Promise<PageResponse> {
  const { headers, statusCode: status = 0 } = response;
  let html = /^text\/html/i.test(headers["content-type"] ?? "") ? "" : undefined;
  for await (const chunk of response.setEncoding("utf8")) {
    if (html !== undefined && html.length < HTML_LENGTH_MAX) html += chunk;
  }

  const target = REDIRECT_STATUSES.includes(status) ? headers.location : undefined;
  const location = target === undefined ? undefined : (URL.parse(target, url.href) ?? undefined);
  return { url, status, headers, html, location };
}
