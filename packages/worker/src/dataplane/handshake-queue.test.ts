import { expect } from "chai";
import { HandshakeQueue } from "./handshake-queue.ts";
import { TLS_HANDSHAKE_QUEUE_MAX } from "./http/limits.ts";

/** The blog's clients 1 to `count` wait. Its client 0 has started at time 0. */
function queueCrowd(count: number): HandshakeQueue<number | string> {
  const queue = new HandshakeQueue<number | string>();
  for (let client = 0; client <= count; client += 1) queue.add("blog", client);
  expect(queue.endTurn(0)).to.deep.equal([0]);
  return queue;
}

function endAcceptingTurn<Client>(queue: HandshakeQueue<Client>, now: number): readonly Client[] {
  queue.accepted();
  return queue.endTurn(now);
}

describe("handshake queue", () => {
  it("starts few of a crowd while clients arrive, and another service's client at once", () => {
    const queue = queueCrowd(100);
    expect(endAcceptingTurn(queue, 1)).to.deep.equal([]);

    queue.add("shop", "customer");
    expect(endAcceptingTurn(queue, 2)).to.deep.equal(["customer"]);
    expect(endAcceptingTurn(queue, 100)).to.deep.equal([1]);
  });

  it("makes up for some of the turns that only accepted", () => {
    const queue = queueCrowd(100);
    const counts = [0, 3, 50, 0].map((turns) => {
      for (let turn = 0; turn < turns; turn += 1) endAcceptingTurn(queue, 1);
      return queue.endTurn(1).length;
    });
    expect(counts).to.deep.equal([1, 4, 9, 1]);
  });

  it("lets the services take turns, and skips a client that has left", () => {
    const queue = queueCrowd(3);
    for (const client of ["a", "b"]) queue.add("shop", client);
    queue.cancel("blog", 2);

    const started = [1, 2, 3, 4, 5].flatMap((now) => queue.endTurn(now));
    expect(started).to.deep.equal(["a", 1, "b", 3]);
    expect(queue.size).to.equal(0);
  });

  it("starts the oldest of the largest service when it is full", () => {
    const queue = queueCrowd(TLS_HANDSHAKE_QUEUE_MAX - 2);
    for (const client of ["x", "y", "z"]) queue.add("blog", client);
    expect(endAcceptingTurn(queue, 1)).to.deep.equal([1, 2]);
  });
});
