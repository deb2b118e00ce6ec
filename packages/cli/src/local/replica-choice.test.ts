import { expect } from "chai";
import { chooseSlotTask } from "./replica-choice.ts";

/** Takes the oldest task first, and returns the chosen one's position. */
function choose(...states: readonly string[]): number | undefined {
  const tasks = states.map((state, at) => ({
    at,
    isCutOff: state.includes("cut"),
    isFrozen: state.includes("frozen"),
    isServing: state.includes("serving"),
  }));
  return chooseSlotTask(tasks)?.at;
}

describe("the task behind a replica's address", () => {
  it("is the one that is cut off, and after the heal its replacement", () => {
    expect([choose("cut", "serving"), choose("serving", "serving")]).to.deep.equal([0, 1]);
  });

  it("is a frozen one only if there is no other", () => {
    expect([choose("frozen serving"), choose("cut frozen serving", "")]).to.deep.equal([0, 1]);
  });

  it("is the one that gets traffic during an update", () => {
    expect([choose("serving", ""), choose("", "serving"), choose()]).to.eql([0, 1, undefined]);
  });
});
