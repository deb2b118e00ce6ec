import { expect } from "chai";
import { readBootId } from "./boot-id.ts";

describe("the boot id", () => {
  it("is a constant on a kernel that has none", () => {
    expect(readBootId("/proc/sys/kernel/random/none")).to.equal("any");
  });

  it("is not guessed if it cannot be read", () => {
    expect(() => readBootId("/")).to.throw("EISDIR");
  });
});
