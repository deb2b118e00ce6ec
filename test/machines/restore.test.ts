/** A backup of two machines is restored onto machines. */

import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { expect } from "chai";
import { Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;

describe("a backup of machines", function () {
  this.timeout(180_000);
  const first = new Machine(1);
  const second = new Machine(2);
  const file = join(first.directory, "cluster.bak");
  const phrase = join(first.directory, "phrase");
  let token = "";

  before(async () => {
    await Promise.all([first.start(), second.start()]);
    await first.init();
    token = await until(DEADLINE_MS, "tokens", async () => (await first.tokens()).Worker);
    await second.join(first, token);
    const program = join(first.directory, "program");
    mkdirSync(program);
    writeFileSync(join(program, "run.sh"), 'cat "$SKEIN_SECRETS_DIR/word"; exec sleep 600\n');
    writeFileSync(phrase, "a long passphrase\n");
    await skein("swarm update --publish-addr advertised");
    await skein(`secret create word ${phrase}`);
    await skein("node update --label-add zone=b host-2");
    const needs = `--secret word --constraint node.labels.zone==b --bundle ${program}`;
    await skein(`run --detach --name app ${needs} sh run.sh`);
    await skein(`backup ${file} --passphrase-file ${phrase}`);
    await second.request("POST /swarm/leave");
    await first.request("POST /swarm/leave", { query: { force: "1" } });
  });
  after(async () => {
    await second.remove();
    await first.remove();
  });

  it("is rejected with a wrong key, or if the file is missing", async () => {
    for (const path of [file, `${file}.missing`]) {
      const body = { AdvertiseAddr: first.address, Backup: { path, header: "", key: "" } };
      const response = await first.request("POST /swarm/init", { body });
      expect(response.status).to.equal(400);
      expect(response.message).to.include(`Cannot restore the backup: ${path}`);
    }
  });

  it("runs its bundle with its secret again, after the commands that status prints", async () => {
    const from = `--from-backup ${file} --passphrase-file ${phrase}`;
    await skein(`swarm init --advertise-addr ${first.address} ${from}`);
    expect((await second.join(first, token)).status).to.equal(200);
    const { remedy } = await until(DEADLINE_MS, "the advice", async () => {
      const { problems } = (await first.request("GET /skein/v1/status"))
        .body as ManagerStatusResponse;
      return problems.find(({ problem }) => problem.includes("joined under its name"));
    });
    for (const command of remedy.split(/(?::| &&) skein /).slice(1)) {
      await skein(command.replaceAll("'", ""));
    }
    await eventually(DEADLINE_MS, "the task prints the restored secret", async () => {
      const { bytes } = await first.request("GET /services/app/logs", { query: { stdout: "1" } });
      expect(String(bytes)).to.include("a long passphrase");
    });
    expect((await first.request("GET /nodes")).body).to.have.length(2);
    const { body } = await first.request("GET /swarm");
    expect(body).to.have.deep.nested.property("Spec.PublishAddresses", ["advertised"]);
  });

  it("follows a damaged log of the only manager, by a remedy that keeps its volumes", async () => {
    const { directory } = first;
    await second.stop();
    await first.request("POST /volumes/create", { body: { Name: "data" } });
    const rows = join(directory, "volumes/data/_data/rows");
    writeFileSync(rows, "kept");
    await first.stop();
    const log = join(directory, "manager/raft");
    for (const name of readdirSync(log))
      writeFileSync(join(log, name), "x".repeat(64), { flag: "r+" });
    const worker = join(first.root, "packages/worker/dist/skein-worker.mjs");
    const { stderr } = spawnSync(process.execPath, [worker, "--state-dir", directory], {
      encoding: "utf8",
      timeout: DEADLINE_MS,
    });
    const remedy = /Move (.+) out of .+ run: skein (.+) FILE/.exec(stderr) ?? expect.fail(stderr);
    const [, names = "", command] = remedy;
    for (const name of names.split(/, | and /))
      renameSync(join(directory, name), join(directory, `${name}.old`));
    await first.start();
    await skein(`${command} ${file} --passphrase-file ${phrase} --advertise-addr ${first.address}`);
    await skein("service inspect app");
    expect((await first.request("GET /volumes/data")).status).to.equal(200);
    expect(readFileSync(rows, "utf8")).to.equal("kept");
  });

  async function skein(line: string): Promise<void> {
    const { code, text } = await first.skein(...line.split(" "));
    expect(code, text).to.equal(0);
  }
});
