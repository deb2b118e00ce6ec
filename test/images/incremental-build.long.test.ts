/** A build that sends only the changed files, and makes several layers of a large COPY. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { listAt } from "@skein/cli/api/json-path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { pause } from "../support/wait.ts";
import { BuildBench, checkBuildSupport } from "./support/build-bench.ts";
import { tinyLayer } from "./support/tiny-image.ts";

/** Prints what a COPY must preserve, for the tree in the working directory. */
const LIST =
  "(find . -exec stat -c '%n %A' {} + && find . -type f -exec md5sum {} + && stat -c %Y d0)" +
  " | sort | md5sum";
/** Longer than the age from which the client trusts a file's timestamps. */
const SETTLE_MS = 3100;

const unsupported = checkBuildSupport();
describe("a build of a large context", function () {
  this.timeout(300_000);
  let bench: BuildBench;
  let context: string;

  before(async function () {
    if (unsupported !== undefined) skip(this, `it needs ${unsupported}`);
    bench = new BuildBench();
    await bench.up();
    const files = Array.from({ length: 60 }, (_, at) => [
      `d${at % 6}/e${at % 4}/${at}`,
      String(at).padEnd(600_000),
    ]);
    const Dockerfile = `FROM base\nCOPY . /app\nWORKDIR /app\nARG N\nRUN ${LIST}\n`;
    context = bench.context({ ...Object.fromEntries(files), Dockerfile, "d3/page": "1" });
    fs.symlinkSync("../d1", join(context, "d2/link"));
    await pause(SETTLE_MS);
  });
  after(() => bench?.down());

  let builds = 0;
  /** Compares the image's files with the context's, and returns its layers. */
  async function build(): Promise<readonly unknown[]> {
    builds += 1;
    const flags = ["-t", `app:${builds}`, "--build-arg", `N=${builds}`];
    const { printed } = await bench.build(context, ...flags);
    const env = { ...process.env, LC_ALL: "C" };
    const expected = execFileSync("sh", ["-c", LIST], { cwd: context, env }).toString();
    expect(printed).to.deep.equal([expected.trim()]);
    const { body } = await bench.cluster.request(`GET /images/app:${builds}/json`);
    return listAt(body, "RootFS", "Layers");
  }

  function listKeptFiles(): readonly string[] {
    const mounts = join(bench.cluster.stateDir, "manager-1/build/mounts");
    const paths = fs.readdirSync(mounts, { recursive: true, encoding: "utf8" });
    return paths.filter((path) => path.includes(".")).map((path) => join(mounts, path));
  }

  it("replaces one layer for one changed file", async () => {
    const before = await build();
    expect(before.length).to.be.above(6);
    const inodes = new Set(listKeptFiles().map((path) => fs.statSync(path).ino));
    expect(inodes.size).to.be.at.least(62);
    bench.context({ "d3/page": "2" }, context);
    const after = await build();
    expect(after.filter((layer) => !before.includes(layer))).to.have.length(1);
    const reused = listKeptFiles().filter((path) => inodes.has(fs.statSync(path).ino));
    expect(reused.length).to.be.at.least(inodes.size - 1);
  });

  it("follows deleted files, new files and the modes of directories", async () => {
    const kept = listKeptFiles().length;
    fs.rmSync(join(context, "d1/e1"), { recursive: true });
    fs.chmodSync(join(context, "d4"), 0o700);
    bench.context({ "d5/a/new": "" }, context);
    await build();
    expect(listKeptFiles().length).to.be.below(kept);
  });

  it("sends the layers again after the images were removed", async () => {
    for (let at = 1; at <= builds; at += 1) await bench.cluster.skein("image", "rm", `app:${at}`);
    await build();
  });

  it("sends the files again after the cache was pruned", async () => {
    await bench.cluster.skein("build", "--prune");
    expect(listKeptFiles()).to.deep.equal([]);
    await build();
  });

  it("fails if a file is neither sent nor kept", async () => {
    const body = await tinyLayer(
      { name: "Dockerfile", data: "FROM base\nCOPY . /" },
      { name: ".skein-stamps", data: JSON.stringify([["gone", "00"]]) },
    );
    const options = { text: body.toString(), query: { remote: "context-0" }, timeoutMs: 60_000 };
    const { status, message } = await bench.cluster.request("POST /build", options);
    expect(status).to.equal(400);
    expect(message).to.include("gone is no longer cached");
  });
});
