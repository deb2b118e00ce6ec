/** Skein gives the probe image the answers that dockerd gave, except for the known differences. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { grantIds } from "../images/support/grant-ids.ts";
import { NOBODY, needRootless } from "../kernel/rootless.ts";
import { Machine } from "../support/machine.ts";
import { selectRows } from "../support/tier.ts";
import { compareAnswers } from "./compare.ts";
import { Engine } from "./engine.ts";
import { KNOWN_DIFFERENCES } from "./known-differences.ts";
import { LIMITS_SUBJECT, observeEngine, observeLimits } from "./observe.ts";
import { PAGE_PATH, renderPage } from "./page.ts";
import { writeProbeImage } from "./probe-image.ts";
import { readRecording } from "./recording.ts";
import { NODE_ADDRESS, Sandbox } from "./sandbox.ts";

const { version, answers } = readRecording();
const { [LIMITS_SUBJECT]: limits, ...docker } = answers;

for (const kind of selectRows({ full: ["root"], long: ["one id", "subordinate ids"] })) {
  describe(`containers compared with Docker ${version}, on a node with ${kind}`, function () {
    this.timeout(300_000);
    let sandbox: Sandbox | undefined;
    let machine: Machine | undefined;
    let engine: Engine | undefined;
    let archive: string;

    before(async function () {
      needContainerNetworks(this);
      if (findHostTool("catatonit") === "") skip(this, "this machine lacks catatonit");
      if (kind !== "root") needRootless(this);
      sandbox = new Sandbox();
      const granted = kind === "subordinate ids" ? grantIds(sandbox.directory, this) : [];
      const inside = [...(await sandbox.open()), ...granted];
      const user = kind === "root" ? {} : { uid: NOBODY };
      machine = new Machine(1, { address: NODE_ADDRESS, inside, ...user });
      archive = join(sandbox.directory, "probe.tar");
      await Promise.all([machine.start(), writeProbeImage(archive)]);
      engine = new Engine(machine.socket);
      expect((await machine.init()).status).to.equal(200);
    });
    after(async () => {
      try {
        await engine?.removeContainers();
      } finally {
        await machine?.remove();
        sandbox?.close();
      }
    });

    it("differ in exactly the known ways", async () => {
      const known = KNOWN_DIFFERENCES.filter(({ nodes }) => nodes?.includes(kind) ?? true);
      const skein = await observeEngine(engine as Engine, archive);
      const { unlisted, gone } = compareAnswers(docker, skein, known);
      const problems = [
        ...unlisted.map((line) => `not listed: ${line}`),
        ...gone.map((line) => `listed, but gone: ${line}`),
      ];
      if (problems.length > 0) expect.fail(`see known-differences.ts\n${problems.join("\n")}`);
    });

    if (kind !== "root") return;
    it("see their own limits", async function () {
      const seen = await observeLimits(engine as Engine).catch((error: Error) => {
        if (error.message.includes("no writable cgroup")) skip(this, error.message);
        throw error;
      });
      expect(seen[LIMITS_SUBJECT]).to.deep.equal(limits);
    });
  });
}

describe("the known differences from Docker", () => {
  it("are on the compatibility page (SKEIN_REWRITE=1 writes it)", () => {
    const page = renderPage(version, KNOWN_DIFFERENCES);
    if (process.env["SKEIN_REWRITE"] === "1") writeFileSync(PAGE_PATH, page);
    expect(readFileSync(PAGE_PATH, "utf8")).to.equal(page);
  });

  it("cover only the listed value in the listed subjects, and must still exist", () => {
    const row = { topic: "Topic", docker: "", skein: "", reason: "" };
    const known = [{ ...row, subjects: /^task/, facts: { "env *": "new", mtu: /./ } }];
    const verdict = compareAnswers(
      { task: { "env A": "old", "env B": "old", mtu: "1" }, container: { lost: "1" } },
      { task: { "env A": "new", "env B": "other", mtu: "1" }, container: { "env A": "new" } },
      known,
    );
    expect(verdict.gone).to.deep.equal(["Topic: mtu"]);
    expect(verdict.unlisted).to.deep.equal([
      'env A: Docker "", Skein "new" (container)',
      'env B: Docker "old", Skein "other" (task)',
      'lost: Docker "1", Skein "" (container)',
    ]);
  });
});
