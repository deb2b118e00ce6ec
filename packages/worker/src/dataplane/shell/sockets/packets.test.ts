import { expect } from "chai";
import * as fc from "fast-check";
import { type Conn, type ConnEvents, IGNORE_EVENTS } from "./conn.ts";
import { wrapDatagramStream } from "./packets.ts";

describe("datagrams in a stream", () => {
  it("come out as they went in, however the stream cuts its bytes", () => {
    const datagram = fc.uint8Array({ maxLength: 40 });
    fc.assert(
      fc.property(fc.array(datagram), fc.array(fc.integer({ min: 1, max: 50 })), (sent, cuts) => {
        const stream = new FakeStream();
        const conn = wrapDatagramStream(stream);
        for (const bytes of sent) conn.write(bytes);
        const received: number[][] = [];
        conn.listen({ ...IGNORE_EVENTS, data: (bytes) => void received.push([...bytes]) });
        let rest = Buffer.concat(stream.written);
        for (const cut of cuts) {
          stream.events.data(rest.subarray(0, cut));
          rest = rest.subarray(cut);
        }
        stream.events.data(rest);
        expect(received).to.deep.equal(sent.map((bytes) => [...bytes]));
      }),
    );
  });

  it("are dropped while the stream is full, and never in part", () => {
    const stream = new FakeStream();
    const conn = wrapDatagramStream(stream);
    stream.hasRoom = false;
    for (const text of ["last", "lost"]) conn.write(Buffer.from(text));
    stream.hasRoom = true;
    stream.events.drained();
    conn.write(Buffer.from("next"));
    expect(Buffer.concat(stream.written).toString("latin1")).to.equal("\0\x04last\0\x04next");
  });
});

class FakeStream implements Conn {
  bytesRead = 0;
  bytesWritten = 0;
  events: ConnEvents = IGNORE_EVENTS;
  hasRoom = true;
  readonly written: Uint8Array[] = [];
  listen(events: ConnEvents): void {
    this.events = events;
  }
  write(bytes: Uint8Array): boolean {
    this.written.push(bytes);
    return this.hasRoom;
  }
  writeText(text: string): boolean {
    return this.write(Buffer.from(text, "latin1"));
  }
  peer(): { readonly address: string; readonly port: number } {
    return { address: "", port: 0 };
  }
  release(): never {
    throw new Error("no socket");
  }
  pause(): void {}
  resume(): void {}
  end(): void {}
  destroy(): void {}
  reset(): void {}
}
