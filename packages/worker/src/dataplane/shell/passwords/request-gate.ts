/**
 * Admits the requests of ports on which a service has an allow list, authentication, a prefix to
 * strip, response headers or a setting for bodies. Whatever is missing or in doubt, a request for a
 * protected path is refused.
 */
import type { Log } from "@skein/common/io/log";
import { listRestrictions, type Restriction, restrictsAccess } from "@skein/common/model/access";
import { HTPASSWD_REMEDY, parseHtpasswd } from "@skein/common/model/htpasswd";
import type { HttpOptions } from "@skein/common/model/http-labels";
import type { IngressOptions } from "@skein/common/model/ingress-options";
import { matchRoutingRule } from "@skein/common/model/request-rules";
import { findAddressRefusal } from "../../allowed-clients.ts";
import { readBasicCredentials } from "../../http/basic-credentials.ts";
import type { RequestHead } from "../../http/http-head.ts";
import { buildErrorResponse, describeStatus, type OwnResponse } from "../../http/http-rewrite.ts";
import { removeIdentity, replaceCredentials, stripPrefix } from "../../http/label-rewrite.ts";
import { hasDotSegment, needsPassword, PathGuard } from "../../http/path-guard.ts";
import type { RequestOrigin } from "../../http/real-client.ts";
import type { PasswordChecker } from "./password-thread.ts";
import { UserList } from "./user-list.ts";

interface Rule {
  readonly serviceName: string;
  readonly options: IngressOptions;
}

export interface AdmittedRequest {
  readonly service: string;
  /** The request as the task gets it. */
  readonly head: RequestHead;
  readonly user?: string | undefined;
  /** The target as sent, if the service asks for a password only on other paths. */
  readonly openTarget?: string;
  readonly responseHeaders?: HttpOptions["responseHeaders"];
}

export type Admission =
  | AdmittedRequest
  | { readonly service: string; readonly refusal: OwnResponse };

export interface GateRequest {
  readonly port: number;
  readonly head: RequestHead;
  readonly origin: RequestOrigin;
}

/** A request that is under way, or a connection that Skein does not read. That has no `head`. */
export interface Visit {
  readonly origin: RequestOrigin;
  readonly head?: RequestHead;
  /** Set if the port's gate has let the request pass. */
  readonly admitted?: AdmittedRequest | undefined;
}

type AdmissionCheck = (http: HttpOptions | undefined, visit: Visit) => boolean;

/** Whether a request that was admitted earlier passes the restriction as it is now. */
const STILL_PASSES: Readonly<Record<Restriction, AdmissionCheck>> = {
  allow: (http, { origin, head }) => findAddressRefusal(http, origin, head?.target) === undefined,
  basicAuth: (http, { admitted }) => {
    const { user, openTarget } = admitted ?? {};
    return user !== undefined || (openTarget !== undefined && !needsPassword(http, openTarget));
  },
};

/** False if the service has gained a restriction that the request was not checked against. */
export function mayReachTask({ http }: IngressOptions, visit: Visit): boolean {
  if (!restrictsAccess(http)) return true;
  return listRestrictions(http).every((restriction) => STILL_PASSES[restriction](http, visit));
}
export const NOT_ADMITTED = "the service has just begun to restrict access";

export class RequestGate {
  readonly #log: Log;
  readonly #checker: PasswordChecker;
  #ports = new Map<number, { readonly rules: readonly Rule[]; readonly guard?: PathGuard }>();
  /** By the name of their secret. They stay in memory only. */
  readonly #users = new Map<string, UserList>();
  #secrets: ReadonlySet<string> = new Set();

  constructor(log: Log, checker: PasswordChecker) {
    this.#log = log;
    this.#checker = checker;
  }

