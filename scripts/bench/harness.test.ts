import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import { timeFirstSuccess } from "./first-success.ts";
import { takeTurns } from "./turns.ts";

describe("the benchmark harness", () => {
  it("rotates the order of turns, and keeps each subject's samples together", async () => {
    const order: string[] = [];
    const samples = await takeTurns(2, ["a", "b", "c"], (name) =>
      Promise.resolve(order.push(name)),
    );
    expect(order.join("")).to.equal("abcbca");
    expect(samples.map(String)).to.deep.equal(["1,6", "2,4", "3,5"]);
  });

  it("overlaps its attempts to write, and counts no error as a write", async () => {
    let [requests, held, accepted] = [0, 0, 0];
    const server = createServer((_request, response) => {
      requests += 1;
      if (requests === 1) response.writeHead(503).end();
      else if (held >= 2) {
        accepted += 1;
        response.end();
      } else {
        held += 1;
        response.on("close", () => {
          held -= 1;
        });
      }
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const target = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const call = { method: "POST", path: "/", body: "" };
    await timeFirstSuccess([target], () => call).finally(() => server.close());
    expect(accepted).to.be.above(0);
  });
});
