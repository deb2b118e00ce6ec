/** The requests for a domain that the ingress answers itself: ACME challenges and redirects. */
import { ACME_CHALLENGE_PATH, HTTP_PORT } from "@skein/common/model/domain";
import type { IngressOptions } from "@skein/common/model/ingress-options";
import { getHostName, matchRoutingRule } from "../request-rules.ts";
import type { RequestHead } from "./http-head.ts";
import type { OwnResponse } from "./http-rewrite.ts";
import { adviseOnRedirect, type RequestOrigin } from "./real-client.ts";

/** A service on a port that has domains. `domain` is absent if it has a plain routing rule. */
export interface DomainRule {
  readonly port: number;
  readonly serviceName: string;
  readonly options: IngressOptions;
  readonly domain?: { readonly thumbprint: string | undefined };
}

/** A token is base64url (RFC 8555, 8.3), so the response repeats no other text of the client. */
const TOKEN = /^[\w-]{1,256}$/;

/** Returns undefined if a task should get the request. */
export function answerDomainRequest(
  rules: readonly DomainRule[],
  head: RequestHead,
  origin: RequestOrigin,
): (OwnResponse & { readonly service: string }) | undefined {
  const { target } = head;
  // A challenge comes before every other rule, whichever service has that path.
  if (target.startsWith(ACME_CHALLENGE_PATH)) {
    const token = target.slice(ACME_CHALLENGE_PATH.length);
    const host = getHostName(head.host);
    const owner = rules.find(({ options, domain }) => options.host === host && domain?.thumbprint);
    if (owner !== undefined && TOKEN.test(token)) {
      const body = `${token}.${owner.domain?.thumbprint}`;
      return { service: owner.serviceName, status: 200, fields: "", body };
    }
  }
  const rule = rules[0]?.port === HTTP_PORT ? matchRoutingRule(rules, head) : undefined;
  if (rule?.domain === undefined) return undefined;
  if (origin.isHttps || (rule.options.trustForwarded && isForwardedHttps(head))) return undefined;
  const fields = `Location: https://${getHostName(head.host)}${target === "*" ? "" : target}\r\n`;
  // Unlike 301, status 308 keeps the method and the body.
  return {
    service: rule.serviceName,
    status: 308,
    fields,
    body: "",
    ...adviseOnRedirect(head, origin),
  };
}

/** A proxy in front has terminated TLS already. A redirect would come back here forever. */
function isForwardedHttps({ fields }: RequestHead): boolean {
  return fields.list.some(({ lower, value }) => lower === "x-forwarded-proto" && value === "https");
}
