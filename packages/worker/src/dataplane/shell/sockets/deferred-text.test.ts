import { expect } from "chai";
import { DeferredText } from "./deferred-text.ts";

describe("deferred writes", () => {
  it("join a short body to its head, and take no other bytes", () => {
    const written: string[] = [];
    const deferred = new DeferredText((text) => written.push(text));
    const body = Buffer.from([0, 128, 255]);
    const taken = [body, "head", body, Buffer.alloc(16 * 1024)].map((data) => deferred.add(data));
    deferred.flush();
    expect(taken).to.deep.equal([false, true, true, false]);
    expect(written).to.deep.equal(["head\x00\x80\xff"]);
  });
});
