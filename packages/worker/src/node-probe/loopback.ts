/** The probe's own sockets, and the exchange that a connection must carry. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { type Conn, IGNORE_EVENTS } from "../dataplane/shell/sockets/conn.ts";

export const LOOPBACK = "127.0.0.1";

export function check(isTrue: boolean, failure: string): asserts isTrue {
  if (!isTrue) throw new Error(failure);
}

export async function openServer(host = LOOPBACK, port = 0): Promise<[Server, number]> {
  const server = createServer({ allowHalfOpen: true }).listen(port, host);
  await once(server, "listening");
  // Cast: only a pipe's address is a text.
  return [server, (server.address() as AddressInfo).port];
}

export async function accept(server: Server): Promise<Socket> {
  const [socket] = await once(server, "connection");
  return socket;
}

export async function openSocketPair(): Promise<[Socket, Socket]> {
  const [server, port] = await openServer();
  return Promise.all([accept(server), connect(port, LOOPBACK)]);
}

/** Sends text and bytes through `conn`, has `peer` return them, and ends both halves. */
export async function checkEcho(conn: Conn, peer: Socket, sizeBytes: number): Promise<void> {
  const [head, tail] = ["h\xe9ad", "tail"];
  const body = Buffer.alloc(sizeBytes, "body!");
  const chunks: Buffer[] = [];
  const closed = new Promise<string | undefined>((resolve) => {
    conn.listen({ ...IGNORE_EVENTS, data: (bytes) => void chunks.push(bytes), closed: resolve });
  });
  conn.resume();
  conn.pause();
  conn.resume();
  conn.writeText(head);
  conn.write(body);
  conn.writeText(tail);
  conn.end();
  peer.pipe(peer);

  const error = await closed;
  check(error === undefined, `a connection broke: ${error}`);
  const sent = Buffer.concat([Buffer.from(head, "latin1"), body, Buffer.from(tail)]);
  check(Buffer.concat(chunks).equals(sent), "a connection changed its bytes");
}

/** Resets `conn`, which `peer` must not take for an ordinary end. */
export async function checkReset(conn: Conn, peer: Socket): Promise<void> {
  const read = buffer(peer).then(
    () => false,
    () => true,
  );
  conn.reset();
  check(await read, "a reset looked like an end");
}
