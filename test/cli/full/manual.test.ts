/** Runs the `console` blocks of the pages whose examples need no more than a local cluster. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { skip } from "@skein/common/system/skip.testing";
import {
  FIRST_PAGE,
  RESTORE_PAGE,
  SHOP_PAGES,
  STANDBY_PAGE,
} from "../../production/guides/shop-pages.ts";
import { selectRows } from "../../support/tier.ts";
import { ManualShell } from "../support/manual-shell.ts";

/** This page changes the cluster's nodes, so it runs last. */
const NODES = "docs/operations/nodes.md";

/** It restores its own backup as another cluster. In the full tier, backup.test.ts does that. */
const BACKUP = ["docs/reference/backups.md"];

/** See cdn-guide.long.test.ts, hosts/three-machines.test.ts and production/guides.long.test.ts. */
const SEPARATE = [
  ...["guides/cdn.md", "guides/local-cluster.md"],
  ...[FIRST_PAGE, ...SHOP_PAGES, RESTORE_PAGE, STANDBY_PAGE],
].map((path) => `docs/${path}`);

const SHARED = ["docs/guides", "docs/operations", "docs/reference"]
  .flatMap((directory) => readdirSync(directory).map((name) => `${directory}/${name}`))
  .filter((path) => ![NODES, ...BACKUP, ...SEPARATE].includes(path))
  .filter((path) => readFileSync(path, "utf8").includes("```console"));

describe("the manual's examples", function () {
  this.timeout(300_000);

  before(function () {
    const works = (program: string, flag: string): boolean =>
      spawnSync(program, [flag]).status === 0;
    if (works("curl", "--version") && works("openssl", "version")) return;
    skip(this, "curl or openssl is not installed");
  });

  describe("on a shared cluster", () => {
    let shell: ManualShell;
    const shared = selectRows({ full: SHARED, long: [] });
    const last = selectRows({ full: [NODES], long: BACKUP });
    const runs = new Map<string, Promise<void>>();

    before(async () => {
      shell = new ManualShell();
      await shell.run("skein up --detach --no-dashboard");
      // The pages mostly wait for updates, so they run concurrently.
      for (const path of shared) runs.set(path, shell.runPage(path));
      await Promise.allSettled(runs.values());
    });
    after(() => shell?.close());

    for (const path of shared) it(path, () => runs.get(path));
    for (const path of last) it(path, () => shell.runPage(path));
  });
});
