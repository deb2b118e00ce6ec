/**
 * `skein chaos` finds no lost order in the shop on examples/postgres-ha, on a local cluster.
 * `SKEIN_CHAOS_RUNS` is the number of runs of each test.
 */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { CHAOS_RUNS, ChaosShop } from "../support/chaos-shop.ts";
import { REPOSITORY } from "../support/local-cluster.ts";
import { importImages } from "./guides/images.ts";
import { writeFiles } from "./materials.ts";
import { openPage } from "./pages.ts";
import { importDebian, needDebian, readGuide } from "./postgres-ha/project.ts";

const KINDS = "kill-task kill-node freeze-node cut-node cut-link kill-leader restart".split(" ");
const COMPOSE = `name: shop
include: [postgres-ha/compose.yml]
x-app: &app
  build: .
  environment:
    DATABASE_URL: postgres://app:\${DB_PASSWORD:?}@pg-primary/app
services:
  web:
    <<: *app
    depends_on:
      migrate: { condition: service_completed_successfully }
    ports: ["8080:3000"]
    deploy: { replicas: 3 }
  migrate:
    <<: *app
    command: node migrate.js
    restart: "no"
    depends_on:
      pg-passwords: { condition: service_completed_successfully }
`;

describe("skein chaos on examples/postgres-ha", function () {
  this.timeout(1_200_000);
  const [failover = ""] = readGuide("Watch a failover");
  const [, everyFault = ""] = openPage("guides/chaos.md")("Find lost writes");
  let shop: ChaosShop;

  before(async function () {
    needContainerNetworks(this);
    needDebian(this);
    shop = new ChaosShop();
    await shop.start(3, 0);
    await importImages(shop, shop.home);
    const closeArchive = await importDebian(shop, shop.home, "127.0.0.1");

    const example = join(REPOSITORY, "examples/postgres-ha");
    cpSync(example, join(shop.directory, "postgres-ha"), { recursive: true });
    // The stand-in for Debian's archive listens on this machine's localhost.
    const database = readFileSync(join(example, "compose.yml"), "utf8");
    writeFiles(shop.directory, {
      "compose.yml": shop.usePort(COMPOSE),
      "postgres-ha/compose.yml": database.replace(
        "build: .",
        "build: { context: ., network: host }",
      ),
    });
    await shop.sh("skein deploy").finally(closeArchive);
  });
  after(() => shop?.stop());

  // Together they are a whole run, which takes too long for one test.
  const byKind = KINDS.map((kind) => [kind, `${everyFault.trim()} --timeout 3m --only ${kind}`]);
  for (const [name, command = ""] of [["the guide's failover", failover], ...byKind]) {
    for (let run = 1; run <= CHAOS_RUNS; run += 1) {
      it(`passes ${name}, run ${run}`, async () => {
        const output = await shop.runChaos(command, 0);
        expect(output).to.match(/^Lost none of [\d,]+ acknowledged writes\.$/m);
        expect(output).to.match(/^\d+ passed, 0 failed, 0 skipped$/m);
      });
    }
  }
});
