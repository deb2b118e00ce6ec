/** A follower evicts what deploys have built, for a write that needs nearly its whole disk. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BuildBench, checkBuildSupport } from "./support/build-bench.ts";

const unsupported = checkBuildSupport();
describe("the images of deploys", function () {
  this.timeout(180_000);
  let bench: BuildBench;
  before(function () {
    if (unsupported !== undefined) skip(this, `it needs ${unsupported}`);
    bench = new BuildBench();
    return bench.up(0, 2);
  });
  after(() => bench?.down());

  async function deploy(stack: string, version: number): Promise<void> {
    const directory = bench.context({
      Dockerfile: `FROM base\nENV VERSION=${stack}${version}\n`,
      "compose.yml": "services: { web: { build: ., deploy: { replicas: 0 } } }",
    });
    await bench.cluster.skein("stack", "deploy", "-c", join(directory, "compose.yml"), stack);
  }

  it("are evicted with their files, except those of the last two revisions", async () => {
    const { cluster } = bench;
    await deploy("preview", 1);
    await cluster.skein("stack", "rm", "preview");
    expect(await cluster.skein("image", "prune")).not.to.contain("preview-web");
    for (const version of [1, 2, 3]) await deploy("app", version);
    const history = await cluster.skein("stack", "history", "--json", "app");
    const leader = await cluster.leader();
    const node = must(
      cluster.managers().find(({ id }) => id !== leader.id),
      "a follower",
    );
    const listKept = () =>
      [...history.matchAll(/@sha256:(\w+)/g)].map(([, digest = ""]) =>
        existsSync(join(cluster.stateDir, node.name, "manager/bundles", digest)),
      );
    expect(listKept()).to.deep.equal([true, true, true]);

    const { bytes } = measureDiskSpace(cluster.stateDir);
    const write = encodeURIComponent(JSON.stringify({ diskBytes: bytes, bytes: bytes - 1 }));
    const evict = (query: string) =>
      cluster.request(`POST /skein/v1/images/evict?write=${write}${query}`, {
        node,
        timeoutMs: 60_000,
      });
    // The deleted bytes count, whatever the disk shows.
    await evict("&needed=1");
    expect(listKept()).to.deep.equal([true, true, true]);
    await evict("");
    expect(listKept()).to.deep.equal([false, true, true]);
    expect(await cluster.skein("image", "ls"))
      .to.contain("base")
      .and.not.contain("preview-web");
    expect(await cluster.skein("timeline")).to.contain(`evict: ${node.name} is short of disk`);

    const { err } = await cluster.attempt("stack", "rollback", "--to", "1", "app");
    expect(err).to.contain("the image of web in revision 1 was evicted");
    const [first, ...others] = JSON.parse(history);
    const marked = JSON.parse(await cluster.skein("stack", "history", "--json", "app"));
    expect(marked).to.deep.equal([{ ...first, ImagesGone: ["web"] }, ...others]);
    expect(await cluster.skein("stack", "history", "app")).to.match(/^1 .*image gone \(web\)/m);
    const versions = await cluster.skein("service", "history", "app_web");
    expect(versions.match(/image gone/g)).to.have.length(1);
    await cluster.skein("stack", "rollback", "app");
  });
});
