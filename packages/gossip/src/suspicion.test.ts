import { nodeId } from "@skein/common/ids";
import { instant } from "@skein/common/time";
import { expect } from "chai";
import fc from "fast-check";
import { DeathDeclarations } from "./death-declarations.ts";
import {
  computeSuspicionTimeoutMs,
  countRequiredObservers,
  GOSSIP_REFUSED_MS,
  GOSSIP_SUSPECT_MAX_MS,
  GOSSIP_SUSPECT_MIN_MS,
  SuspicionTable,
} from "./suspicion.ts";

const NOW = instant(1000);
const SUBJECT = nodeId("n9");

function alert(observer: string, evidence: "silent" | "refused") {
  const base = { subject: SUBJECT, epoch: 1, round: 0, state: "suspect" } as const;
  return { ...base, observer: nodeId(observer), evidence };
}

describe("a suspicion", () => {
  it("needs half of the possible observers, and at most two", () => {
    const sizes = [2, 3, 4, 5, 6, 100];
    expect(sizes.map(countRequiredObservers)).to.deep.equal([1, 1, 1, 2, 2, 2]);
  });

  it("lasts six times as long with a single observer", () => {
    expect(computeSuspicionTimeoutMs(1, 2)).to.equal(GOSSIP_SUSPECT_MAX_MS);
    expect(computeSuspicionTimeoutMs(2, 2)).to.equal(GOSSIP_SUSPECT_MIN_MS);
    expect(computeSuspicionTimeoutMs(1, 1)).to.equal(GOSSIP_SUSPECT_MIN_MS);
  });

  it("counts an observer once (S2)", () => {
    const suspicions = new SuspicionTable();
    expect(suspicions.add(NOW, alert("a", "silent"), 10)).to.equal(true);
    expect(suspicions.add(NOW, alert("a", "silent"), 10)).to.equal(false);
    expect(suspicions.get(SUBJECT)?.until).to.equal(NOW + GOSSIP_SUSPECT_MAX_MS);
  });

  it("expires at once after two refused dials, and 300 ms after one (S3)", () => {
    const suspicions = new SuspicionTable();
    suspicions.add(NOW, alert("a", "refused"), 10);
    expect(suspicions.get(SUBJECT)?.until).to.equal(NOW + GOSSIP_REFUSED_MS);
    suspicions.add(NOW, alert("b", "refused"), 10);
    expect(suspicions.takeDue(NOW)).to.have.length(1);
  });

  it("is not shortened by an alert that was queued during our own stall (S4)", () => {
    const suspicions = new SuspicionTable();
    suspicions.add(NOW, alert("a", "silent"), 10);
    const woken = instant(NOW + 2 * GOSSIP_SUSPECT_MIN_MS);
    suspicions.postpone(instant(woken + 300));
    suspicions.add(woken, alert("b", "silent"), 10);
    expect(suspicions.get(SUBJECT)?.until).to.equal(woken + 300);
    expect(suspicions.takeDue(woken)).to.deep.equal([]);
  });
});

describe("suspicions", () => {
  it("wake at the earliest deadline after any sequence of changes", () => {
    const subjects = ["a", "b", "c", "d"].map(nodeId);
    const event = fc.record({
      subject: fc.constantFrom(...subjects),
      observer: fc.constantFrom(...subjects),
      evidence: fc.constantFrom("silent", "refused", "clear", "postpone", "judged"),
      afterMs: fc.nat({ max: 3000 }),
    });
    fc.assert(
      fc.property(fc.array(event), (events) => {
        const suspicions = new SuspicionTable();
        const expired = new Set<string>();
        let now = NOW;
        for (const { subject, observer, evidence, afterMs } of events) {
          now = instant(now + afterMs);
          if (evidence === "clear" || evidence === "judged") {
            suspicions[evidence](subject);
            expired.delete(subject);
          } else if (evidence === "postpone") suspicions.postpone(instant(now + 300));
          else suspicions.add(now, { ...alert(observer, evidence), subject }, 10);
          const waiting = suspicions.list().filter((suspicion) => !expired.has(suspicion.subject));
          const first = Math.min(...waiting.map(({ until }) => until));
          expect(suspicions.wakeAt() ?? Infinity).to.equal(first);
          const due = waiting.filter(({ until }) => until <= now);
          expect(suspicions.takeDue(now)).to.deep.equal(due);
          for (const suspicion of due) expired.add(suspicion.subject);
        }
      }),
    );
  });
});

describe("verdicts", () => {
  const world = { members: 10, links: 5, heardAt: instant(1e6) };

  it("are issued at once if single, and batched if they follow closely (V1)", () => {
    const deaths = new DeathDeclarations();
    deaths.propose(NOW, nodeId("a"));
    expect(deaths.release(NOW, world)).to.deep.equal(["a"]);
    deaths.propose(instant(1100), nodeId("b"));
    deaths.propose(instant(1300), nodeId("c"));
    expect(deaths.release(instant(1700), world)).to.deep.equal([]);
    expect(deaths.release(instant(1800), world)).to.deep.equal(["b", "c"]);
  });

  it("on most of the cluster are withheld by a member without links (V2)", () => {
    const deaths = new DeathDeclarations();
    for (let number = 0; number < 6; number += 1) deaths.propose(NOW, nodeId(`n${number}`));
    const alone = { members: 10, links: 0, heardAt: instant(1e6) };
    expect(deaths.release(instant(60_000), alone)).to.deep.equal([]);
    expect(deaths.isIsolated()).to.equal(true);
    const linked = { members: 10, links: 3, heardAt: instant(1e6) };
    expect(deaths.release(instant(72_000), linked)).to.have.length(6);
    expect(deaths.isIsolated()).to.equal(false);
  });

  it("are withheld while no member is heard, and for a short time after (V3)", () => {
    const deaths = new DeathDeclarations();
    deaths.propose(instant(4000), nodeId("a"));
    const silent = { ...world, heardAt: instant(1000) };
    expect(deaths.release(instant(4000), silent)).to.deep.equal([]);
    expect(deaths.isIsolated()).to.equal(true);
    const connected = { ...world, heardAt: instant(6000) };
    expect(deaths.release(instant(6000), connected)).to.deep.equal([]);
    expect(deaths.release(instant(8000), connected)).to.deep.equal(["a"]);
    const two = new DeathDeclarations();
    two.propose(instant(4000), nodeId("a"));
    expect(two.release(instant(4000), { ...silent, members: 2 })).to.deep.equal(["a"]);
  });
});
