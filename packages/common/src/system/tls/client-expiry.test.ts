/** A client's open connections end with its certificate, without any change of the client list. */
import { once } from "node:events";
import { connect, type TLSSocket } from "node:tls";
import { expect } from "chai";
import { clusterId, nodeId } from "../../ids.ts";
import { silentLog } from "../../io/log.ts";
import { wallTime } from "../../time.ts";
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

describe("open connections of an API client", () => {
  const now = wallTime(Date.now());
  const rows = [1, 2].map((hours) => ({
    id: `c${hours}`,
    name: "",
    createdAt: 0,
    until: now + hours * HOUR_MS,
  }));
  let wall: number;
  let roots: readonly [RootCa, RootCa];
  let node: NodeIdentity;
  let listener: TlsApiListener;

  beforeEach(async () => {
    wall = now;
    const create = (name: string) => createRootCa({ clusterId: CLUSTER, now, name });
    roots = [await create("old"), await create("next")];
    const own = { nodeId: nodeId("m1"), role: "manager", clusterId: CLUSTER, now } as const;
    node = await issueNodeCertificate(roots[1], { ...own, addresses: ["127.0.0.1"] });
    listener = new TlsApiListener({
      identity: { ...node, caPem: roots.map((root) => root.certificatePem).join("") },
      clients: () => rows,
      wall: () => wall,
      // An echo stands for a hijacked connection, on which no further request is made.
      accept: (stream) => void stream.pipe(stream),
      log: silentLog,
      metrics: createMetrics(),
    });
    expect(await listener.listen("127.0.0.1", 0)).to.equal(undefined);
  });
  afterEach(() => listener.close());

  async function open(clientId: string, root: RootCa): Promise<TLSSocket> {
    const { privateKeyPem: key, publicKey } = generateNodeKey();
    const request = { clientId, clusterId: CLUSTER, publicKey, now, lifeMs: HOUR_MS };
    const cert = await signClientCertificate(root, request);
    const socket = connect({ host: "127.0.0.1", port: listener.port(), ca: node.caPem, cert, key });
    await expectEcho(socket);
    return socket;
  }

  async function expectEcho(socket: TLSSocket): Promise<void> {
    socket.write("x");
    expect(String(await once(socket, "data"))).to.equal("x");
  }

  it("end when its certificate expires", async () => {
    const [long, short] = [await open("c2", roots[1]), await open("c1", roots[1])];
    wall = now + HOUR_MS;
    await once(short, "close");
    await expectEcho(long);
    wall = now + 2 * HOUR_MS;
    await once(long, "close");
  });

  it("end when a rotation drops the root that signed it", async () => {
    const [old, next] = [await open("c1", roots[0]), await open("c2", roots[1])];
    listener.setIdentity(node);
    await once(old, "close");
    await expectEcho(next);
  });
});
