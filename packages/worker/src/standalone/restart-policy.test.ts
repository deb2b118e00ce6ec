import { NODE_SHUT_DOWN_MESSAGE } from "@skein/common/model/node-shutdown";
import { expect } from "chai";
import { countNextRestart, shouldRestart } from "./restart-policy.ts";

describe("a container that was stopped because its machine shut down", () => {
  const status = { exitCode: 0, message: NODE_SHUT_DOWN_MESSAGE };

  it("starts again under every policy but `no`, unless the user had stopped it", () => {
    for (const policy of ["no", "on-failure", "always", "unless-stopped"]) {
      const state = { restart: { policy, triesMax: 2 }, restarts: 2, status };
      expect(shouldRestart(state), policy).to.equal(policy !== "no");
      expect(shouldRestart({ ...state, stopped: true }), policy).to.equal(false);
    }
  });

  it("uses up no attempt", () => {
    expect(countNextRestart({ restarts: 2, status })).to.equal(2);
    expect(countNextRestart({ restarts: 2, status: { exitCode: 1 } })).to.equal(3);
  });
});
