import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { expect } from "chai";
import { READ_BUFFER_BYTES } from "../../../limits.ts";
import { IGNORE_EVENTS } from "../sockets/conn.ts";
import type { TcpBinding } from "../sockets/raw-tcp.ts";
import { TLS_EARLY_BYTES_MAX, TlsConn, type TlsHandle } from "./tls-conn.ts";

describe("TLS client whose handle does not stop reading", () => {
  it("is closed when the buffered bytes exceed the limit", () => {
    const binding = { lastRead: () => READ_BUFFER_BYTES, shared: Buffer.alloc(READ_BUFFER_BYTES) };
    const handle = { useUserBuffer: () => undefined, readStop: () => 0 } as unknown as TlsHandle;
    const socket = Object.assign(new EventEmitter(), { destroy: () => undefined });
    // Casts: the stubs omit members that are used only once reading or writing starts.
    const conn = new TlsConn(binding as unknown as TcpBinding, handle, {
      secured: socket as unknown as Socket,
      tcpSocket: socket as unknown as Socket,
    });
    const errors: (string | undefined)[] = [];
    conn.listen({ ...IGNORE_EVENTS, closed: (error) => errors.push(error) });
    for (let at = 0; at < 10; at += 1) handle.onread?.();
    expect(errors).to.deep.equal(["more bytes than one read brings"]);
    expect(conn.bytesRead).to.equal(TLS_EARLY_BYTES_MAX + READ_BUFFER_BYTES);
  });
});
