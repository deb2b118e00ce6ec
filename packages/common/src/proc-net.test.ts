import { expect } from "chai";
import fc from "fast-check";
import {
  isListeningOn,
  isPastListenSockets,
  parseSocketInode,
  parseTcpCounters,
  parseTcpTable,
} from "./proc-net.ts";

const HEAD =
  "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout ino";

describe("sockets in /proc", () => {
  it("reads addresses, ports and inodes, and listening sockets only", () => {
    const table = [
      HEAD,
      row("0500417F:0BB8", "0A", 91),
      row("00000000:1F40", "0A", 92),
      row("0100007F:0016", "01", 93),
      "rubbish",
      "",
    ].join("\n");
    expect(parseListenSockets(table)).to.deep.equal([
      { address: "127.65.0.5", port: 3000, inode: 91, waiting: 0 },
      { address: "0.0.0.0", port: 8000, inode: 92, waiting: 0 },
    ]);
  });

  it("counts unconnected sockets, and stamps connections but not their traffic", () => {
    const property = fc.property(fc.nat(), fc.nat(), fc.nat(), (ipv4, arrived, segments) => {
      const sockstat = `sockets: used 9\nTCP: inuse ${ipv4} orphan 0 tw ${segments}\n`;
      const snmp = `Tcp: 1 200 120000 -1 5 ${arrived} 6 7 2 ${segments} ${segments} 0 0 8 0\n`;
      expect(parseTcpCounters(`${sockstat}TCP6: inuse 3\n${snmp}`)).to.deep.equal({
        stamp: `9,${ipv4},3,${arrived},2,8`,
        unconnected: ipv4 + 1,
      });
      expect(parseTcpCounters(sockstat + snmp)?.unconnected).to.equal(ipv4 - 2);
      expect(parseTcpCounters(sockstat) ?? parseTcpCounters(snmp)).to.equal(undefined);
    });
    fc.assert(property);
  });

  const six: readonly (readonly [string, string])[] = [
    ["00000000000000000000000000000000", "::"],
    ["00000000000000000000000001000000", "::1"],
    ["0000000000000000FFFF00000500417F", "127.65.0.5"],
    ["B80D0120000000000000000001000000", "2001:db8::1"],
    ["000080FE00000000FF005450B6AD1DFE", "fe80::5054:ff:fe1d:adb6"],
    ["B80D012001000200000001000A000000", "2001:db8:2:1:1::a"],
  ];
  for (const [hex, text] of six) {
    it(`reads ${text}`, () => {
      expect(parseListenSockets(row(`${hex}:0BB8`, "0A", 1))[0]?.address).to.equal(text);
    });
  }

  it("passes over lines it does not understand", () => {
    for (const local of ["0500417F", "0500417:0BB8", "xyz:0BB8", "0500417F:BB8", ":"]) {
      expect(parseListenSockets(row(local, "0A", 1)), local).to.deep.equal([]);
    }
  });

  it("sees where the listening sockets end", () => {
    const listening = `${HEAD}\n${row("0500417F:0BB8", "0A", 91)}\n`;
    expect(isPastListenSockets(listening)).to.equal(false);
    expect(isPastListenSockets(`${HEAD}\n`)).to.equal(false);
    expect(
      isPastListenSockets(`${listening}${row("0100007F:0016", "06", 0)}\n   3: 0100`),
    ).to.equal(true);
    expect(isPastListenSockets(`${listening}${row("0100007F:0016", "06", 0)}`)).to.equal(false);
  });

  it("reads an fd link", () => {
    expect(parseSocketInode("socket:[12345]")).to.equal(12345);
    expect(parseSocketInode("pipe:[12345]")).to.equal(undefined);
  });

  it("knows which sockets a connection to the task's address would reach", () => {
    const at = (address: string, port: number) =>
      isListeningOn({ address, port }, "127.65.0.5", 3000);
    expect(at("127.65.0.5", 3000)).to.equal(true);
    expect(at("0.0.0.0", 3000)).to.equal(true);
    expect(at("::", 3000)).to.equal(true);
    expect(at("127.0.0.1", 3000)).to.equal(false);
    expect(at("0.0.0.0", 3001)).to.equal(false);
  });

  it("gives back every column, and selects rows by state and inode", () => {
    const hex = (value: number, digits = 8) =>
      value.toString(16).toUpperCase().padStart(digits, "0");
    const end = fc.record({ address: fc.ipV4(), port: fc.nat(65_535) });
    const numbers = fc.record({
      waiting: fc.nat(),
      retransmissions: fc.nat(),
      uid: fc.nat(),
      inode: fc.oneof(fc.constant(0), fc.nat()),
    });
    const holds = fc.property(end, end, fc.nat(12), numbers, (local, peer, state, rest) => {
      const ends = [local, peer].map(({ address, port }) => {
        const bytes = address.split(".").map((byte) => hex(Number(byte), 2));
        return `${bytes.reverse().join("")}:${hex(port, 4)}`;
      });
      const queues = `${hex(7)}:${hex(rest.waiting)} 01:${hex(9)} ${hex(rest.retransmissions)}`;
      const owner = `${String(rest.uid).padStart(5)}        0 ${rest.inode}`;
      const table = `${HEAD}\n  12: ${ends.join(" ")} ${hex(state, 2)} ${queues} ${owner} 1 0\n`;
      const rowsIf = (isListed: boolean) =>
        isListed ? [{ ...local, ...rest, peer, hasPeerEnded: state === 8 }] : [];
      expect(parseTcpTable(table, "listening")).to.deep.equal(rowsIf(state === 10));
      expect(parseTcpTable(table, "queued")).to.deep.equal(
        rowsIf(rest.inode === 0 && [1, 8].includes(state)),
      );
      expect(parseTcpTable(table, "connected")).to.deep.equal(
        rowsIf(rest.inode > 0 && [1, 4, 5, 8].includes(state)),
      );
    });
    fc.assert(holds);
  });
});

function parseListenSockets(table: string) {
  return parseTcpTable(table, "listening").map(({ address, port, inode, waiting }) => ({
    address,
    port,
    inode,
    waiting,
  }));
}

function row(local: string, state: string, inode: number): string {
  const remote = local.length > 20 ? `${"0".repeat(32)}:0000` : "00000000:0000";
  const queues = "00000000:00000000 00:00000000 00000000     0        0";
  return `   0: ${local} ${remote} ${state} ${queues} ${inode} 1 0000000000000000 100 0 0 10 0`;
}
