/** Minimal HTTP clients. Those of Node.js cost more per request than the ingress does. */
import { createConnection, type Socket } from "node:net";
import { connect } from "node:tls";
import { must } from "@skein/common/assert";

/** Resolves to the status, to 0 without a response, or to NOT_SENT. */
export type Send = () => Promise<number>;

/** The client had too many requests open. */
export const NOT_SENT = -1;

const TIMEOUT_MS = 10_000;
/** More than the ingress queues. Fewer would be served within its 5 s, and none would be shed. */
const OPEN_MAX = 12_800;
/** The preface, empty settings, their acknowledgement, and a window of 2 GB (RFC 9113). */
const HELLO = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  Buffer.from("000000040000000000" + "000000040100000000" + "0000040800000000007f000000", "hex"),
]);
/** A HEADERS frame for GET https://a/small, without its stream's number. */
const GET = "00000d0105000000008287010161" + "04062f736d616c6c";
const [HEADERS, RESET, STATUS_200] = [1, 3, 0x88];
/** The ingress allows 128, but a stream stays open after its head. */
const STREAMS_MAX = 100;
const SESSIONS = OPEN_MAX / STREAMS_MAX;

/** Opens a connection whenever none is idle. */
export function createHttp1Client(host: string, port: number): Send {
  const idle: Socket[] = [];
  let connections = 0;
  const open = (): Socket => {
    connections += 1;
    const socket = createConnection({ host, port, timeout: TIMEOUT_MS });
    socket.on("close", () => (connections -= 1));
    return socket.on("timeout", () => socket.destroy()).on("error", () => undefined);
  };
  return () =>
    new Promise((resolve) => {
      while (idle.at(-1)?.destroyed) idle.pop();
      if (idle.length === 0 && connections === OPEN_MAX) return resolve(NOT_SENT);
      const socket = idle.pop() ?? open();
      const fail = (): void => resolve(0);
      // On loopback, a response of this size is one read.
      socket.once("close", fail).once("data", (bytes: Buffer) => {
        idle.push(socket.off("close", fail));
        resolve(Number(bytes.toString("latin1", 9, 12)) || 0);
      });
      socket.write("GET /small HTTP/1.1\r\nHost: site\r\n\r\n");
    });
}

export function createHttp2Client(host: string, port: number): Send {
  const sessions = Array.from({ length: SESSIONS }, () => openSession(host, port));
  let sent = 0;
  return () => {
    sent += 1;
    return must(sessions[sent % SESSIONS], "a session")();
  };
}

/** Takes any status but 200 for 503. */
function openSession(host: string, port: number): Send {
  const socket = connect({ host, port, ALPNProtocols: ["h2"], rejectUnauthorized: false });
  const open = new Map<number, (status: number) => void>();
  let unread: Buffer = Buffer.alloc(0);
  let last = -1;

  socket.setNoDelay().write(HELLO);
  socket
    .on("error", () => undefined)
    .on("close", () => {
      for (const resolve of open.values()) resolve(0);
    });
  socket.on("data", (bytes: Buffer) => {
    unread = unread.length === 0 ? bytes : Buffer.concat([unread, bytes]);
    while (unread.length >= 9 && unread.length >= 9 + unread.readUIntBE(0, 3)) {
      const [type, stream] = [unread[3], unread.readUInt32BE(5)];
      if (type === HEADERS) open.get(stream)?.(unread[9] === STATUS_200 ? 200 : 503);
      if (type === RESET) open.get(stream)?.(0);
      open.delete(stream);
      unread = unread.subarray(9 + unread.readUIntBE(0, 3));
    }
  });

  return () =>
    new Promise((resolve) => {
      if (socket.destroyed) return resolve(0);
      if (open.size >= STREAMS_MAX) return resolve(NOT_SENT);
      const frame = Buffer.from(GET, "hex");
      last += 2;
      frame.writeUInt32BE(last, 5);
      open.set(last, resolve);
      socket.write(frame);
    });
}
