import { expect } from "chai";
import { keepTicksFast } from "./keep-ticks-fast.ts";

describe("keepTicksFast", () => {
  it("keeps the object that this Node.js version queues for a tick", () => {
    expect(keepTicksFast()).to.have.property("callback").that.is.a("function");
  });
});
