import { expect } from "chai";
import { type Conn, type ConnEvents, IGNORE_EVENTS } from "../../dataplane/shell/sockets/conn.ts";
import { ORPHAN_STALL_MS_MAX } from "./limits.ts";
import { OutboundConnection } from "./outbound-connection.ts";

class FakeConn implements Conn {
  events: ConnEvents = IGNORE_EVENTS;
  state = "open";
  address = "192.0.2.9";
  bytesRead = 0;
  bytesWritten = 100;
  queuedBytes = 0;
  listen = (events: ConnEvents) => void (this.events = events);
  pause = () => undefined;
  resume = () => undefined;
  end = () => undefined;
  write = () => true;
  writeText = () => true;
  peer = () => ({ address: this.address, port: 1 });
  destroy = () => this.close(undefined);
  reset = () => this.close("reset");

  close(error: string | undefined) {
    if (this.state !== "open") return;
    this.state = error ?? "closed";
    this.events.closed(error);
  }
}

describe("an outbound connection whose task has ended its half", () => {
  // `queued` has the bytes that wait for the server at each sweep.
  for (const [name, isGone, queued, hasTimeout, state] of [
    ["waits for an answer as long as the task does", false, [0, 0, 0], true, "open"],
    ["waits for a stalled server as long as the task does", false, [9, 9, 9], true, "open"],
    ["closes when the task's socket is gone", true, [0], true, "closed"],
    ["first delivers its bytes to a slow server", true, [9, 8, 7], true, "open"],
    ["closes after the last of them", true, [9, 8, 0], true, "closed"],
    ["resets a server that takes none", true, [9, 9], true, "reset"],
    ["keeps them without the timeout", true, [9, 9, 9], false, "open"],
  ] as const) {
    it(name, () => {
      const [client, server] = [new FakeConn(), new FakeConn()];
      const seen = { probed: 0, released: 0 };
      const clientHandle = { setKeepAlive: () => (seen.probed += 1) };
      const release = () => void (seen.released += 1);
      const connection = new OutboundConnection({ client, clientHandle, server }, release);
      client.events.end();
      connection.sweep(0, hasTimeout);

      if (isGone) client.address = "";
      for (const [at, bytes] of queued.entries()) {
        server.queuedBytes = bytes;
        connection.sweep(at * ORPHAN_STALL_MS_MAX, hasTimeout);
      }
      expect(server.state).to.equal(state);
      expect(seen).to.deep.equal({ probed: 1, released: state === "open" ? 0 : 1 });
    });
  }
});
