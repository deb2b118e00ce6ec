import { instant } from "@skein/common/time";
import { expect } from "chai";
import * as fc from "fast-check";
import { DeadlineQueue } from "./deadline-queue.ts";

describe("DeadlineQueue", () => {
  it("behaves like a list in the order of the deadlines", () => {
    const step = fc.tuple(fc.constantFrom("put", "put", "delete", "take"), fc.nat(4));
    fc.assert(
      fc.property(fc.array(step, { minLength: 20 }), (steps) => {
        const queue = new DeadlineQueue<number>(5);
        let model: { key: number; at: number }[] = [];
        for (const [now, [action, key]] of steps.entries()) {
          const due = model.filter(({ at }) => at <= now).map((entry) => entry.key);
          if (action === "take") expect(queue.take(instant(now))).to.deep.equal(due);
          else queue[action](key, instant(now));
          model = model.filter((entry) => (action === "take" ? entry.at > now : entry.key !== key));
          if (action === "put") model.push({ key, at: now + 5 });
          expect(queue.all()).to.deep.equal(model.map((entry) => entry.key));
          expect([queue.size(), queue.first()]).to.deep.equal([model.length, model[0]?.at]);
        }
      }),
    );
  });
});
