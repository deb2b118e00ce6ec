import { readFileSync } from "node:fs";
import { expect } from "chai";
import {
  explainNodeProbe,
  findNodeRestartRefusal,
  NODE_MAJOR_MAX,
  NODE_USES,
  type NodeApiFailure,
  type NodeApiName,
  type NodeUse,
  SUPPORTED_NODE_VERSIONS,
} from "./node-apis.ts";

const missing = (name: NodeApiName): NodeApiFailure => ({ name, kind: "missing", error: "gone" });
const unchecked = (name: NodeApiName): NodeApiFailure => ({ ...missing(name), kind: "unchecked" });

describe("a restart with a Node.js that lacks a private API", () => {
  const refuse = (uses: readonly NodeUse[], ...failures: readonly NodeApiFailure[]) =>
    findNodeRestartRefusal({ version: "27.1.0", failures }, uses);

  it("is refused if the node uses the feature, with the loss and the supported versions", () => {
    const refusal = refuse(["inner-networks"], missing("raw-sockets"), unchecked("tls"));
    expect(refusal?.problem).to.match(/^Node.js 27.1.0 cannot pass raw .* no network .*\(gone\)$/);
    expect(refusal?.remedy).to.include("Node.js 20.19 to 26");
    for (const name of ["proxy", "tls", "http2"] as const)
      expect(refuse(["published-ports"], missing(name))?.problem).to.include("published ports");
    expect(refuse(["socket-mounts"], missing("server-descriptor"))?.check).to.equal("nodejs");
  });

  it("goes on if the node does not use the feature", () => {
    const uses = ["published-ports", "socket-mounts"] as const;
    expect(refuse(uses, missing("raw-sockets"))).to.equal(undefined);
    expect(refuse([], missing("proxy"), unchecked("tls"))).to.equal(undefined);
  });

  it("goes on if there is a fallback, or the restart does not cause the loss", () => {
    const names = ["raw-tls", "raw-channel", "bound-sockets", "preload"] as const;
    expect(refuse(NODE_USES, ...names.map(missing), ...names.map(unchecked))).to.equal(undefined);
  });

  it("is refused if an API that the node needs could not be checked", () => {
    expect(refuse(["inner-networks"], unchecked("raw-sockets"))?.remedy).to.include("Try again");
  });
});

describe("the report on Node.js", () => {
  const list = (version: string, ...failures: readonly NodeApiFailure[]) => {
    const { faults, notes } = explainNodeProbe({ version, failures });
    return [faults, notes].map((some) => some.map(({ check }) => check));
  };

  it("has a fault for a loss, a note for a fallback, and one note for all unchecked APIs", () => {
    const failures = [missing("tls"), missing("raw-tls"), unchecked("proxy"), unchecked("preload")];
    expect(list("26.0.0", ...failures)).to.deep.equal([["nodejs"], ["nodejs", "unchecked"]]);
  });

  it("notes an untested version that passes", () => {
    expect(list(`${NODE_MAJOR_MAX}.9.0`)).to.deep.equal([[], []]);
    expect(list(`${NODE_MAJOR_MAX + 1}.0.0`)).to.deep.equal([[], ["nodejs"]]);
  });

  it("names the versions of the package and the manual", () => {
    const read = (path: string) => readFileSync(new URL(`../../../../${path}`, import.meta.url));
    const oldest = JSON.parse(String(read("package.json"))).engines.node.replace(">=", "");
    expect(SUPPORTED_NODE_VERSIONS).to.equal(`${oldest} to ${NODE_MAJOR_MAX}`);
    expect(String(read("docs/operations/requirements.md"))).to.include(
      `newest supported version is Node.js ${NODE_MAJOR_MAX}.`,
    );
  });
});
