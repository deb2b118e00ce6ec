import { raftId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import { silentLog } from "@skein/common/io/log";
import type { Network } from "@skein/common/io/network";
import { instant, wallTime } from "@skein/common/time";
import { expect } from "chai";
import { ManagerAnnouncer } from "./announcer.ts";

describe("the announcer", () => {
  let due: (() => void)[];
  let requested: string[];
  let leads: boolean;

  const clock: Clock = {
    now: () => instant(0),
    wall: () => wallTime(0),
    after: (_, what) => {
      due.push(what);
      return { cancel: () => undefined };
    },
  };
  /** A network on which every dial is refused. */
  const network: Network = {
    listen: () => ({ close: () => undefined }),
    dial: ({ address }, receiver) => {
      requested.push(address);
      due.push(() => receiver.closed({ kind: "refused", reason: "nobody listens" }));
      return { cancel: () => undefined };
    },
  };

  beforeEach(() => {
    [due, requested, leads] = [[], [], false];
  });

  function announce(managers: readonly string[]): void {
    const announcer = new ManagerAnnouncer({
      raftId: raftId("n1.1"),
      address: "new:1",
      managers: () => managers,
      network,
      clock,
      log: silentLog,
      isMember: () => requested.length >= 4,
      leader: () => (leads ? "new:1" : undefined),
      refused: () => undefined,
    });
    announcer.start();
    for (let what = due.shift(); what !== undefined; what = due.shift()) what();
  }

  it("tries the other managers in rotation", () => {
    announce(["a:1", "new:1", "b:1"]);
    expect(requested).to.deep.equal(["b:1", "a:1", "b:1", "a:1"]);
  });

  it("announces to itself when it leads, because the others still have its old address", () => {
    leads = true;
    announce(["a:1", "b:1"]);
    expect(new Set(requested)).to.deep.equal(new Set(["new:1"]));
  });
});
