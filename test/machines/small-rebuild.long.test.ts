/** A site is rebuilt on a server that has no room in TMPDIR, and room for its bundle only once. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { needRestic } from "../support/s3-server.ts";

describe("a rebuild on a small server", function () {
  this.timeout(300_000);
  const usualTemporary = tmpdir();
  let home = "";
  let original: Machine;
  let small: Machine;

  const sh = (script: string): string =>
    execFileSync("sh", ["-ec", script], { cwd: home, encoding: "utf8" });
  const hashArchives = ({ directory }: Machine): string =>
    sh(`cd ${directory}/manager/bundles; find . -type f -exec sha256sum {} +`);
  const rebuild = (from: string) =>
    small.skein(
      ...["swarm", "init", "--rehearsal", `--advertise-addr=${small.address}`],
      ...[`--from-backup=${home}/${from}`, `--passphrase-file=${home}/word`],
    );

  before(async function () {
    needRoot(this);
    needRestic(this);
    home = fs.mkdtempSync(join(tmpdir(), "skein-small-"));
    sh("mkdir app disk tmp; head -c 40M /dev/urandom >app/large");
    // The repository gets the passphrase that releases up to 0.16.0 read from this UTF-16 file.
    const word = Buffer.from("\ufeff\u043f\u0430\u0440\u043e\u043b\u044c", "utf16le");
    fs.writeFileSync(join(home, "word"), word);
    fs.writeFileSync(join(home, "misread"), word.toString("utf8"));
    sh("mount -t tmpfs -o size=72m tmpfs disk; mount -t tmpfs -o size=1m tmpfs tmp");
    [original, small] = [new Machine(1), new Machine(2, undefined, join(home, "disk"))];
    await Promise.all([original.start(), small.start()]);
    await original.init();
    for (const args of [
      ["bundle", "push", "app", `${home}/app`],
      ["backup", `--to=${home}/to`, `--passphrase-file=${home}/misread`],
    ]) {
      const { code, text } = await original.skein(...args);
      expect(code, text).to.equal(0);
    }
    await original.stop();
    process.env["TMPDIR"] = join(home, "tmp");
  });
  after(async () => {
    if (home === "") return;
    process.env["TMPDIR"] = usualTemporary;
    await Promise.all([original.remove(), small.remove()]);
    sh("umount -l disk tmp");
    removeScratch(home);
  });

  it("asks for room if the disk is too full, and does not blame the backup", async () => {
    sh("fallocate -l 40M disk/other");
    const { text } = await rebuild("to").finally(() => sh("rm disk/other"));
    expect(text)
      .to.match(/less than \d+ MiB free/)
      .and.not.match(/damage|earlier/);
  });

  it("advises an earlier backup if this one is damaged", async () => {
    sh("cp -a to broken; rm broken/cluster/index/*");
    expect((await rebuild("broken")).text).to.match(/is damaged.*\n.*--backup-time/);
  });

  it("succeeds, also after an attempt that was killed", async () => {
    // No process has this ID.
    const left = join(small.directory, "restic/skein-restic-9999999-left");
    sh(`mkdir -p ${left}; fallocate -l 40M ${left}/part`);
    const { code, text } = await rebuild("to");
    expect(code, text).to.equal(0);
    expect(hashArchives(small)).to.equal(hashArchives(original)).and.not.equal("");
    expect(sh(`find ${small.directory}/restic -type f`)).to.equal("");
  });
});
