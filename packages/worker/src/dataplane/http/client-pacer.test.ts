import { expect } from "chai";
import { FULL_ALLOWANCE, LEAST_ALLOWANCE } from "../../pools/buffer-allowance.ts";
import { ClientPacer } from "./client-pacer.ts";

const FREE = () => ({ isFull: false, downloads: 0, allowance: LEAST_ALLOWANCE });
const FULL = () => ({ ...FREE(), isFull: true });

/** Requests 0 and 1 are open, and 2 to 29 wait. */
function openPage(): ClientPacer<number> {
  const pacer = new ClientPacer<number>();
  const added = Array.from({ length: 30 }, (_, request) => pacer.add(0, request, true));
  expect(added.lastIndexOf("starts")).to.equal(1);
  return pacer;
}

describe("client pacer", () => {
  it("starts one request for each that ends while the line is full", () => {
    const pacer = openPage();
    expect(pacer.tick(1000, FULL)).to.deep.equal([]);
    expect(pacer.remove(1100, 2), "a cancelled one frees nothing").to.deep.equal([]);
    expect(pacer.remove(1200, 0)).to.deep.equal([3]);
  });

  it("doubles the open requests while the line is free, as with long polls", () => {
    const pacer = openPage();
    const started = [100, 1100, 2100, 3100, 4100].map((now) => pacer.tick(now, FREE).length);
    expect(started).to.deep.equal([0, 2, 4, 8, 14]);
  });

  it("opens no more beside two downloads, although the line looks free", () => {
    const pacer = openPage();
    expect(pacer.tick(1000, () => ({ ...FREE(), downloads: 2 }))).to.deep.equal([]);
    expect(pacer.tick(2000, () => ({ ...FREE(), downloads: 1 }))).to.deep.equal([2, 3]);
  });

  it("opens more beside downloads if the service holds little", () => {
    const line = { isFull: false, downloads: 2, allowance: FULL_ALLOWANCE };
    expect(openPage().tick(1000, () => line)).to.deep.equal([2, 3]);
  });

  it("starts a request behind endless downloads", () => {
    const pacer = openPage();
    const started = [14_000, 15_000, 16_000].map((now) => pacer.tick(now, FULL));
    expect(started).to.deep.equal([[], [2], []]);
  });

  it("does not hold the requests of a service that has room", () => {
    expect(openPage().add(0, 30, false)).to.equal("starts");
  });
});
