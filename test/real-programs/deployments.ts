/**
 * Deploys good and bad versions of a Django site with PostgreSQL to one installed server, in the
 * shapes that public Compose files have (`projects/shapes`). Every setting of the trial is the
 * default. Each row has its own stack, and the rows of a shape run side by side.
 *
 * The app says which version serves. Its outage is the sum of all periods of more than a second
 * without a good response. `SKEIN_TEST_VERBOSE=1` prints what each deployment printed.
 */
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { writeFiles } from "../production/materials.ts";
import { pause, until } from "../support/wait.ts";
import { useLab } from "./lab.ts";
import { recordVisits, send, type Visit } from "./visitors.ts";

const DEADLINE_MS = 60_000;
/** The site has visitors for this long before a deployment, and after it. */
const TRAFFIC_MS = 10_000;
const OUTAGE_MS_MIN = 1000;
const FIRST_PORT = 8100;

const METRICS = 'import socket; metrics = socket.create_server(("0.0.0.0", 9090))';

/** A file below `code`, a text in it, and the replacement. */
type Edits = readonly (readonly [string, string, string])[];

interface Deployment {
  /** These are made before the first version is deployed. */
  readonly firstEdits?: Edits;
  readonly edits: Edits;
  /** It runs in the shapes that migrate. */
  readonly migration?: string;
  readonly exitCode: 0 | 1;
  /** The version that serves afterwards, with no command. */
  readonly serves: 1 | 2 | "none";
}

const DEPLOYMENTS = {
  good: { edits: [], migration: "ALTER TABLE item ADD price int", exitCode: 0, serves: 2 },
  "crash at import": {
    edits: [["shop/wsgi.py", "import os", "import os, missing_module"]],
    exitCode: 1,
    serves: 1,
  },
  "500 for everything": {
    edits: [["shop/urls.py", "SELECT name", "SELECT nmae"]],
    exitCode: 1,
    serves: 1,
  },
  "slow start": {
    edits: [["gunicorn.conf.py", "bind", "import time; time.sleep(30); bind"]],
    exitCode: 0,
    serves: 2,
  },
  "metrics port, then slow start": {
    firstEdits: [["gunicorn.conf.py", "bind", `${METRICS}\nbind`]],
    edits: [["gunicorn.conf.py", "\nbind", "\nimport time; time.sleep(45); bind"]],
    exitCode: 0,
    serves: 2,
  },
  "404 for everything": {
    edits: [["shop/urls.py", 'path("", index)', 'path("shop", index)']],
    exitCode: 1,
    serves: 1,
  },
  "wrong port": { edits: [["gunicorn.conf.py", "8000", "8001"]], exitCode: 1, serves: 1 },
  "write, then crash": {
    edits: [["shop/wsgi.py", "import os", 'open("/uploads/photo", "w"); import missing_module']],
    exitCode: 1,
    serves: "none",
  },
  "migration, then worker crash": {
    edits: [
      ["shop/urls.py", "SELECT name", "SELECT title"],
      ["worker.py", "time.sleep(1)", 'time.sleep(1); assert "name" in columns'],
    ],
    migration: "ALTER TABLE item RENAME name TO title",
    exitCode: 1,
    serves: 2,
  },
} satisfies Record<string, Deployment>;

type DeploymentName = keyof typeof DEPLOYMENTS;

const COMMON = ["good", "crash at import", "500 for everything"] as const;
const SHAPES: Readonly<Record<string, readonly DeploymentName[]>> = {
  plain: [...COMMON, "metrics port, then slow start"],
  "own-proxy": [
    ...COMMON,
    "slow start",
    "metrics port, then slow start",
    "404 for everything",
    "wrong port",
  ],
  "uploads-volume": [...COMMON, "write, then crash"],
  "migration-at-start": COMMON,
  "side-worker": [...COMMON, "migration, then worker crash"],
  ours: COMMON,
};

interface Outcome {
  readonly code: unknown;
  readonly output: string;
  readonly commandMs: number;
  readonly visits: readonly Visit[];
}

/** One stack, and its checkout. */
interface Site {
  readonly name: string;
  readonly url: string;
}

