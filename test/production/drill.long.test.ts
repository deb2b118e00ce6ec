/**
 * The drill starts on the last release, and lasts `SKEIN_DRILL_SECONDS`.
 *
 * Its first round has each kind of step. After that one server stays on, and a partition replaces
 * its power cut, so that the printed age, memory and descriptors of its processes show leaks.
 * `SKEIN_DRILL_SEED` selects other steps. `SKEIN_DRILL_STEPS=reboot:1,power-cut:2` runs only these,
 * on this version.
 */
import { skip } from "@skein/common/system/skip.testing";
import {
  type BuiltRelease,
  buildRelease,
  hasRelease,
  LAST_RELEASE,
} from "../support/last-release.ts";
import { canUseLoopDisks, LoopDisk } from "../support/server-disk.ts";
import { Drill } from "./drill/drill.ts";
import { CHOSEN_STEPS, DRILL_SEED } from "./drill/plan.ts";
import { DEADLINE_MS, Site, useSite } from "./site.ts";

const SECONDS = Number(process.env["SKEIN_DRILL_SECONDS"] ?? 300);
/** A certificate is renewed a few times in an hour, and outlasts every step. */
const CERTIFICATE_SECONDS = 900;

describe("the drill", function () {
  this.timeout(SECONDS * 1000 + 10 * DEADLINE_MS);
  before("needs loop devices", function () {
    if (!canUseLoopDisks()) skip(this, "it needs loop devices and mkfs.ext4");
  });
  const site = useSite(CERTIFICATE_SECONDS, new Site(() => LoopDisk.create({ flushes: false })));
  let release: BuiltRelease | undefined;
  after(() => release?.remove());

  it(`seed ${DRILL_SEED}, ${SECONDS} s: no row is lost, and the app recovers`, async () => {
    if (CHOSEN_STEPS === undefined && hasRelease(LAST_RELEASE)) {
      release = buildRelease(LAST_RELEASE);
    } else console.log("    no upgrade: it needs the last release's commit, and no chosen steps");
    await site.createCluster(release?.root);
    await site.importPostgres();
    await site.selectPebble();
    await new Drill(site).run({ seconds: SECONDS, release: release?.root });
  });
});
