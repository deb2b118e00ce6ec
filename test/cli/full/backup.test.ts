/** Backs up a running cluster of real processes, and restores the file as a new cluster. */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fieldAt, listAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { readBackup } from "@skein/common/system/backup/backup-file";
import { expect } from "chai";
import { findFreePort } from "../../support/free-port.ts";
import { until } from "../../support/wait.ts";
import { type CommandResult, lines, Shell } from "../support/shell.ts";

/** Responds with its secret and config. It runs from a bundle, which the backup must include. */
const PROGRAM = `
const { readFileSync } = require("fs");
const { SKEIN_SECRETS_DIR: secrets, SKEIN_CONFIGS_DIR: configs } = process.env;
const answer = readFileSync(secrets + "/word", "utf8") + readFileSync(configs + "/mark", "utf8");
require("http").createServer((_, response) => response.end(answer)).listen(3000);
`;

describe("a backup of a running cluster", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const old = shell.stateDir("old");
  const again = shell.stateDir("again");
  const file = join(shell.home, "cluster.bak");
  const env = { SKEIN_BACKUP_PASSPHRASE: "correct horse" };
  let port = 0;
  after(() => shell.close());

  function attempt(stateDir: string, ...args: readonly string[]): Promise<CommandResult> {
    return shell.skein(["--state-dir", stateDir, ...args], { env });
  }

  async function done(stateDir: string, ...args: readonly string[]): Promise<string> {
    const result = await attempt(stateDir, ...args);
    expect(result.code, `skein ${args.join(" ")}: ${result.err}`).to.equal(0);
    return result.out;
  }

  async function inspected(stateDir: string, kind: string, name: string): Promise<unknown> {
    const all: unknown = JSON.parse(await done(stateDir, kind, "inspect", name));
    return listAt({ all }, "all")[0];
  }

  before(async () => {
    port = await findFreePort();
    await done(old, "up", "--detach", "--managers", "2", "--workers", "1");
    mkdirSync(join(shell.home, "app"));
    const texts = { word: "sesame", mark: "!", "app/server.js": PROGRAM };
    for (const [name, text] of Object.entries(texts)) writeFileSync(join(shell.home, name), text);
    await done(old, "node", "update", "--label-add", "zone=a", "worker-1");
    await done(old, "secret", "create", "word", join(shell.home, "word"));
    await done(old, "config", "create", "mark", join(shell.home, "mark"));
    await done(old, "bundle", "push", "app", join(shell.home, "app"));
    const flags = ["--name", "web", "--constraint", "node.labels.zone==a", "-p", `${port}:3000`];
    const files = ["--secret", "word", "--config", "mark"];
    await done(old, "service", "create", ...flags, ...files, "bundle:app", "node", "server.js");
    await answers();
  });

  it("is one encrypted, private file that is overwritten only with --force", async () => {
    const result = await done(old, "backup", file);
    expect(result).to.match(/^Backed up cluster default \(1 service, 3 nodes, index \d+\) to /);
    expect(statSync(file).mode & 0o777).to.equal(0o600);
    const text = readFileSync(file, "latin1");
    expect(text.includes("sesame") || text.includes("SKEIN_SECRETS_DIR")).to.equal(false);
    const second = await attempt(old, "backup", file);
    expect(second.code).to.equal(1);
    expect(second.err).to.match(/already exists\nChoose another file, or add --force/);
  });

  it("is refused in one line: wrong passphrase, truncated file, not a backup", async () => {
    const broken = join(shell.home, "broken.bak");
    const bytes = readFileSync(file);
    const refused = async (path: string, passphrase = "correct horse"): Promise<string> => {
      const result = await shell.skein(["restore", path, "--state-dir", again], {
        env: { SKEIN_BACKUP_PASSPHRASE: passphrase },
      });
      expect(result.code).to.equal(1);
      expect(lines(result.err)).to.have.length(1);
      return result.err;
    };
    expect(await refused(file, "wrong")).to.match(/^Cannot restore: .*wrong passphrase/);
    writeFileSync(broken, bytes);
    truncateSync(broken, bytes.length - 1);
    expect(await refused(broken)).to.match(/truncated/);
    expect(await refused(join(shell.home, "word"))).to.match(/not a Skein backup file/);
  });

  it("is written by every manager on a schedule, which shows a failure in the status", async () => {
    const dir = join(shell.home, "scheduled");
    const invalid = await attempt(old, "backup", "--schedule", "nightly");
    expect(invalid.err).to.match(/^Cannot schedule backups: .*five fields/);
    const marked = join(shell.home, "marked.txt");
    writeFileSync(marked, `\ufeff${env.SKEIN_BACKUP_PASSPHRASE}\r\n`, "utf16le");
    const schedule = ["--schedule", "0 0 29 2 *", "--passphrase-file", marked];
    const failed = await attempt(old, "backup", ...schedule, "--dir", `${file}/x`);
    expect(failed.code).to.equal(1);
    await until(30_000, "the status shows the failure", async () =>
      (await done(old, "status")).includes("its scheduled backup failed: ENOTDIR"),
    );
    mkdirSync(dir);
    const id = textAt(await inspected(old, "node", "manager-1"), "ID");
    const [oldest, older] = [2001, 2002].map((year) => `skein-${year}0101T030000Z-${id}.bak`);
    for (const name of [oldest, older, "mine.bak"]) writeFileSync(`${dir}/${name}`, "");
    const state = JSON.parse(await done(old, "backup", "--dir", dir, "--keep", "2", "--json"));
    const saved = listAt(state, "managers").map((manager) => textAt(manager, "saved", "file"));
    expect(new Set(saved).size).to.equal(2);
    const present = readdirSync(dir).map((name) => join(dir, name));
    expect(present).to.include.members([...saved, `${dir}/${older}`, `${dir}/mine.bak`]);
    expect(present).to.not.include(`${dir}/${oldest}`);
    await until(
      30_000,
      "the problem is gone",
      async () => !(await done(old, "status")).includes("scheduled backup"),
    );
    for (const path of saved) {
      const backup = await readBackup(path, async () => env.SKEIN_BACKUP_PASSPHRASE);
      expect(backup).to.have.nested.property("value.head.services", 1);
      expect(backup).to.have.nested.property("value.head.archives.length", 1);
    }
    expect(await done(old, "backup", "--schedule", "off")).to.match(/^No backups are scheduled/);
  });

  it("becomes another cluster, with its services, bundles, secrets and tokens", async () => {
    const before = await inspected(old, "service", "web");
    const token = await done(old, "swarm", "join-token", "-q", "worker");
    await done(old, "down");
    const result = await done(again, "restore", file);
    expect(result).to.match(
      /^Restored cluster default .*\nTo start it, run: skein up --state-dir /,
    );
    await done(again, "up", "--detach");
    const after = await inspected(again, "service", "web");
    expect(textAt(after, "ID")).to.equal(textAt(before, "ID"));
    expect(fieldAt(after, "Spec")).to.deep.equal(fieldAt(before, "Spec"));
    expect(await done(again, "swarm", "join-token", "-q", "worker")).to.equal(token);
    await answers();
    await done(again, "service", "scale", "web=2");
    const scaled = await inspected(again, "service", "web");
    expect(numberAt(scaled, "Version", "Index")).to.be.above(1_000_000);
    const ids = [old, again].map((dir) =>
      textAt(JSON.parse(readFileSync(join(dir, "cluster.json"), "utf8")), "clusterId"),
    );
    expect(ids[0]).to.not.equal(ids[1]);
  });

  it("restarts from its own log after the restore", async () => {
    await done(again, "down");
    await done(again, "up", "--detach");
    await answers();
  });

  it("does not overwrite a cluster", async () => {
    const result = await attempt(again, "restore", file);
    expect(result.code).to.equal(1);
    expect(result.err).to.match(/there is a cluster in .*\nUse another --state-dir or --cluster/);
  });

  /** Polls, because the port returns an error until the task has started. */
  async function answers(): Promise<void> {
    await until(60_000, "its service answers", async () => {
      const response = await fetch(`http://127.0.0.1:${port}/`, {
        signal: AbortSignal.timeout(10_000),
      });
      const text = await response.text();
      if (!response.ok) throw new Error(text);
      expect(text).to.equal("sesame!");
      return true;
    });
  }
});