describe("deployments of Django with PostgreSQL, on one server", function () {
  this.timeout(10 * DEADLINE_MS);
  const lab = useLab(1, ["django", "nginx", "postgres"]);
  const table: object[] = [];
  let sites = 0;
  after(() => console.table(table));

  const deploy = ({ name }: Site) => lab.run(name, "stack", "deploy", name);

  async function visit({ url }: Site): Promise<string> {
    const response = await send(url);
    if (!response.startsWith("200 version ")) throw new Error(response);
    return response.slice("200 version ".length);
  }

  const waitForSite = (site: Site) =>
    until(DEADLINE_MS, `${site.name} responds`, () => pause(200).then(() => visit(site)));

  function checkOut(shape: string, { firstEdits = [] }: Deployment): Site {
    const port = FIRST_PORT + sites++;
    const name = `shop${port}`;
    lab.checkOut("shapes", name);
    const env = `PORT=${port}\nCOMPOSE_FILE=compose.yml:${shape}.yml\n`;
    writeFiles(join(lab.laptop, name), { ".env": env });
    for (const [file, from, to] of firstEdits) lab.edit(join(name, "code", file), from, to);
    return { name, url: `http://${lab.manager.address}:${port}/` };
  }

  async function deployFirstVersion(site: Site, shape: string): Promise<void> {
    const { code, output } = await deploy(site);
    expect(code, output).to.equal(0);
    expect(await waitForSite(site)).to.equal("1");
    if (shape !== "uploads-volume") return;
    expect(await send(`${site.url}upload`, { body: Buffer.from("cat") })).to.equal("200 stored");
  }

  function writeSecondVersion({ name }: Site, { edits, migration }: Deployment): void {
    lab.edit(join(name, "code/shop/urls.py"), "version 1", "version 2");
    for (const [file, from, to] of edits) lab.edit(join(name, "code", file), from, to);
    if (migration === undefined) return;

    const text = `from django.db import migrations
class Migration(migrations.Migration):
    operations = [migrations.RunSQL("${migration}")]`;
    writeFiles(join(lab.laptop, name), { "code/shop/migrations/0001_item.py": text });
  }

  async function deploySecondVersion(site: Site, deployment: Deployment): Promise<Outcome> {
    writeSecondVersion(site, deployment);
    const visitors = [() => visit(site), () => visit(site)];
    await recordVisits(visitors, () => pause(TRAFFIC_MS));

    let command = { code: undefined as unknown, output: "", commandMs: 0 };
    const visits = await recordVisits(visitors, async () => {
      const since = performance.now();
      command = { ...(await deploy(site)), commandMs: performance.now() - since };
      // A site that stays down fails its row.
      if (deployment.serves !== "none") await waitForSite(site).catch(() => undefined);
      await pause(TRAFFIC_MS);
    });
    return { ...command, visits };
  }

  for (const [shape, names] of Object.entries(SHAPES)) {
    describe(shape, () => {
      const rows = new Map<DeploymentName, { site: Site; outcome?: Outcome }>();

      before("the deployments", async () => {
        for (const name of names) rows.set(name, { site: checkOut(shape, DEPLOYMENTS[name]) });
        await Promise.all([...rows.values()].map(({ site }) => deployFirstVersion(site, shape)));
        await Promise.all(
          [...rows].map(async ([name, row]) => {
            row.outcome = await deploySecondVersion(row.site, DEPLOYMENTS[name]);
          }),
        );
      });
      after(async () => {
        for (const { site } of rows.values()) await lab.run(site.name, "stack", "rm", site.name);
      });

      for (const name of names) {
        const { exitCode, serves } = DEPLOYMENTS[name];
        it(`${name}: exits with ${exitCode}, and the serving version is ${serves}`, async () => {
          const { site, outcome } = must(rows.get(name), name);
          const { code, output, commandMs, visits } = must(outcome, name);
          const served = listLastVersions(visits).join();
          const seconds = Math.round(commandMs / 1000);
          table.push({ shape, deployment: name, code, seconds, served, ...measureOutage(visits) });

          const { output: tasks } = await lab.run(site.name, "stack", "ps", site.name);
          if (process.env["SKEIN_TEST_VERBOSE"] === "1") console.log(output + tasks);
          expect([code, served], output + tasks).to.deep.equal([exitCode, String(serves)]);
          if (serves !== "none") return;

          expect(output).to.include("failure_action: rollback");
          const rollback = await lab.run(site.name, "stack", "rollback", site.name);
          expect([rollback.code, await waitForSite(site)], rollback.output).to.deep.equal([0, "1"]);
        });
      }
    });
  }
});

/** The versions that responded in the second half of the last period of traffic. */
function listLastVersions(visits: readonly Visit[]): readonly string[] {
  const since = (visits.at(-1)?.endedAt ?? 0) - TRAFFIC_MS / 2;
  const last = visits.filter(({ endedAt }) => endedAt > since);
  return [...new Set(last.map(({ hasFailed, result }) => (hasFailed ? "none" : result)))];
}

function measureOutage(visits: readonly Visit[]): { outage: string; failed: string } {
  const good = visits.filter(({ hasFailed }) => !hasFailed).map(({ endedAt }) => endedAt);
  const times = [visits[0]?.startedAt ?? 0, ...good, visits.at(-1)?.endedAt ?? 0];
  const outageMs = times
    .map((time, at) => time - (times[at - 1] ?? time))
    .filter((gapMs) => gapMs > OUTAGE_MS_MIN)
    .reduce((sum, gapMs) => sum + gapMs, 0);
  return {
    outage: `${(outageMs / 1000).toFixed(1)} s`,
    failed: `${visits.length - good.length} of ${visits.length}`,
  };
}
