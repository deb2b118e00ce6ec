import { expect } from "chai";
import fc from "fast-check";
import { formatTcpConnection, parseForwardedClients, parseTcpSockets } from "./tcp-connections.ts";

const toHex = (value: number, digits: number): string =>
  value.toString(16).toUpperCase().padStart(digits, "0");

function toRow(local: string, peer: string, state = "01", inode = 4711): string {
  const queues = "00000001:00000000 01:00000190 0000000A";
  return `   3: ${local} ${peer} ${state} ${queues}  1000        0 ${inode} 2 0 20 4 30 10 -1\n`;
}

describe("the kernel's lists of TCP connections", () => {
  it("give back any IPv4 connection, also from an IPv6 socket", () => {
    const port = fc.integer({ min: 1, max: 65_535 });
    const end = fc.record({ address: fc.ipV4(), port });
    const prefix = fc.constantFrom("", "0000000000000000FFFF0000");
    fc.assert(
      fc.property(end, end, prefix, (local, peer, mapped) => {
        const [from = "", to = ""] = [local, peer].map((each) => {
          const bytes = each.address.split(".").map((byte) => toHex(Number(byte), 2));
          return `${mapped}${bytes.reverse().join("")}:${toHex(each.port, 4)}`;
        });
        const socket = { local, peer, retransmissions: 10, hasPeerEnded: false };
        expect(parseTcpSockets(toRow(from, to))).to.deep.equal([socket]);
      }),
    );
  });

  it("have IPv6 connections, and no socket that listens, connects or has no program", () => {
    const from = "428E76FD000063CD0000000007000000:0BB8";
    const to = "428E76FD000063CD0000000002010000:C000";
    const rows = ["01", "0A", "02", "06"].map((state) => toRow(from, to, state));
    const sockets = parseTcpSockets(`${rows.join("")}${toRow(from, to, "05", 0)}`);
    expect(sockets.map(formatTcpConnection)).to.deep.equal([
      "fd76:8e42:cd63::7 3000 fd76:8e42:cd63::102 49152",
    ]);
  });

  it("name the clients that NAT leads to a task, in both formats of conntrack", () => {
    const toEntry = (state: string, to: string, task: string): string =>
      `6 431999 ${state} src=192.0.2.9 dst=${to} sport=40000 dport=80 packets=3 bytes=164 ` +
      `src=${task} dst=192.0.2.9 sport=3000 dport=40000 [ASSURED] mark=0 use=2\n`;
    for (const head of ["ipv4     2 tcp      ", "tcp      "]) {
      const text = [
        toEntry("ESTABLISHED", "192.0.2.1", "10.65.0.3"),
        toEntry("ESTABLISHED", "192.0.2.1", "10.65.0.30"),
        toEntry("ESTABLISHED", "10.65.0.3", "10.65.0.3"),
        toEntry("TIME_WAIT", "192.0.2.1", "10.65.0.3"),
      ].map((entry) => `${head}${entry}`);
      const clients = parseForwardedClients(text.join(""), new Set(["10.65.0.3"]));
      expect(clients.map(formatTcpConnection)).to.deep.equal(["192.0.2.9 40000 192.0.2.1 80"]);
    }
  });

  it("are read without an error, whatever the text", () => {
    fc.assert(
      fc.property(fc.string(), fc.string(), (local, peer) => {
        expect(parseTcpSockets(toRow(local, peer))).to.deep.equal([]);
        expect(parseForwardedClients(`ESTABLISHED ${local}`, new Set([peer]))).to.deep.equal([]);
      }),
    );
  });
});
