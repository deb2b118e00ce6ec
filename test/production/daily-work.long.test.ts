/**
 * Runs the pages about GitHub Actions, a leaked password, PostgreSQL and a full disk, one after
 * another on the same server.
 *
 * SKEIN_NEW_POSTGRES names an installation of a later PostgreSQL, such as conda-forge's. Without
 * it, the machine's own version stands in for that too.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { expect } from "chai";
import { parse, stringify } from "yaml";
import * as materials from "./materials.ts";
import { openPage } from "./pages.ts";
import { DEADLINE_MS, DOMAIN, poll, SHOP_COMPOSE, useSite } from "./site.ts";

const NEW_POSTGRES = process.env["SKEIN_NEW_POSTGRES"];
const CERTIFICATE_SECONDS = 3600;
const MIGRATION = "CREATE TABLE IF NOT EXISTS orders AS SELECT 1 AS id";
const LIBRARIES = `${materials.LIBRARIES}:${materials.LIBRARIES}:ro`;

const PLAIN_YAML = { aliasDuplicateObjects: false };

interface Step {
  readonly run?: string;
  readonly env?: Readonly<Record<string, string>>;
}

describe("daily work on one server", function () {
  this.timeout(3 * DEADLINE_MS);
  const site = useSite(CERTIFICATE_SECONDS);
  const server = () => site.server(1);
  const laptop = (script = "") =>
    site.laptop(script.replaceAll("server.example", server().address));
  const read = (name: string) => readFileSync(join(site.app, name), "utf8");
  const write = (name: string, text: string) => writeFileSync(join(site.app, name), text);
  const postgres = openPage("guides/database.md");

  const expectResponse = (text: string) =>
    poll(text, async () => {
      const resolve = `--resolve ${DOMAIN}:443:127.0.0.1`;
      const body = await server().sh(`curl -sk ${resolve} https://${DOMAIN}/cgi-bin/orders`);
      expect(body.trim()).to.equal(text);
      return true;
    });

  /** Like the published images, these trust local connections, and 18 has its own directory. */
  async function importPostgres(): Promise<void> {
    const root = join(site.home, "postgres");
    materials.writePostgresFiles(root);
    rmSync(join(root, materials.LIBRARIES), { recursive: true });
    const load = (tag: string, env: string) => {
      const initdb = '"--wal-segsize=1 --auth-local=trust"';
      const own = `ENV PGHOST=/tmp PAGER=cat POSTGRES_INITDB_ARGS=${initdb} ${env}`;
      const changes = [...materials.POSTGRES_SETTINGS, own].map((line) => `--change '${line}'`);
      return server().sh(`tar -c -C ${root} . | docker import ${changes.join(" ")} - ${tag}`);
    };
    await load("postgres:17-trixie", "");
    const bin = NEW_POSTGRES === undefined ? materials.POSTGRES_BIN : `${NEW_POSTGRES}/bin`;
    const start = readFileSync(join(root, "start"), "utf8")
      .replace(materials.POSTGRES_BIN, bin)
      .replace("chown", 'busybox mkdir -p "$PGDATA"; chown');
    writeFileSync(join(root, "start"), start);
    await load("postgres:18-trixie", `PATH=${bin}:/bin PGDATA=/var/lib/postgresql/18/docker`);
  }

  it("sets up the server, and reports no problem", async () => {
    await site.createOneServer();
    await importPostgres();
    await site.startBucket();
    materials.writeApp(site.app, 1, MIGRATION);
    materials.writeOverride(site.app, { services: {} });
    write("compose.yml", stringify(parse(SHOP_COMPOSE, { merge: true }), PLAIN_YAML));
    const output = await laptop(`skein context add shop ssh://root@10.0.0.1 --use
      skein deploy
      skein backup --to s3:https://s3.example/shop --credentials-file s3.env`);
    expect(output).to.include("shop_data");
    await expectResponse("version 1, 1 orders");
    await poll("no problem", async () => {
      expect((await server().readStatus()).problems).to.deep.equal([]);
      return true;
    });
  });

  it("opens psql", async () => {
    const [open, file] = postgres("Open psql");
    write("report.sql", "INSERT INTO orders VALUES (2);");
    expect(await laptop(file)).to.include("INSERT 0 1");
    const terminal = `printf '%s\\n' 'SELECT 6 * 7;' '\\q' | script -qec '${open}' /dev/null`;
    expect(await laptop(terminal)).to.match(/shop=#[^]*\b42\b/);
    await expectResponse("version 1, 2 orders");
  });

  it("deploys with the steps of the workflow, and a key that gets no shell", async () => {
    const page = openPage("operations/github-actions.md");
    const { home } = site;
    await server().sh(`cp ${home}/key.pub /etc/ssh/ssh_host_ed25519_key.pub`);
    const [create = ""] = page("Create a key");
    await laptop(`cd ${home}\n${create.replace(".ssh/authorized_keys", `${home}/key.pub`)}`);
    await server().sh(`mkdir ${site.app}/.github; cd ${site.app}/.github
      curl -sfkO https://${server().address}:2377/ca/skein.tgz`);
    // ssh ignores HOME, so it is given the files that it would find there.
    const files = "-F /dev/null -i ~/.ssh/id_ed25519 -o UserKnownHostsFile=$HOME/.ssh/known_hosts";
    materials.writeFiles(home, {
      "runner/bin/ssh": `#!/bin/sh\nexec ${findHostTool("ssh")} ${files} -o BatchMode=yes "$@"`,
      "runner/path": `${home}/runner/bin\n`,
    });
    materials.writeApp(site.app, 3, MIGRATION);
    rmSync(join(site.app, ".env"));
    write(".dockerignore", "*.env\n.github\n");
    const runner = `SSH_KEY=$(cat ~/ci-key) KNOWN_HOSTS=$(cat ~/known-hosts) DB_PASSWORD=sesame
      export HOME=~/runner RUNNER_TEMP=~/runner GITHUB_PATH=~/runner/path GITHUB_SHA=c0ffee
      PATH=$(tr '\\n' : <$GITHUB_PATH)$PATH`;
    const steps: Step[] = parse(page("Add the workflow", "yaml").join("")).jobs.deploy.steps;
    for (const { run, env = {} } of steps.filter((step) => step.run !== undefined)) {
      const variables = Object.entries(env).map(
        ([name, value]) => `export ${name}="${value.replace(/{{ secrets\.(\w+) }}/, "$1")}"`,
      );
      await laptop([runner, ...variables, run].join("\n"));
    }
    await expectResponse("version 3, 2 orders");
    expect(await laptop("skein stack history shop")).to.include("c0ffee");
    const shell = `${runner}\nssh root@server.example 'echo shell' </dev/null`;
    expect(await laptop(shell)).not.to.include("shell");
  });

  it("replaces a leaked password, and removes the old one", async () => {
    const page = openPage("operations/leaked-secret.md");
    const logIn = (password: string) =>
      laptop(`skein exec -i shop_db sh -c \\
        'PGPASSWORD=${password} psql -h 127.0.0.1 -U postgres -Atc "SELECT 42"' </dev/null || :`);
    await laptop(`printf 'swordfish\\nswordfish\\n' | ${page("Revoke the value")[0]}`);
    write(".env", "DB_PASSWORD=swordfish\n");
    await laptop(page("Deploy the new value")[0]);
    await expectResponse("version 3, 2 orders");
    expect(await logIn("sesame")).to.include("authentication failed");
    expect(await logIn("swordfish")).to.equal("42\n");
    await laptop(page("Remove the old value")[0]);
    const names = (await laptop("skein secret ls")).match(/shop_db_password\S*/g);
    expect(names).to.deep.equal(["shop_db_password-2"]);
    expect(await laptop("! skein secret rm shop_db_password-2")).to.include("in use");
    expect(await laptop("! skein stack rollback shop")).to.include("no longer exists");
    expect(await laptop("! skein service rollback shop_web")).to.include("secret not found");
  });

  it("moves the data to a new major version of PostgreSQL", async () => {
    const heading = "Upgrade to a new major version";
    const [copy, switchOver, cleanUp] = postgres(heading);
    const added = parse(postgres(heading, "yaml").join(""));
    const compose = parse(read("compose.yml"));
    Object.assign(compose.services, added.services);
    Object.assign(compose.volumes, added.volumes);
    compose.services.db18.volumes.push(LIBRARIES);
    if (NEW_POSTGRES) compose.services.db18.volumes.push(`${NEW_POSTGRES}:${NEW_POSTGRES}:ro`);
    write("compose.yml", stringify(compose));
    await laptop(copy);

    const url = "skein.secret-env.DATABASE_URL";
    for (const { labels } of [compose.services.web, compose.services.migrate]) {
      labels[url] = labels[url].replace("@db/", "@db18/");
    }
    compose.services.migrate.depends_on = { db18: compose.services.migrate.depends_on.db };
    write("compose.yml", stringify(compose));
    expect(await laptop(switchOver)).to.include("shop_data18");
    await expectResponse("version 3, 2 orders");

    compose.services.db = undefined;
    compose.volumes.data = undefined;
    write("compose.yml", stringify(compose));
    const override = JSON.parse(read("compose.override.yml"));
    override.services.db = undefined;
    write("compose.override.yml", JSON.stringify(override));
    await laptop(cleanUp);
    await expectResponse("version 3, 2 orders");
  });

  it("frees the build cache and the removed stack's volume, and keeps the rest", async () => {
    const command = "busybox cp /bin/busybox /data";
    const db = { image: "postgres:18-trixie", command, volumes: ["data:/data"] };
    write("staging.yml", stringify({ services: { db }, volumes: { data: {} } }));
    await laptop("skein deploy -c staging.yml staging; skein stack rm staging");

    const [caches, volumes = ""] = openPage("operations/full-disk.md")("Free space");
    const measure = async () => JSON.parse(await laptop("skein system df --json"))[0];
    const before = await measure();
    expect(before.images).to.be.above(10_000_000);
    await laptop(caches);
    const shown = await laptop(`echo y | script -qec '${volumes}' /dev/null`);
    expect(shown, shown).to.match(/deletes staging_data on server-1[^]*Deleted: staging_data\r?$/m);
    const after = await measure();
    expect(after.build).to.be.below(before.build);
    expect(after.volumes).to.be.below(before.volumes);
    await expectResponse("version 3, 2 orders");
  });
});
