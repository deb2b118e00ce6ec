/**
 * Changes requests and responses as a service's labels ask. Parsed fields are cached and shared
 * between services (http-fields.ts), so every function here makes a copy.
 */
import type { HttpOptions } from "@skein/common/model/http-labels";
import type { RequestHead, ResponseHead } from "./http-head.ts";
import { expectsContinue } from "./http-rewrite.ts";
import type { Http2Headers } from "./http2-headers.ts";

/** Each replaces the fields of its name. An empty value only removes them. */
export type HeaderChanges = NonNullable<HttpOptions["responseHeaders"]>;

/** The request without `rule`, which is the path prefix that it has matched. */
export function stripPrefix(head: RequestHead, rule: string): RequestHead {
  const prefix = rule.replace(/\/+$/, "");
  if (prefix === "") return head;
  // A task that redirects to a target with two leading slashes would name another host.
  const target = head.target.slice(prefix.length).replace(/^[/\\]*/, "/");
  return setRequestFields({ ...head, target }, [{ name: "X-Forwarded-Prefix", value: prefix }]);
}

/** The task gets the user's name in place of the password. */
export function replaceCredentials(head: RequestHead, user: string): RequestHead {
  return setRequestFields(head, [
    { name: "Authorization", value: "" },
    { name: "X-Forwarded-User", value: user },
  ]);
}

/** A request for an open path of a service with protected ones. It names no user. */
export function removeIdentity(head: RequestHead, hasPassword: boolean): RequestHead {
  return setRequestFields(head, [
    { name: "X-Forwarded-User", value: "" },
    ...(hasPassword ? [{ name: "Authorization", value: "" }] : []),
  ]);
}

/** The head of a request whose whole body follows at once, without chunks or trailers. */
export function setBodyLength(head: RequestHead, bytes: number): RequestHead {
  if (head.framing.kind === "length" && !expectsContinue(head)) return head;
  return setRequestFields(head, [
    ...["Transfer-Encoding", "Trailer", "Expect"].map((name) => ({ name, value: "" })),
    { name: "Content-Length", value: String(bytes) },
  ]);
}

/** Also removes them from the list, from which the fields of a trusted proxy are taken. */
function setRequestFields(head: RequestHead, headers: HeaderChanges): RequestHead {
  const { fields } = head;
  const list = fields.list.filter(({ lower }) => !isNamed(headers, lower));
  return { ...head, fields: { ...fields, list, forwarded: setLines(fields.forwarded, headers) } };
}

/** The response with the list of fields that its client gets. */
export function listResponseHeaders(head: ResponseHead, headers: HeaderChanges): ResponseHead {
  const kept = head.fields.list.filter(({ lower }) => !isNamed(headers, lower));
  const added = headers.flatMap(({ name, value }) =>
    value === "" ? [] : { name, lower: name.toLowerCase(), value },
  );
  return { ...head, fields: { ...head.fields, list: [...kept, ...added] } };
}

/** `head` is the text of a response's head, with its status line and its empty line. */
export function setResponseHeaders(head: string, headers: HeaderChanges): string {
  const start = head.indexOf("\n") + 1;
  return `${head.slice(0, start)}${setLines(head.slice(start, -2), headers)}\r\n`;
}

/** Fields about a task's content. With its `Cache-Control`, browsers would keep an error page. */
const NOT_ON_OWN_RESPONSES =
  /^(?:content-(?!security-)|location$|expires$|etag$|last-modified$|surrogate-)|cache-control$/i;

/** The headers that also apply to a response of the ingress itself. */
export function selectOwnResponseHeaders(headers: HeaderChanges): HeaderChanges {
  return headers.filter(({ name }) => !NOT_ON_OWN_RESPONSES.test(name));
}

export function setHttp2Headers(sent: Http2Headers, headers: HeaderChanges): Http2Headers {
  return Object.fromEntries([
    ...Object.entries(sent).filter(([lower]) => !isNamed(headers, lower)),
    ...headers.flatMap(({ name, value }) => (value === "" ? [] : [[name.toLowerCase(), value]])),
  ]);
}

/** Each of `lines` ends in CRLF. */
function setLines(lines: string, headers: HeaderChanges): string {
  const names = new Set(headers.map(({ name }) => name.toLowerCase()));
  let text = "";
  for (const line of lines.split("\r\n").slice(0, -1)) {
    if (!names.has(line.slice(0, line.indexOf(":")).toLowerCase())) text += `${line}\r\n`;
  }
  for (const { name, value } of headers) if (value !== "") text += `${name}: ${value}\r\n`;
  return text;
}

function isNamed(headers: HeaderChanges, lower: string): boolean {
  return headers.some(({ name }) => name.toLowerCase() === lower);
}
