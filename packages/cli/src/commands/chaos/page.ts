/** Decides what a response proves: who sent it, whether it is good, and what it needs. Pure. */
import { Parser } from "htmlparser2";
import type { PageResponse } from "./visit.ts";

/** The scripts of a page that are checked. Each takes a request per node and replica. */
const SCRIPTS_MAX = 30;
/** A module's address in inline code, as in `import("./app.js")` or `from "/app.js"`. */
const IMPORT = /\b(?:import\s?\(?|from)\s?["'](\.{0,2}\/[^"'\s\\]+)["']/g;

/** A published port on which a task speaks HTTP. */
export interface Page {
  readonly service: string;
  readonly url: URL;
  /** The last response of a visit without a fault. */
  readonly baseline: PageResponse;
}

export interface PageScript {
  readonly url: URL;
  /** Found in inline code, where it may be only text. */
  readonly isGuess: boolean;
}

/** Returns why Skein responded in place of a task of the service, or undefined if a task did. */
export function findIngressCause({ headers }: PageResponse, service: string): string | undefined {
  const challenge = `Basic realm="${service}", charset="UTF-8"`;
  if (headers["www-authenticate"] === challenge) return "skein.http.basic-auth needs a password";
  return headers["skein-error"]?.toString().split(". ")[0];
}

/** A page that began with a status such as 404 or 401 is good while a task responds with that. */
export function findPageError(page: Page, response: PageResponse): string | undefined {
  const { url, status } = response;
  const returned = `${url} returned status ${status}`;
  const cause = findIngressCause(response, page.service);
  if (cause !== undefined) return `${returned} from Skein: ${cause}`;

  const expected = page.baseline.status;
  if (status >= 500) return returned;
  if (expected < 400) return status < 400 ? undefined : returned;
  return status === expected ? undefined : `${returned}, not ${expected}`;
}

/** Returns the scripts that a page loads from its own origin. */
export function listScripts({ url: page, html = "" }: PageResponse): readonly PageScript[] {
  const declared: string[] = [];
  let base: string | undefined;
  let code = "";
  let isInScript = false;
  new Parser({
    onopentag(name, { src, href, rel, as }) {
      const isPreload = rel === "modulepreload" || (rel === "preload" && as === "script");
      if (name === "base") base ??= href;
      if (name === "script" && src) declared.push(src);
      if (name === "link" && href && isPreload) declared.push(href);
      isInScript = name === "script";
    },
    ontext(text) {
      if (isInScript) code += text;
    },
    onclosetag() {
      isInScript = false;
    },
  }).end(html);

  const root = URL.parse(base ?? "", page.href) ?? page;
  const guessed = [...code.matchAll(IMPORT)].map(([, address = ""]) => address);
  const scripts = new Map<string, PageScript>();
  for (const [at, address] of [...declared, ...guessed].entries()) {
    const url = URL.parse(address, root.href);
    if (url?.protocol !== page.protocol || url.host !== page.host) continue;
    if (!scripts.has(url.href)) scripts.set(url.href, { url, isGuess: at >= declared.length });
  }
  return [...scripts.values()].slice(0, SCRIPTS_MAX);
}

/** `responses` come from all replicas. Returns the cause, and on a second line the remedy. */
export function findScriptError(
  { url, isGuess }: PageScript,
  responses: readonly (PageResponse | undefined)[],
): string | undefined {
  const missing = responses.filter(isScriptMissing).length;
  if (missing === 0) return undefined;
  if (missing < responses.length) {
    return (
      `only some replicas have the page's script ${url} ` +
      `(${missing} of ${responses.length} requests failed)\n` +
      "Build the app once, and give all replicas that build."
    );
  }
  if (isGuess) return undefined;
  return `no replica has the page's script ${url}\nFix the page, or test the app with --check.`;
}

/**
 * A single-page app responds with its page to an unknown path. A refusal such as 401 proves
 * nothing, because the visitor's session may exist on one replica only.
 */
function isScriptMissing(response: PageResponse | undefined): boolean {
  if (response === undefined) return true;
  const { status, html } = response;
  const isPage = status === 200 && html?.trimStart().startsWith("<") === true;
  return isPage || status === 404 || status === 410 || status >= 500;
}
