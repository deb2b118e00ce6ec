import { MESSAGE_BYTES_MAX } from "@skein/common/limits";
import { encode } from "@skein/common/wire/codec";
import { splitCaUpdate } from "@skein/manager/leader/dispatcher/trust-notice";
import { TableAssembler } from "@skein/worker/agent/table-assembler";
import { expect } from "chai";

describe("a trust notice with 200,000 removed nodes", () => {
  it("travels in parts that fit a message, and counts once it is whole", () => {
    const removed = Array.from({ length: 200_000 }, (_, at) => String(at).padStart(25, "n"));
    const notice = { kind: "trust", role: "worker", roots: "", signer: "", removed } as const;
    const sent = splitCaUpdate(notice);
    for (const part of sent) expect(encode(part).length).to.be.below(MESSAGE_BYTES_MAX);
    const joiner = new TableAssembler();
    expect(sent.map((part) => joiner.join(part))).to.deep.equal([undefined, notice]);
    const next = { ...notice, removed: [] };
    expect(joiner.join(next)).to.deep.equal(next);
  });
});
