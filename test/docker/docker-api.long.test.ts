/**
 * Checks that a real cluster still supports the Docker endpoints, commands and flags that the
 * reference page lists as supported.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { LocalCluster, REPOSITORY } from "../support/local-cluster.ts";
import { type Finding, type Survey, survey } from "./survey/survey.ts";

const CLI = (process.env["SKEIN_DOCKER_CLIS"] ?? "docker").split(":")[0] ?? "docker";

describe("docs/reference/docker-api.md", function () {
  this.timeout(240_000);
  const cluster = new LocalCluster("survey");
  before(() => cluster.up(1, 2));
  after(() => cluster.down());

  it("lists nothing as supported that the cluster refuses", async () => {
    const path = join(REPOSITORY, "test/fixtures/docker-api/survey.json");
    const output: Survey = JSON.parse(readFileSync(path, "utf8"));
    const found = await survey(cluster, {
      cli: CLI,
      // Trying every command's flags takes minutes, so only the page generator does that.
      withFlags: (command) => command === "service create" || command === "exec",
    });
    const lost = [
      ...broken(output.endpoints, found.endpoints),
      ...broken(output.commands, found.commands),
    ];
    expect(lost).to.deep.equal([]);
    const won = [
      ...broken(found.endpoints, output.endpoints),
      ...broken(found.commands, output.commands),
    ];
    if (won.length > 0) {
      console.log(`    there now: ${won.join(", ")}: run npx tsx scripts/docker-api.ts`);
    }
  });
});

/** Lists features supported in `has` and refused in `rejects`. Ignores those in only one list. */
function broken(has: readonly Finding[], rejects: readonly Finding[]): readonly string[] {
  const reasons = new Map(
    rejects.filter((row) => row.verdict === "no").map((row) => [row.what, row.reason]),
  );
  return has
    .filter((row) => row.verdict !== "no" && reasons.has(row.what))
    .map((row) => `${row.what}: ${reasons.get(row.what)}`);
}
