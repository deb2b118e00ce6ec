import { nodeId } from "@skein/common/ids";
import { MESSAGE_BYTES_MAX } from "@skein/common/limits";
import { ok } from "@skein/common/result";
import { deflateMessage, inflateMessage } from "@skein/common/system/link/deflate";
import { encode } from "@skein/common/wire/codec";
import { RouteHistory } from "@skein/common/wire/route-history";
import type { StoreTableMessage } from "@skein/gossip/table-entries";
import { TableEncoder } from "@skein/manager/leader/table-encoder";
import { decodeLeaderMessage } from "@skein/worker/agent/leader-links";
import { expect } from "chai";

const read = (bytes: Uint8Array) => decodeLeaderMessage(bytes, inflateMessage, new RouteHistory());

function members(length: number): StoreTableMessage {
  const put = Array.from({ length }, (_, at) => {
    return { nodeId: nodeId(`n${at}`), name: `w${at}`, role: "worker", address: "w:7946" } as const;
  });
  return { kind: "members", complete: true, base: 0, version: 1, index: 1, put, remove: [] };
}

describe("compressed tables", () => {
  const encoder = new TableEncoder({ deflate: deflateMessage });
  const large = members(200);

  it("are built once for all workers, which read the same rows", () => {
    const bytes = encoder.encode(large);
    expect(bytes.length).to.be.below(encode(large).length / 2);
    expect(encoder.encode(large)).to.equal(bytes);
    expect(read(bytes)).to.deep.equal(ok(large));
  });

  it("are not used for a small table", () => {
    expect(encoder.encode(members(3))).to.deep.equal(encode(members(3)));
  });

  it("are rejected if they are truncated, nested, too long or not requested", () => {
    const valid = encoder.encode(large);
    const long = encode({ kind: "file", id: "f", data: new Uint8Array(MESSAGE_BYTES_MAX) });
    const truncated = deflateMessage(encode(large)).subarray(0, 100);
    for (const data of [truncated, deflateMessage(valid), deflateMessage(long)]) {
      expect(read(encode({ kind: "deflated", data })).ok).to.equal(false);
    }
    expect(decodeLeaderMessage(valid, undefined, new RouteHistory()).ok).to.equal(false);
  });
});