  /** Takes a new table. A secret that no service names any more is forgotten. */
  serve({ gated }: { readonly gated: ReadonlyMap<number, readonly Rule[]> }): void {
    const secrets = new Set<string>();
    this.#ports = new Map();
    for (const [port, rules] of gated) {
      const named = rules.flatMap(({ options }) => options.http?.basicAuth ?? []);
      for (const name of named) secrets.add(name);
      const isShared =
        rules.length > 1 && rules.some(({ options }) => restrictsAccess(options.http));
      this.#ports.set(port, isShared ? { rules, guard: new PathGuard(rules) } : { rules });
    }
    for (const name of this.#secrets) if (!secrets.has(name)) this.#users.delete(name);
    this.#secrets = secrets;
  }

  /** An invalid value locks everybody out: the previous one may have a user who must be. */
  putUsers(secret: string, data: Uint8Array): void {
    const users = parseHtpasswd(data);
    if (users.ok) return void this.#users.set(secret, new UserList(users.value, this.#checker));
    this.#users.delete(secret);
    this.#log.write("warn", `invalid htpasswd file: ${users.error}. ${HTPASSWD_REMEDY}`, {
      secret,
    });
  }

  /** False if the port's requests need no `admit`. */
  covers(port: number): boolean {
    return this.#ports.has(port);
  }

  /** Calls `done` once, and at once unless a password must be hashed. */
  admit(request: GateRequest, done: (admission: Admission) => void): void {
    const { head } = request;
    const { rules = [], guard } = this.#ports.get(request.port) ?? {};
    const rule = matchRoutingRule(rules, head);
    if (rule === undefined) return done({ service: "", head });
    const { http } = rule.options;
    const refusal = findAddressRefusal(http, request.origin, head.target);
    if (refusal !== undefined) return done({ service: rule.serviceName, refusal });
    if (guard?.isAmbiguous(head, rule) || (http?.stripPrefix && hasDotSegment(head.target))) {
      return done({ service: rule.serviceName, refusal: AMBIGUOUS });
    }
    if (http?.basicAuth === undefined) return done(forward(rule, head, undefined));
    if (needsPassword(http, head.target)) return this.#authenticate(request, rule, done);
    // A browser sends the password to open paths too. Other credentials are the task's own.
    const credentials = readBasicCredentials(head);
    const isListed = credentials && this.#users.get(http.basicAuth)?.has(credentials.user);
    const anonymous = removeIdentity(head, isListed === true);
    done({ openTarget: head.target, ...forward(rule, anonymous, undefined) });
  }

  shut(): void {
    this.#checker.shut();
  }

  #authenticate(request: GateRequest, rule: Rule, done: (admission: Admission) => void): void {
    const { serviceName: service, options } = rule;
    const users = this.#users.get(options.http?.basicAuth ?? "");
    if (users === undefined) return done({ service, refusal: NO_USERS });
    const credentials = readBasicCredentials(request.head);
    if (credentials === undefined) return done({ service, refusal: buildChallenge(service) });
    const verified = users.verify(credentials, request.origin.client.address);
    if (verified === "match") return done(forward(rule, request.head, credentials.user));
    void verified.then((result) => {
      // The table or the secret may have changed meanwhile.
      if (result === "match") this.admit(request, done);
      else done({ service, refusal: result === "busy" ? BUSY : buildChallenge(service) });
    });
  }
}

function forward(rule: Rule, sent: RequestHead, user: string | undefined): AdmittedRequest {
  const { path = "", http } = rule.options;
  const head = user === undefined ? sent : replaceCredentials(sent, user);
  return {
    service: rule.serviceName,
    head: http?.stripPrefix ? stripPrefix(head, path) : head,
    user,
    responseHeaders: http?.responseHeaders,
  };
}

/** A service's name has no character that needs quoting. */
function buildChallenge(service: string): OwnResponse {
  const fields = `WWW-Authenticate: Basic realm="${service}", charset="UTF-8"\r\n`;
  return { status: 401, fields, body: `${describeStatus(401)}\n` };
}

const AMBIGUOUS = buildErrorResponse(
  400,
  "a server could read this host or path as another",
  "Send it without dot segments, and spell its prefix as in the label skein.http.path.",
);
const NO_USERS = buildErrorResponse(
  503,
  "this node has no valid secret for skein.http.basic-auth",
  "Run: skein status",
);
const BUSY = buildErrorResponse(503, "too many passwords wait to be checked", "Try again later.");
