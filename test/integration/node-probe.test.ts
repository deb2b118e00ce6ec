/** The probe of private APIs passes on this Node.js, and names each API that a file takes away. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NodeApiName, NodeProbeResult } from "@skein/common/preflight/node-apis";
import { probeNodeApis } from "@skein/common/system/preflight/node-probe";
import { expect } from "chai";

const TCP = 'process.binding("tcp_wrap").TCP.prototype';

/** What a future Node.js might do, and the APIs that fail then. */
const CHANGES: Readonly<Record<string, readonly [string, ...NodeApiName[]]>> = {
  "removes process.binding": ["delete process.binding", "raw-sockets", "raw-tls"],
  "loses bytes that a raw handle writes": [
    `${TCP}.writeLatin1String = function (request) {
      return this.writeBuffer(request, Buffer.alloc(0));
    }`,
    "proxy",
    "raw-sockets",
  ],
  "crashes in a native call": [
    `${TCP}.reset = () => process.kill(process.pid, "SIGKILL")`,
    "proxy",
  ],
  "renames several private members": [
    `const net = require("net");
    delete net._createServerHandle;

    const { listen } = net.Server.prototype;
    net.Server.prototype.listen = function (at) {
      if (typeof at === "string") this.once("listening", () => (this._handle = {}));
      return listen.apply(this, arguments);
    };

    const http2 = require("http2");
    const { performServerHandshake } = http2;
    http2.performServerHandshake = (socket) =>
      performServerHandshake(socket).on("stream", () => (socket._handle._parent = {}));

    const listSymbols = Object.getOwnPropertySymbols;
    Object.getOwnPropertySymbols = (owner) =>
      listSymbols(owner).filter((key) => !/kChannelHandle|state symbol/.test(key.description));`,
    "http2",
    "server-descriptor",
    "bound-sockets",
    "raw-channel",
    "preload",
  ],
  "fails the writes of TLS handles": [
    `const { TLSSocket } = require("tls");
    const { emit } = TLSSocket.prototype;
    TLSSocket.prototype.emit = function (event) {
      if (event === "secure") this._handle.writeLatin1String = () => -22;
      return emit.apply(this, arguments);
    };`,
    "tls",
  ],
};

describe("the probe of Node.js", function () {
  this.timeout(120_000);
  const options = process.env["NODE_OPTIONS"];
  let directory: string;

  before(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-node-probe-"));
  });
  afterEach(() => {
    if (options === undefined) delete process.env["NODE_OPTIONS"];
    else process.env["NODE_OPTIONS"] = options;
  });
  after(() => rmSync(directory, { recursive: true, force: true }));

  function probeWith(change: string, timeoutMs = 100_000): Promise<NodeProbeResult> {
    const file = join(directory, "change.cjs");
    writeFileSync(file, change);
    process.env["NODE_OPTIONS"] = `--require=${file}`;
    return probeNodeApis(timeoutMs);
  }

  it("finds every API here, although another file prints", async () => {
    const probed = await probeWith('process.stdout.write("no line")');
    expect(probed).to.deep.equal({ version: process.versions.node, failures: [] });
  });

  for (const [name, [change, ...lost]] of Object.entries(CHANGES)) {
    it(`names what is missing if Node.js ${name}`, async () => {
      const { failures } = await probeWith(change);
      expect(failures.map(({ name, kind }) => `${name} ${kind}`)).to.deep.equal(
        lost.map((api) => `${api} missing`),
        JSON.stringify(failures),
      );
    });
  }

  it("blames no API if it cannot use loopback, or runs out of time", async () => {
    const closed = 'require("net").Server.prototype.listen = () => { throw new Error("denied"); }';
    for (const [change, error, timeoutMs] of [
      [closed, "denied", undefined],
      [`${TCP}.reset = () => 0`, "no result within 0.5 s", 500],
    ] as const) {
      const { failures } = await probeWith(change, timeoutMs);
      expect(failures[0]).to.deep.equal({ name: "proxy", kind: "unchecked", error });
      expect(failures.filter(({ kind }) => kind === "missing")).to.deep.equal([]);
    }
  });
});
