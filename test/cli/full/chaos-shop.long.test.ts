/**
 * Follows docs/guides/chaos.md with examples/shop and a real PostgreSQL.
 * `SKEIN_CHAOS_RUNS` is the number of runs with the planted bug, and of those without it.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { needContainerNetworks } from "../../images/busybox.ts";
import { importImages } from "../../production/guides/images.ts";
import { HAS_POSTGRES } from "../../production/materials.ts";
import { openPage } from "../../production/pages.ts";
import { CHAOS_RUNS, ChaosShop } from "../../support/chaos-shop.ts";

const SECTION = "Find lost writes";

describe("skein chaos on examples/shop", function () {
  this.timeout(1_200_000);
  const readGuide = openPage("guides/chaos.md");
  const [deploy = "", chaos = "", correct = ""] = readGuide(SECTION);
  let shop: ChaosShop;

  before(async function () {
    needContainerNetworks(this);
    if (!HAS_POSTGRES || findHostTool("docker") === "")
      skip(this, "it needs PostgreSQL and docker");
    shop = new ChaosShop();
    await shop.start(3, 3);
    await importImages(shop, shop.home);
    const local = shop.usePort(readGuide(SECTION, "yaml").join(""));
    writeFileSync(join(shop.directory, "local.yml"), local);
    await shop.sh(deploy);
  });
  after(() => shop?.stop());

  describe("with the planted bug", () => {
    for (let run = 1; run <= CHAOS_RUNS; run += 1) {
      it(`finds lost orders, run ${run}`, async () => {
        const output = await shop.runChaos(chaos, 1);
        expect(output).to.match(/^kill-node:shop_db .* lost \d+ writes\n {2}Lost: skein-/m);
        expect(output).to.match(/^Lost [\d,]+ of [\d,]+ acknowledged writes/m);
      });
    }

    for (let run = 1; run <= CHAOS_RUNS; run += 1) {
      it(`finds them by one fault, run ${run}`, async () => {
        // A killed task may be back before the app connects again, and then nothing is lost.
        const command = `${chaos.trim()} --only kill-node:shop_db --timeout 20s`;
        expect(await shop.runChaos(command, 1)).to.match(/^kill-node:shop_db .* lost \d+ write/m);
      });
    }
  });

  describe("corrected", () => {
    before(() => shop.sh(correct));

    for (let run = 1; run <= CHAOS_RUNS; run += 1) {
      it(`passes, run ${run}`, async () => {
        // A tenth restart in a row is skipped, because it would drop a version from the history.
        await shop.sh(`skein service update --env-add RUN=${run} shop_web`);
        const output = await shop.runChaos(chaos, 0);
        expect(output).to.match(/^Lost none of [\d,]+ acknowledged writes\.$/m);
        expect(output).to.match(/^\d\d passed, 0 failed, 0 skipped$/m);
      });
    }
  });
});
