import { chmodSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { buildRunSpec } from "../../agent/run-spec.ts";
import { assignment } from "../../agent/testing.ts";
import { VolumeStore } from "../volumes/store.ts";
import { planTaskMounts } from "./task-mounts.ts";

describe("a task's anonymous volumes", () => {
  let directory = "";
  before(() => (directory = mkdtempSync(join(tmpdir(), "skein-mounts-"))));
  after(() => rmSync(directory, { recursive: true, force: true }));

  async function plan(): Promise<readonly string[]> {
    const mounts = ["/a", "/b"].map((target) => ({ kind: "volume" as const, source: "", target }));
    const spec = buildRunSpec(assignment("t1", { process: { mounts } }), { env: {} }, new Map());
    if (!spec.ok) expect.fail(spec.error);
    const volumes = new VolumeStore(join(directory, "volumes"), () => 0);
    const owner = statSync(directory);
    const deps = { directory, volumes, hidden: [], owner, scriptOwner: undefined };
    const planned = await planTaskMounts(spec.value, [], deps);
    if (!planned.ok) expect.fail(planned.error);
    return planned.value.mounts.flatMap((one) => (one.kind === "bind" ? one.source : []));
  }

  it("keep their files and their mode when it starts again", async () => {
    const [first = ""] = await plan();
    writeFileSync(join(first, "row"), "");
    chmodSync(first, 0o700);
    const again = await plan();
    expect(again.map((path) => readdirSync(path))).to.deep.equal([["row"], []]);
    expect(again.map((path) => statSync(path).mode & 0o777)).to.deep.equal([0o700, 0o755]);
  });
});
