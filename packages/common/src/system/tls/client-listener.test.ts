/** Tests the TCP API over real connections: which clients are accepted, and which are rejected. */
import { createServer } from "node:http";
import { request } from "node:https";
import type { Duplex } from "node:stream";
import type { ConnectionOptions } from "node:tls";
import { expect } from "chai";
import { clusterId, nodeId } from "../../ids.ts";
import { silentLog } from "../../io/log.ts";
import type { ApiClientRow } from "../../model/client.ts";
import { wallTime } from "../../time.ts";
import { formatApiCaller, getApiCaller } from "../http/caller.ts";
import { createMetrics } from "../telemetry/metrics.ts";
import {
  createRootCa,
  generateNodeKey,
  issueNodeCertificate,
  type RootCa,
  signClientCertificate,
} from "./certificates.ts";
import { TlsApiListener } from "./client-listener.ts";
import type { NodeIdentity } from "./identity.ts";

const CLUSTER = clusterId("cluster1");
const HOUR_MS = 3_600_000;
const now = wallTime(Date.now());

describe("the API over TCP", () => {
  const metrics = createMetrics();
  const http = createServer((incoming, response) => {
    response.end(formatApiCaller(getApiCaller(incoming.socket)));
  });
  const row = (id: string, until = now + HOUR_MS) => ({
    id,
    name: `of ${id}`,
    createdAt: 0,
    until,
  });
  let rows: readonly ApiClientRow[] | undefined = [row("ann"), row("late", now - 1)];
  let authority: RootCa;
  let foreign: RootCa;
  let node: NodeIdentity;
  let listener: TlsApiListener;

  before(async () => {
    authority = await createRootCa({ clusterId: CLUSTER, now });
    foreign = await createRootCa({ clusterId: clusterId("cluster2"), now });
    const own = { nodeId: nodeId("m1"), role: "manager", clusterId: CLUSTER, now } as const;
    node = await issueNodeCertificate(authority, { ...own, addresses: ["127.0.0.1"] });
    listener = new TlsApiListener({
      identity: node,
      clients: () => rows,
      wall: () => now,
      accept: (stream: Duplex) => void http.emit("connection", stream),
      log: silentLog,
      metrics,
    });
    expect(await listener.listen("127.0.0.1", 0)).to.equal(undefined);
  });
  after(() => listener.close());

  async function client(id: string, by = authority, cluster = CLUSTER): Promise<ConnectionOptions> {
    const { privateKeyPem: key, publicKey } = generateNodeKey();
    const requests = { clientId: id, clusterId: cluster, publicKey, now, lifeMs: HOUR_MS };
    return { key, cert: await signClientCertificate(by, requests) };
  }

  /** Returns "200 body", or the connection error. */
  function send(tls: ConnectionOptions, onOpen?: () => void): Promise<string> {
    const port = listener.port();
    const where = { host: "127.0.0.1", port, path: "/", agent: false, ca: node.caPem };
    return new Promise((resolve) => {
      const call = request({ ...where, ...tls }, (reply) => {
        let text = "";
        reply.setEncoding("utf8").on("data", (part: string) => {
          text += part;
        });
        reply.on("end", () => resolve(`${reply.statusCode} ${text}`));
      });
      call.on("error", (error) => resolve(error.message));
      if (onOpen === undefined) call.end();
      else call.on("socket", (socket) => socket.on("secureConnect", () => setTimeout(onOpen, 20)));
    });
  }

  it("serves a client that the cluster knows, and knows its name", async () => {
    expect(await send(await client("ann"))).to.equal("200 client of ann");
  });

  const rejections: readonly (readonly [string, () => Promise<ConnectionOptions>, RegExp])[] = [
    ["no certificate", async () => ({}), /^403 .*not signed by this cluster's CA/],
    [
      "a node's certificate",
      async () => ({ cert: node.certificatePem, key: node.privateKeyPem }),
      /^403 .*has no client certificate of this cluster/,
    ],
    [
      "a client of another cluster",
      () => client("ann", foreign, clusterId("cluster2")),
      /^403 .*not signed by this cluster's CA/,
    ],
    [
      "another cluster's name under our root",
      () => client("ann", authority, clusterId("cluster2")),
      /^403 .*has no client certificate of this cluster/,
    ],
    ["one that was revoked, or never known", () => client("bob"), /^403 .*was revoked/],
    ["one whose time is over", () => client("late"), /^403 .*has expired/],
    ["TLS 1.2", async () => ({ ...(await client("ann")), maxVersion: "TLSv1.2" }), /protocol/],
  ];
  for (const [name, tls, expected] of rejections) {
    it(`rejects ${name} with the reason`, async () => {
      const before = metrics.text();
      expect(await send(await tls())).to.match(expected);
      expect(metrics.text()).not.to.equal(before);
      expect(metrics.text()).to.contain("skein_api_clients_refused_total");
    });
  }

  it("ends the connections of a client that is revoked", async () => {
    const known = rows;
    const broken = await send(await client("ann"), () => {
      rows = [];
      listener.clientsChanged();
    });
    expect(broken).to.match(/socket hang up|ECONNRESET/);
    rows = known;
  });

  it("refuses all clients until it has received the client list", async () => {
    const known = rows;
    rows = undefined;
    expect(await send(await client("ann"))).to.match(/^403 .*has no client list yet/);
    rows = known;
  });
});
