/**
 * Follows the guides as a reader would, with examples/shop on one server. It adds each YAML block
 * to the Compose file, runs each `console` block, and compares the output with the page's.
 * `SKEIN_TEST_VERBOSE=1` prints the output. A `--grep` for some pages must also match the first.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { findJoinLine } from "../support/join-line.ts";
import { pause } from "../support/wait.ts";
import { importImages } from "./guides/images.ts";
import { Laptop } from "./guides/laptop.ts";
import { FIRST_PAGE, RESTORE_PAGE, SHOP_PAGES, STANDBY_PAGE } from "./guides/shop-pages.ts";
import { DEADLINE_MS, poll, useSite } from "./site.ts";

const CERTIFICATE_SECONDS = 90 * 86_400;
/** A restore warns of a migration that ended up to 5 s before its snapshot. A reader is slower. */
const AFTER_MIGRATION_MS = 6000;

const read = (path: string) => readFileSync(join(findPackageRoot(), "docs", path), "utf8");

describe("the guides, with the shop on one server", function () {
  this.timeout(5 * DEADLINE_MS);
  const site = useSite(CERTIFICATE_SECONDS);
  let laptop: Laptop;

  async function follow(page: string): Promise<void> {
    const failures = await laptop.follow(page);
    if (failures.length > 0) expect.fail(failures.join("\n"));
  }

  async function startAgain(): Promise<void> {
    laptop.copyShop();
    // A real server lacks the laptop's files.
    await site.server(1).sh(`mount -t tmpfs none ${site.app}`);
    await site.laptop("skein stack rm --volumes --yes shop\nskein deploy");
  }

  before("a server with Skein and the base images", async () => {
    await site.createOneServer();
    await importImages(site.server(1), site.home);
    await site.startBucket();
    laptop = new Laptop(site);
  });

  it(FIRST_PAGE, async () => {
    laptop.copyShop();
    await follow(read(FIRST_PAGE));
  });

  for (const path of SHOP_PAGES) {
    it(path, async () => {
      await startAgain();
      await follow(read(path));
    });
  }

  it(RESTORE_PAGE, async () => {
    await startAgain();
    await pause(AFTER_MIGRATION_MS);
    await follow(read(RESTORE_PAGE));
    await poll("the copy is deleted", () => site.laptop("skein volume rm old_data"));
  });

  it(STANDBY_PAGE, async () => {
    await startAgain();
    const line = findJoinLine(await site.laptop("skein swarm join-token worker"));
    await site.server(2).sh(line);

    const [before = "", after = ""] = read(STANDBY_PAGE).split("## Promote the standby");
    await follow(before);
    await site.server(2).cutPower();
    await poll("it is down", async () =>
      /server-2 .* down/.test(await site.laptop("skein node ls")),
    );
    await follow(after);
  });
});
