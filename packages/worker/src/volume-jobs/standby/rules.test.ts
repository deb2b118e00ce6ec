import { expect } from "chai";
import {
  EMPTY_STANDBY,
  type Offer,
  planTransfer,
  REFUSALS,
  type StandbyState,
  type Transfer,
} from "./rules.ts";

describe("the plan of a transfer", () => {
  const state: StandbyState = {
    ...EMPTY_STANDBY,
    epochMin: 2,
    last: { epoch: 2, sequence: 7, bootId: "boot" },
    files: { digest: "a", snapshot: { takenAt: 1, pauseMs: 1, bytes: 1 } },
  };
  const offer = (change: Partial<Offer>): { offer: Offer } => ({
    offer: {
      kind: "offer",
      mode: "snapshot",
      verifies: false,
      next: { sequence: 8, baseDigest: "a" },
      ...change,
    },
  });
  const transfer = { ...offer({}), epoch: 2, bootId: "boot", hasFiles: true, isRead: false };
  const queued = (length: number) => ({
    queue: Array.from({ length }, () => ({ sequence: 7, digest: "a", dataBytes: 1 })),
  });

  const cases: [string, Partial<StandbyState>, Partial<Transfer>, string][] = [
    ["an earlier epoch", {}, { epoch: 1, hasFiles: false }, REFUSALS.sealed],
    ["no files", {}, { hasFiles: false }, "seed"],
    ["a rough copy over a snapshot", {}, offer({ mode: "prepare" }), "skip"],
    ["a second rough copy", { files: { digest: "a" } }, offer({ mode: "prepare" }), "continue"],
    ["a verification", {}, offer({ verifies: true }), "compare"],
    ["an interrupted install", { isInstalling: true }, {}, "compare"],
    ["patches that cannot be applied", queued(48), {}, "compare"],
    ["a later epoch", {}, { epoch: 3 }, "compare"],
    ["a reboot", {}, { bootId: "other" }, "compare"],
    ["a lost acknowledgement", {}, offer({ next: { sequence: 7, baseDigest: "a" } }), "compare"],
    ["other files", { files: { digest: "b" } }, {}, "compare"],
    ["a comparison during a backup", {}, { epoch: 3, isRead: true }, "compare"],
    ["a comparison behind a patch", queued(1), { epoch: 3, isRead: true }, REFUSALS.read],
    ["a full queue", queued(48), { isRead: true }, REFUSALS.read],
    ["room in the queue", queued(47), { isRead: true }, "continue"],
    ["the next patch", {}, {}, "continue"],
  ];
  for (const [name, held, offered, expected] of cases) {
    it(`${name}: ${expected}`, () => {
      const plan = planTransfer({ ...state, ...held }, { ...transfer, ...offered });
      expect(plan.ok ? plan.value : plan.error).to.equal(expected);
    });
  }
});
