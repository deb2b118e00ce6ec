import type { ApiTask } from "@skein/common/api/objects";
import { expect } from "chai";
import { suggestRemedy } from "./advice.ts";

describe("the advice for a service that does not run", () => {
  const spec = { TaskTemplate: { ContainerSpec: { Args: ["nginx:1"] } } };
  const failed = { name: "web", spec, failure: "web.1 failed 3 times", output: [] };

  it("points to images when a program is missing on the node", () => {
    for (const Status of [
      { Err: "nginx:1 is not on worker-1: no such program in PATH; …" },
      { Err: "reworded", ErrCode: "missing-program" },
    ]) {
      const cause = { task: { Status } as ApiTask };
      expect(suggestRemedy({ ...failed, cause })).to.match(/skein service create nginx:1$/);
    }
  });

  it("suggests a rollback after a bad update", () => {
    const advice = suggestRemedy({ ...failed, cause: { update: "paused" } });
    expect(advice).to.match(/\nTo roll back, run: skein service rollback web$/);
    expect(suggestRemedy(failed)).to.match(/\nTo remove the service, run: skein service rm web$/);
  });

  it("suggests a named user to a program that looks its user up", () => {
    const lines = [
      "initdb: could not look up effective user ID 1892545660: user does not exist",
      "KeyError: 'getpwuid(): uid not found: 1892545660'",
      "No user exists for uid 1892545660",
    ];
    for (const line of lines) {
      expect(suggestRemedy({ ...failed, output: [line] })).to.include("update --user NAME web");
    }
  });

  it("offers a network of its own to a program whose port is taken", () => {
    const lines = ["OSError: [Errno 98] Address already in use", "bind: Address in use"];
    for (const line of lines) {
      expect(suggestRemedy({ ...failed, output: [line] })).to.include("update --own-network web");
    }
  });
});
