import type { RaftInput } from "@skein/raft/protocol";
import { expect } from "chai";
import { flattenRaftInput, packRaftInput, restoreRaftInput } from "./raft-inputs.ts";

const data = Buffer.from(`${"header".repeat(6)}password`);
const command = (index: number) => ({ index, term: index - 5, kind: "command", data });
const noop = { index: 10, term: 5, kind: "noop", data: new Uint8Array(0) };
const received = (message: object) => ({ kind: "receive", from: "m2", message });
const append = (...entries: object[]) =>
  received({ kind: "append", term: 6, prevIndex: 7, prevTerm: 2, commit: 1, entries });
const response = { kind: "append-response", term: 6, index: 7, hintIndex: 3, hintTerm: 2 };

const INPUTS = {
  "a finished write": { kind: "persisted", upTo: 4 },
  proposals: { kind: "propose-all", proposals: [1, 2].map((token) => ({ token, data })) },
  "no proposals": { kind: "propose-all", proposals: [] },
  "an append": append(command(8), command(9)),
  "an empty append": append(),
  "an append with a leader's first entry": append(command(8), command(9), noop),
  "an accepted append": received({ ...response, accepted: true }),
  "a rejected append": received({ ...response, accepted: false }),
  "a read": { kind: "read", token: 3 },
};

function withLengths(value: unknown): unknown {
  const text = JSON.stringify(value, function (key, item) {
    return key === "data" ? this[key].length : item;
  });
  return JSON.parse(text);
}

describe("Raft's inputs in a recording", () => {
  for (const [name, input] of Object.entries(INPUTS)) {
    it(`keeps all of ${name} but the bytes of commands`, () => {
      const flat: unknown[] = [];
      flattenRaftInput(input as RaftInput, flat);
      const recorded = flat.length > 0 ? flat : packRaftInput(input as RaftInput);
      expect(JSON.stringify(recorded)).not.to.contain(data.join(","));
      expect(withLengths(restoreRaftInput(recorded))).to.deep.equal(withLengths(input));
    });
  }
});
