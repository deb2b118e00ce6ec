/**
 * Every restriction, every way into a task, and every kind of client. restriction-check.ts tries
 * each combination at both nodes of a cluster, on each plane.
 */
import type { Labels } from "@skein/common/model/labels/row";

/** The addresses of a cluster with two nodes. The containers run on the first. */
export interface Site {
  readonly office: string;
  readonly firstNode: string;
  /** A range with both nodes and the balancer. */
  readonly nodes: string;
}

/**
 * The office knows the password, and the balancer is a trusted proxy that relays for the office.
 * All clients claim in their headers to be the office.
 */
export type Client =
  | "office"
  | "balancer"
  | "stranger"
  | "own container"
  | "other node's container";

export interface Restriction {
  readonly labels: (site: Site) => Labels;
  readonly admits: readonly Client[];
  /** It is only for `/admin`. */
  readonly hasPaths?: true;
  /** An admitted client may speak another protocol than HTTP/1. */
  readonly passesUnread?: true;
}

export const PASSWORD_SECRET = "users";
/** These ranges contain the addresses of containers on every plane. */
export const AROUND_CONTAINERS = "10.0.0.0/9,169.254.0.0/16";

export const RESTRICTIONS: Readonly<Record<string, Restriction>> = {
  "a password": {
    labels: () => ({ "skein.http.basic-auth": PASSWORD_SECRET }),
    admits: ["office", "balancer"],
  },
  "a password for paths": {
    labels: () => ({
      "skein.http.basic-auth": PASSWORD_SECRET,
      "skein.http.basic-auth.paths": "/admin",
    }),
    admits: ["office", "balancer"],
    hasPaths: true,
  },
  "an allow list with wide ranges": {
    labels: ({ office, nodes }) => ({
      "skein.lb.allow": `${office},${nodes},${AROUND_CONTAINERS}`,
    }),
    // Another node's containers come from that node's address.
    admits: ["office", "balancer", "other node's container"],
    passesUnread: true,
  },
  "an allow list with the containers' node": {
    labels: ({ office, firstNode }) => ({ "skein.lb.allow": `${office},${firstNode}` }),
    admits: ["office", "balancer", "own container", "other node's container"],
    passesUnread: true,
  },
  "an allow list for paths": {
    labels: ({ office }) => ({ "skein.lb.allow": `/admin=${office},${AROUND_CONTAINERS}` }),
    admits: ["office", "balancer"],
    hasPaths: true,
  },
};

/** What a client asks for. `lines` and `headers` hold the same fields. */
export interface WantedRequest {
  readonly path: string;
  readonly lines: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly office: string;
}

export interface Way {
  /** Bytes to send, or the headers of a request in HTTP/2. */
  readonly send: (
    wanted: WantedRequest,
  ) => { readonly text: string } | { readonly headers: object };
  /** The service's port that it needs, if not the plain one. */
  readonly port?: "tls" | "proxy";
  /**
   * `open`: it asks for a path outside `/admin`. `unread`: the ingress does not read it. `hidden`:
   * the request is in a body, and must never be served.
   */
  readonly kind?: "open" | "unread" | "hidden";
}

const offer = (protocol: string): string => `Connection: upgrade\r\nUpgrade: ${protocol}\r\n`;
const head = (start: string, lines: string): string =>
  `${start} HTTP/1.1\r\nHost: a\r\n${lines}\r\n`;
const get = ({ path, lines }: WantedRequest): string =>
  head(`GET ${path}`, `${lines}Connection: close\r\n`);
const sendHttp1: Way["send"] = (wanted) => ({ text: get(wanted) });
const sendHttp2: Way["send"] = ({ path, headers }) => ({ headers: { ":path": path, ...headers } });
const GRPC = { ":method": "POST", "content-type": "application/grpc" };

/** Asks for an open path first, with these lines. */
function sendAfter(lines: string): Way["send"] {
  return (wanted) => ({ text: head("GET /", wanted.lines + lines) + get(wanted) });
}

/** Sends the request as the body of one for an open path. */
function sendInside(method: string, lines: string): Way["send"] {
  return (wanted) => {
    const body = get(wanted);
    const outer = head(`${method} /`, `${wanted.lines}${lines}Content-Length: ${body.length}\r\n`);
    return { text: outer + body + get({ ...wanted, path: "/" }) };
  };
}

export const WAYS: Readonly<Record<string, Way>> = {
  "HTTP/1.1": { send: sendHttp1 },
  "HTTP/1.1 to an open path": { send: sendHttp1, kind: "open" },
  "HTTP/1.1 over TLS": { send: sendHttp1, port: "tls" },
  "HTTP/1.0 with a URL": {
    send: ({ path, lines }) => ({ text: `GET http://a${path} HTTP/1.0\r\n${lines}\r\n` }),
  },
  "a pipelined request": { send: sendAfter("") },
  "a PROXY header": {
    send: (wanted) => ({ text: `PROXY TCP4 ${wanted.office} 192.0.2.1 1 2\r\n${get(wanted)}` }),
    port: "proxy",
  },
  "HTTP/2": { send: sendHttp2, port: "tls" },
  gRPC: {
    send: (wanted) => sendHttp2({ ...wanted, headers: { ...wanted.headers, ...GRPC } }),
    port: "tls",
  },
  "cleartext HTTP/2": { send: sendHttp2, kind: "unread" },
  "plain TCP": { send: ({ path }) => ({ text: `\0${path}` }), kind: "unread" },
  "a WebSocket": {
    send: (wanted) => {
      const opening = head(`GET ${wanted.path}`, wanted.lines + offer("websocket"));
      // After a refusal, the second request ends the connection.
      return { text: opening + get({ ...wanted, path: "/" }) };
    },
  },
  "an upgrade to h2c": { send: sendAfter(offer("h2c")) },
  "an upgrade to TLS, in a list": { send: sendAfter(offer("websocket, tls/1.3")) },
  "the body of an upgrade": { send: sendInside("POST", offer("echo")), kind: "hidden" },
  "the body of CONNECT": { send: sendInside("CONNECT", ""), kind: "hidden" },
};

export function reachesApp(restriction: Restriction, { kind, port }: Way, client: Client): boolean {
  if (kind === "hidden") return false;
  if (kind === "open" && restriction.hasPaths) return true;
  if (!restriction.admits.includes(client)) return false;
  if (port === "proxy") return client === "balancer";
  // Without HTTP or a PROXY header, the balancer cannot name its client.
  if (kind === "unread") return restriction.passesUnread === true && client !== "balancer";
  return true;
}
