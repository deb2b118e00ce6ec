/**
 * Loads and plans every Compose file and fragment of the manual with `skein stack deploy --plan`.
 * A fragment is added to the page's file so far, which begins as that of examples/shop.
 */
import { execFile } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { parseExperiment } from "@skein/cli/dashboard/experiment-file";
import { bundleId } from "@skein/common/ids";
import { expect } from "chai";
import { parse, parseDocument } from "yaml";

import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { computeDigest } from "../support/image.ts";
import { addKeys, type Block, listBlocks } from "../support/manual-blocks.ts";

const SKEIN = resolve("packages/cli/bin/skein");

const PAGES = ["docs", "examples"]
  .flatMap((top) => readdirSync(top, { recursive: true }).map((path) => `${top}/${path}`))
  .concat("README.md")
  .filter((path) => path.endsWith(".md") && readFileSync(path, "utf8").includes("```yaml"));

const IMAGES = [
  ...["web", "migrate", "api", "worker", "report"].map((name) => `shop-${name}:latest`),
  ...["staging-web:latest", "staging-migrate:latest", "postgres-ha:17"],
  ...["postgres:17-trixie", "postgres:18-trixie", "node:22-alpine", "node:24-alpine"],
  ...["traefik:v3.7", "prom/prometheus:latest"],
];

/** What the pages ask the reader to create. The shop is in the home directory. */
const VARIABLES = [
  "DB_PASSWORD",
  "DB_ADMIN_PASSWORD",
  "MAIL_PASSWORD",
  "PAYMENT_KEY",
  "SECRET_KEY",
];
const FILES = {
  ".env": VARIABLES.map((name) => `${name}=sesame\n`).join(""),
  "app.env": "CURRENCY=EUR\n",
  ".npmrc": "fund=false\n",
  "prices.json": "{}\n",
  "public/index.html": "Welcome\n",
  "../staff.htpasswd": "ann:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/\n",
};
const CERTIFICATE =
  "req -x509 -newkey ed25519 -nodes -keyout shop.pem -out shop.pem -subj /CN=shop.example";

describe("the manual's YAML blocks", function () {
  this.timeout(120_000);
  let cluster: FakeCluster;
  let home: string;
  let shop: string;

  const run = (program: string, args: readonly string[], cwd = shop) => {
    const SKEIN_HOST = `unix://${cluster.managers[0]?.socket}`;
    const env = { PATH: process.env["PATH"], HOME: home, SKEIN_HOST };
    return promisify(execFile)(program, args, { cwd, env });
  };

  before(async () => {
    home = mkdtempSync(join(tmpdir(), "skein-manual-"));
    shop = join(home, "shop");
    cluster = await FakeCluster.start(1, 0);
    for (const name of IMAGES) {
      const id = computeDigest(Buffer.from(name));
      const variants = [{ platform: "linux/amd64", manifest: id, config: id, bytes: 1 }];
      const image = { id, names: [name], origins: [], variants, blobs: [] };
      cluster.apply({ kind: "change-images", change: { action: "put", image } });
    }
    const bundle = { bundleId: bundleId("site"), digest: "0".repeat(64), bytes: 1, by: "" };
    cluster.apply({ kind: "put-bundle", ...bundle });
    const body = { Name: "proxy", Driver: "overlay" };
    await requestApi(cluster.managers[0]?.socket ?? "", "POST /networks/create", { body });
    await run("openssl", CERTIFICATE.split(" "), home);
  });
  after(async () => {
    await cluster?.close();
    rmSync(home, { recursive: true, force: true });
  });

  beforeEach(() => {
    rmSync(shop, { recursive: true, force: true });
    cpSync("examples/shop", shop, { recursive: true });
    cpSync("examples/postgres-ha", join(shop, "postgres-ha"), { recursive: true });
    mkdirSync(join(shop, "public"));
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(shop, name), text);
  });

  async function plan(...files: readonly string[]): Promise<void> {
    const args = ["stack", "deploy", "--plan", "--no-build", "--resolve-image", "never"];
    const { stdout, stderr } = await run(SKEIN, [
      ...args,
      ...files.flatMap((file) => ["-c", file]),
    ]);
    expect(stdout).to.include("+ service ");
    expect(stderr).not.to.match(/ignored|not set|no effect|unknown/i);
  }

  async function check(page: string, { text, file }: Block): Promise<void> {
    const document = parseDocument(text);
    expect(document.errors).to.deep.equal([]);

    // test/production/daily-work.long.test.ts runs the workflow, and test/real-programs Prometheus.
    if (document.has("jobs") || document.has("scrape_configs")) return;
    if (document.has("question"))
      return void expect(parseExperiment(Buffer.from(text))).to.include({ ok: true });
    if (file?.startsWith("examples/")) return plan(resolve(file));

    if (file === undefined) {
      const compose = join(shop, "compose.yml");
      writeFileSync(compose, addKeys(readFileSync(compose, "utf8"), text));
      return plan(compose);
    }

    writeFileSync(join(shop, file), text);
    return page.includes(`-c compose.yml -c ${file}`) ? plan("compose.yml", file) : plan(file);
  }

  for (const path of PAGES) {
    it(path, async () => {
      const page = readFileSync(path, "utf8");
      for (const block of listBlocks(page).filter(({ language }) => language === "yaml")) {
        await check(page, block).catch((error: Error) => {
          throw new Error(`${path}:${block.line}: ${error.message}`);
        });
      }
    });
  }
});

// test/production/postgres-ha.long.test.ts shows the effects, in the long tier.
describe("the settings of examples/postgres-ha", () => {
  it("promote the synchronous standby at any lag, and no other standby", () => {
    const { dcs } = parse(readFileSync("examples/postgres-ha/patroni.yml", "utf8")).bootstrap;
    expect(dcs.maximum_lag_on_failover).to.be.at.least(1e15);
    // Without these, that limit would let a standby take over that lacks commits.
    expect(dcs).to.include({ synchronous_mode: true, synchronous_mode_strict: true });
  });
});
