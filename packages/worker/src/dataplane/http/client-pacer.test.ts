import { expect } from "chai";
import { FULL_ALLOWANCE, LEAST_ALLOWANCE } from "../../pools/buffer-allowance.ts";
import { type ClientLine, ClientPacer } from "./client-pacer.ts";

const FREE: ClientLine = { isFull: false, downloads: 0, allowance: LEAST_ALLOWANCE };
const FULL: ClientLine = { ...FREE, isFull: true };

/** Requests 0 and 1 are open, and 2 to 29 wait. */
function openPage(line: ClientLine): ClientPacer<number> {
  const pacer = new ClientPacer<number>(() => line);
  const added = Array.from({ length: 30 }, (_, request) => pacer.add(0, request, true));
  expect(added.lastIndexOf("starts")).to.equal(1);
  return pacer;
}

describe("client pacer", () => {
  it("starts one request for each that ends while the line is full", () => {
    const pacer = openPage(FULL);
    expect(pacer.tick(1000)).to.deep.equal([]);
    expect(pacer.remove(1100, 2), "a cancelled one frees nothing").to.deep.equal([]);
    expect(pacer.remove(1200, 0, 0)).to.deep.equal([3]);
  });

  it("doubles the open requests while the line is free, as with long polls", () => {
    const pacer = openPage(FREE);
    const started = [100, 1100, 2100, 3100, 4100].map((now) => pacer.tick(now).length);
    expect(started).to.deep.equal([0, 2, 4, 8, 14]);
  });

  it("opens no more beside two downloads, although the line looks free", () => {
    const line = { ...FREE, downloads: 2 };
    const pacer = openPage(line);
    expect(pacer.tick(1000)).to.deep.equal([]);
    line.downloads = 1;
    expect(pacer.tick(2000)).to.deep.equal([2, 3]);
  });

  it("opens more beside downloads if the service holds little", () => {
    const line = { isFull: false, downloads: 2, allowance: FULL_ALLOWANCE };
    expect(openPage(line).tick(1000)).to.deep.equal([2, 3]);
  });

  it("starts two requests for each response that is taken at once (A3)", () => {
    const pacer = openPage({ ...FREE, downloads: 2 });
    const rounds: number[] = [];
    for (let open: readonly number[] = [0, 1]; open.length > 0; ) {
      const now = 600 * rounds.push(open.length);
      open = [...open.flatMap((request) => pacer.remove(now, request, 5)), ...pacer.tick(now)];
    }
    expect(rounds).to.deep.equal([2, 4, 8, 16]);
  });

  it("does not widen for a response that was slow, or cut short", () => {
    const pacer = openPage(FREE);
    expect(pacer.remove(600, 0, 500)).to.deep.equal([2]);
    expect(pacer.remove(600, 1)).to.deep.equal([3]);
  });

  it("does not widen while no request waits", () => {
    const pacer = new ClientPacer<number>(() => FREE);
    for (let request = 0; request < 10; request += 1) {
      pacer.add(0, request, true);
      pacer.remove(0, request, 0);
    }
    const added = [10, 11, 12].map((request) => pacer.add(0, request, true));
    expect(added).to.deep.equal(["starts", "starts", "waits"]);
  });

  it("narrows again once the line is full", () => {
    const line = { ...FREE };
    const pacer = openPage(line);
    expect([0, 1].flatMap((request) => pacer.remove(10, request, 0))).to.deep.equal([2, 3, 4, 5]);
    line.isFull = true;
    pacer.tick(1000);
    expect([2, 3, 4].map((request) => pacer.remove(1100, request, 0))).to.deep.equal([[], [], [6]]);
  });

  it("starts a request behind endless downloads", () => {
    const pacer = openPage(FULL);
    const started = [14_000, 15_000, 16_000].map((now) => pacer.tick(now));
    expect(started).to.deep.equal([[], [2], []]);
  });

  it("does not hold the requests of a service that has room", () => {
    expect(openPage(FULL).add(0, 30, false)).to.equal("starts");
  });
});
