/** How a departing voter behaves until its removal is committed (thesis 4.2.2, figure 4.6). */
import { logIndex, raftId } from "@skein/common/ids";
import { encode } from "@skein/common/wire/codec";
import { expect } from "chai";
import type { RaftConfiguration } from "./protocol.ts";
import { append, ballot, buildConfiguration, entry, TestMember } from "./testing/test-member.ts";

const joint: RaftConfiguration = {
  ...buildConfiguration({ voters: ["n1", "n2", "n4"], outgoing: ["n1", "n2", "n3", "n4"] }),
  removed: [raftId("n3")],
};
const without: RaftConfiguration = {
  ...buildConfiguration({ voters: ["n1", "n2", "n4"] }),
  removed: [raftId("n3")],
};

function configEntry(index: number, configuration: RaftConfiguration) {
  const data = encode(configuration);
  return { ...entry(index, 1), index: logIndex(index), kind: "config" as const, data };
}

/** A member whose log has n3's removal at indexes 2 and 3, and is committed up to `commit`. */
function member(id: string, commit: number): TestMember {
  const one = new TestMember({ id, voters: ["n1", "n2", "n3", "n4"], log: [1] });
  const entries = [configEntry(2, joint), configEntry(3, without)];
  one.receive(id === "n4" ? "n1" : "n4", append({ term: 1, prev: [1, 1], entries, commit }));
  one.take();
  return one;
}

describe("a voter that is being removed", () => {
  it("campaigns until its removal commits, because only it may have the latest entries", () => {
    const leaving = member("n3", 2);
    expect(leaving.status.configuration.voters).not.to.include("n3");
    leaving.advance(5000);
    expect(leaving.status.role).to.equal("pre-candidate");
    const gone = member("n3", 3);
    gone.advance(5000);
    expect(gone.status.role).to.equal("follower");
  });

  it("gets responses from other members only until its removal commits", () => {
    const responsesTo = (one: TestMember): number => {
      one.advance(5000);
      one.take();
      one.receive("n3", ballot("pre-vote", 2, [3, 1]));
      return one.takeKind("pre-vote-response").length;
    };
    expect(responsesTo(member("n1", 2))).to.equal(1);
    expect(responsesTo(member("n1", 3))).to.equal(0);
  });
});
