import { createSocket, type Socket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Log, silentLog } from "@skein/common/io/log";
import { expect } from "chai";
import type { DnsDecision } from "../clients.ts";
import type { DnsQuery } from "../message.ts";
import { buildNegativeResponse } from "../resolve.ts";
import { createForwarder } from "./forwarder.testing.ts";
import { DnsServer } from "./server.ts";

describe("a DNS server that forwards with a fallback", () => {
  const servers: DnsServer[] = [];
  after(() => {
    for (const server of servers) server.close();
  });

  /** Returns the UDP port. */
  async function serve(answer: (query: DnsQuery) => DnsDecision): Promise<number> {
    const socket: Socket = createSocket("udp4").bind(0, "127.0.0.1");
    await once(socket, "listening");
    const sockets = { udp: async () => socket, server: async () => createServer(), connect() {} };
    const forwarder = createForwarder();
    const options = { address: "127.0.0.1", port: 0, log: silentLog, count: () => undefined };
    servers.push(
      new DnsServer({ ...options, sockets, forwarder, answer, findService: () => "web" }),
    );
    return socket.address().port;
  }

  it("passes on what the upstream server knows, and hides its errors", async () => {
    const port = await serve(({ question }) => {
      const none = buildNegativeResponse(question, "noerror");
      if (question.name !== "nas") return { ...none, rcode: "servfail" };
      return { ...none, answers: [{ type: "A", name: "nas", ttl: 1, address: "192.0.2.9" }] };
    });
    const own = await serve(({ question }) => ({
      upstreams: [{ address: "127.0.0.1", port }],
      fallback: buildNegativeResponse(question, "nxdomain"),
    }));
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${own}`]);
    expect(await resolver.resolve4("nas")).to.deep.equal(["192.0.2.9"]);
    expect(await resolver.resolve4("nope").catch(({ code }) => code)).to.equal("ENOTFOUND");
  });
});

describe("a DNS server whose port is in use", () => {
  it("leaves the port to a program that restarts, until a task needs it", async () => {
    const bind = async (port: number): Promise<Socket> => {
      const socket = createSocket("udp4").bind(port, "127.0.0.1");
      await once(socket, "listening");
      return socket;
    };
    const holder = await bind(0);
    const { port } = holder.address();
    let onWarning = (): void => undefined;
    const log: Log = { ...silentLog, write: () => onWarning() };
    const server = new DnsServer({
      address: "127.0.0.1",
      port,
      answer: ({ question }) => buildNegativeResponse(question, "nxdomain"),
      forwarder: createForwarder(),
      findService: () => "web",
      log,
      count: () => undefined,
    });
    try {
      await new Promise<void>((resolve) => {
        onWarning = resolve;
      });
      expect(server.isFailing).to.equal(true);
      holder.close();
      // Time for several attempts, which must not happen.
      await sleep(1200);
      (await bind(port)).close();
      server.retry();
      const resolver = new Resolver();
      resolver.setServers([`127.0.0.1:${port}`]);
      expect(await resolver.resolve4("nope").catch(({ code }) => code)).to.equal("ENOTFOUND");
      expect(server.isFailing).to.equal(false);
    } finally {
      server.close();
    }
  });
});
