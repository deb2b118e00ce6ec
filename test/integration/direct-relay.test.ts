/** A Node.js program must not notice that the preload sends its connections through its node. */
import { execFile } from "node:child_process";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { systemClock } from "@skein/common/system/system-clock";
import type { StreamDialer } from "@skein/worker/dataplane/shell/streams/stream-dialer";
import { expect } from "chai";
import fc from "fast-check";
import { chooseTcpBackend } from "../../packages/worker/src/dataplane/shell/sockets/raw-tcp.ts";
import {
  type DirectPlan,
  DirectRelay,
} from "../../packages/worker/src/planes/loopback/direct-relay.ts";
import { findFreePort } from "../support/free-port.ts";
import { REPOSITORY } from "../support/local-cluster.ts";

describe("the relay of direct connections", function () {
  this.timeout(60_000);
  const at = { host: "127.130.2.0", port: 0 };
  let relay: DirectRelay;

  /** Nothing listens at 127.65.0.2, so a connection to it works only through the relay. */
  function plan(address: string, port: number): DirectPlan {
    if (address === "127.65.0.2") return { kind: "local", address: "127.65.0.3", port };
    return (
      address === "127.65.0.4" ? { kind: "remote" } : { kind: "direct", address }
    ) as DirectPlan;
  }

  async function runNode(...args: readonly string[]): Promise<string> {
    const env = { SKEIN_HOST: "127.65.0.1", SKEIN_RELAY: `${at.host}:${at.port}` };
    const all = ["--require", "./packages/worker/preload/listen.cjs", ...args];
    const result = await promisify(execFile)(process.execPath, all, { env, cwd: REPOSITORY });
    expect(result.stderr).to.equal("");
    return result.stdout;
  }

  beforeEach(async () => {
    at.port = await findFreePort();
    const dialer = { claim: () => () => undefined } as unknown as StreamDialer;
    const log = { write: (_: string, message: string) => expect.fail(message) };
    relay = new DirectRelay({
      at,
      plan,
      dialer,
      charge: () => undefined,
      log,
      tcp: chooseTcpBackend(),
      clock: systemClock(),
    });
  });
  afterEach(() => relay.shut());

  it("carries TCP, TLS, HTTP/2 and fetch, with their peers and errors", async () => {
    expect(JSON.parse(await runNode("test/integration/support/relay-client.mjs"))).to.deep.equal({
      isPeerTheTask: true,
      isStillConnecting: true,
      serverFirst: "hello",
      echoedBytes: 4e6,
      tls: "hello",
      http2: "hello",
      fetch: "hello",
      direct: "hello",
      closedPort: "connect ECONNREFUSED 127.65.0.2:1",
    });
  });

  it("is bypassed while the worker is gone", async () => {
    relay.shut();
    const script = `const server = net.createServer((peer) => peer.end("hello")).unref();
      server.listen(0, "127.65.0.2", () =>
        net.connect(server.address().port, "127.65.0.2").pipe(process.stdout))`;
    expect(await runNode("-e", script)).to.equal("hello");
  });

  it("closes a connection with any other first line", async () => {
    const start = fc.constantFrom("", "claim ", "dial 127.65.0.2 -", "dial 127.65.0.2 99999x");
    const line = fc.tuple(start, fc.string({ unit: "binary", maxLength: 80, size: "max" }));
    const isClosed = async (parts: readonly string[]) => {
      const socket = connect(at);
      socket.write(`${parts.join("")}\n`);
      return (await text(socket).catch(() => "")) === "";
    };
    await fc.assert(fc.asyncProperty(line, isClosed));
  });
});
