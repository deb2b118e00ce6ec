/**
 * A Node.js process that does only what a durable write, a heartbeat or a tunnel needs. It shows
 * how much of Skein's cost is the runtime's and the machine's. It validates nothing and survives no
 * failure.
 *
 *   echo PORT [PEER:PERIOD:OFFSET ...]   answers pings, and pings each peer's port periodically
 *   follower PORT FILE                   writes what it receives, then acknowledges it
 *   leader SOCKET FILE PEER...           responds to a request once its body is on two disks
 *   encrypt PORT PEER                    forwards TCP connections to the peer's port over TLS
 *   decrypt PORT TARGET                  forwards TLS connections to the target port over TCP
 */
import { constants, openSync, write, writeFileSync } from "node:fs";
import { createServer as createHttpServer, type ServerResponse } from "node:http";
import { connect as connectTcp, createServer as createTcpServer } from "node:net";
import { type Duplex, pipeline } from "node:stream";
import { connect, createServer, type TLSSocket } from "node:tls";
import { instant, untilTickMs } from "@skein/common/time";

const HOST = "127.0.0.1";
/** With a pre-shared key, TLS needs no certificates. Its records cost the same. */
const KEY = Buffer.alloc(32, 1);
const PING = Buffer.alloc(32);
const LOG_BYTES = 16 * 1024 * 1024;

const [role, where = "", ...rest] = process.argv.slice(2);
if (role === "echo") runEcho(rest);
else if (role === "follower") runFollower(rest[0] ?? "");
else if (role === "encrypt") runEncrypt(Number(rest[0]));
else if (role === "decrypt") listen((link) => splice(link, connectTcp(Number(rest[0]), HOST)));
else runLeader(rest[0] ?? "", rest.slice(1));

function runEncrypt(peer: number): void {
  const server = createTcpServer((client) => splice(client, dial(peer)));
  server.listen(Number(where), HOST, () => console.log("ready"));
}

function splice(a: Duplex, b: Duplex): void {
  pipeline(a, b, () => undefined);
  pipeline(b, a, () => undefined);
}

function runEcho(beats: readonly string[]): void {
  listen((link) => link.on("data", (bytes) => link.write(bytes)));
  for (const beat of beats) {
    const [port = 0, periodMs = 0, offsetMs = 0] = beat.split(":").map(Number);
    const link = dial(port).resume();
    const ping = (): void => {
      link.write(PING);
      setTimeout(ping, untilTickMs(instant(Date.now() - offsetMs), periodMs));
    };
    ping();
  }
}

function runFollower(file: string): void {
  let leader: TLSSocket | undefined;
  const append = openLog(file, (durable) => {
    const ack = Buffer.allocUnsafe(8);
    ack.writeDoubleLE(durable);
    leader?.write(ack);
  });
  listen((link) => (leader = link.on("data", append)));
}

function runLeader(file: string, peers: readonly string[]): void {
  const waiting: { readonly end: number; readonly response: ServerResponse }[] = [];
  let [appended, here, there] = [0, 0, 0];
  let batch: Buffer[] = [];
  const commit = (): void => {
    while ((waiting[0]?.end ?? Number.POSITIVE_INFINITY) <= Math.min(here, there)) {
      waiting.shift()?.response.end("{}");
    }
  };
  const append = openLog(file, (durable) => {
    here = durable;
    commit();
  });
  const links = peers.map((port) =>
    dial(Number(port)).on("data", (acks: Buffer) => {
      there = Math.max(there, acks.readDoubleLE(acks.length - 8));
      commit();
    }),
  );
  const flush = (): void => {
    const bytes = Buffer.concat(batch);
    batch = [];
    for (const link of links) link.write(bytes);
    append(bytes);
  };
  const server = createHttpServer((request, response) => {
    request.on("data", (chunk: Buffer) => {
      appended += chunk.length;
      if (batch.push(chunk) === 1) setImmediate(flush);
    });
    request.on("end", () => waiting.push({ end: appended, response }));
  });
  server.listen(where, () => console.log("ready"));
}

/** A preallocated file with one synced write at a time. `synced` gets the bytes written so far. */
function openLog(file: string, synced: (bytes: number) => void): (bytes: Buffer) => void {
  writeFileSync(file, Buffer.alloc(LOG_BYTES), { flush: true });
  const descriptor = openSync(file, constants.O_RDWR | constants.O_DSYNC);
  let queue: Buffer[] = [];
  let durable = 0;
  const flush = (): void => {
    const count = queue.length;
    const bytes = Buffer.concat(queue);
    write(descriptor, bytes, 0, bytes.length, durable % LOG_BYTES, (error) => {
      if (error !== null) throw error;
      durable += bytes.length;
      queue = queue.slice(count);
      synced(durable);
      if (queue.length > 0) flush();
    });
  };
  return (bytes) => void (queue.push(bytes) === 1 && flush());
}

function listen(accept: (link: TLSSocket) => void): void {
  const server = createServer({ pskCallback: () => KEY, noDelay: true }, accept);
  server.listen(Number(where), HOST, () => console.log("ready"));
}

function dial(port: number): TLSSocket {
  const pskCallback = () => ({ psk: KEY, identity: "bench" });
  const checkServerIdentity = (): undefined => undefined;
  return connect({ host: HOST, port, pskCallback, checkServerIdentity }).setNoDelay(true);
}
