import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { LinkFaultReporter } from "./link-faults.ts";

describe("a worker that keeps exiting", () => {
  const MESSAGE = "its worker keeps exiting: no port";

  function report(status: object | undefined) {
    const commands: object[] = [];
    const view = { nodes: { get: () => status && { status } } };
    const deps = { view, propose: (command: object) => commands.push(command) };
    new LinkFaultReporter(deps as never, () => false).keepsExiting(nodeId("n1"), "no port");
    return commands;
  }

  it("is marked down as a silent node, in the session that it last had", () => {
    expect(report({ state: "ready", cause: "ended", session: "s1", message: "" })).to.deep.equal([
      {
        kind: "set-node-state",
        nodeId: "n1",
        session: "s1",
        state: "down",
        message: MESSAGE,
        cause: "silent",
        keepsExiting: true,
      },
    ]);
  });

  it("keeps the cause for which it is down already", () => {
    const [command] = report({ state: "down", cause: "stopped", session: "s1", message: "x" });
    expect(command).to.include({ cause: "stopped", message: MESSAGE });
  });

  it("causes no write if the reason is known, or the node is not", () => {
    expect(report({ state: "down", session: "s1", message: MESSAGE })).to.deep.equal([]);
    expect(report(undefined)).to.deep.equal([]);
  });
});
