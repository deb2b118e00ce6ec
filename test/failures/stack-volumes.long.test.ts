/** A stack's volumes and their automatic standbys leave the disks with the stack. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { needRestic } from "../support/s3-server.ts";
import { eventually, until } from "../support/wait.ts";
import { useCluster } from "./support/suite.ts";

describe("stack rm --volumes", function stackVolumes() {
  this.timeout(180_000);
  this.bail(true);
  const cluster = useCluster(1, 2);
  const getPath = (name: string) => join(cluster().stateDir, name);
  const countFiles = (name: string) =>
    String(spawnSync("find", [cluster().stateDir, "-name", name]).stdout).split("\n").length - 1;

  async function skein(line: string, expected = 0): Promise<string> {
    const { code, out, err } = await cluster().attempt(...line.split(" "));
    expect(code, `${line}: ${err}`).to.equal(expected);
    return `${out}${err}`;
  }

  /** Writes the file `STACK.rows` into each volume. The task takes two seconds to stop. */
  async function deploy(stack: string, volumes: object, settings = {}): Promise<void> {
    const keys = Object.keys(volumes);
    const files = keys.map((key) => `/${key}/${stack}.rows`).join(" ");
    const db = {
      image: "host",
      command: ["sh", "-c", `trap '' TERM; touch ${files}; exec sleep 999`],
      stop_grace_period: "2s",
      volumes: keys.map((key) => `${key}:/${key}`),
      deploy: { labels: { "skein.snapshot.max-pause": "60s" }, ...settings },
    };
    writeFileSync(getPath("stack.yml"), JSON.stringify({ services: { db }, volumes }));
    await skein(`stack deploy -c ${getPath("stack.yml")} ${stack}`);
  }

  before("needs root and restic", function check() {
    needRoot(this);
    needRestic(this);
  });

  it("asks first, and keeps external volumes and those of other services", async () => {
    await deploy("a", { data: {}, shared: {}, adopted: {} });
    await deploy("a", { data: {}, shared: {}, adopted: { external: true, name: "a_adopted" } });
    await skein("service create --detach --name other --replicas 0 -v a_shared:/data host sleep 9");
    expect(await skein("stack rm --volumes a", 1)).to.match(/deletes a_data on .*--yes/s);
    await skein("stack services a");

    const text = await skein("stack rm --volumes --yes a");
    expect(text).to.match(/a_adopted .* external.*a_shared .* service other names it/s);
    await eventually(20_000, "a_data is deleted", () => expect(countFiles("a.rows")).to.equal(2));
    await skein("volume rm --force a_shared a_adopted");
    expect(await skein("stack rm --volumes --yes a", 1)).to.contain("not found");
  });

  it("keeps a volume that was restored from one of the stack's", async () => {
    await deploy("e", { data: {}, logs: { name: "journal" } });
    await skein(`volume backup --live e_data ${getPath("e.tgz")}`);
    await skein(`volume restore --node worker-1 e_copy ${getPath("e.tgz")}`);
    await skein("stack rm e");

    expect(await skein("stack rm -v -y e")).to.match(/Keeping e_copy .* restored from e_data/);
    await eventually(20_000, "one copy is left", () => expect(countFiles("e.rows")).to.equal(1));
    await skein("volume rm --force e_copy");
  });

  it("deletes a removed stack's moved volumes and their standby", async () => {
    await deploy("b", { data: {}, logs: {} });
    const [{ node }] = JSON.parse(await skein("volume ls --json"));
    const moved = await skein(
      `volume move b_data ${node === "worker-1" ? "worker-2" : "worker-1"}`,
    );
    await skein(`${/volume discard .*/.exec(moved)?.[0]} --yes`);
    writeFileSync(getPath("pass"), "a passphrase for a test");
    // No scheduled snapshot may come between a test's backup and its removal.
    const schedule = `0 0 1 ${((new Date().getMonth() + 6) % 12) + 1} *`;
    const backup = `backup --to ${getPath("offsite")} --passphrase-file ${getPath("pass")}`;
    await cluster().skein(...backup.split(" "), "--schedule", schedule);
    await skein("volume snapshot b_data");

    await skein("stack rm b");
    expect(await skein("stack rm -v -y b")).to.match(/standby of .*b_logs .* is deleted too/);
    await eventually(20_000, "no copy is left", () => expect(countFiles("b.rows")).to.equal(0));
    expect(await skein("status")).not.to.match(/b_data|b_logs/);
  });

  it("keeps a standby whose snapshot is not off site, and prints how to delete it", async () => {
    await deploy("c", { data: {} });
    await skein("volume snapshot c_data");
    await skein("volume snapshot --standby-only c_data");
    const text = await skein("stack rm -v -y c");
    expect(text).to.contain("stays: it may be the only copy");
    await skein(`${/volume discard .*/.exec(text)?.[0]} --yes`);
    await eventually(20_000, "no copy is left", () => expect(countFiles("c.rows")).to.equal(0));
  });

  it("keeps retired copies, and prints the commands that delete them", async () => {
    await deploy("f", { data: {} }, { placement: { constraints: ["node.role==worker"] } });
    await skein("volume move f_data");
    await skein("backup --now");
    await skein("volume restore --at now --yes f_data");
    const listDiscards = (text: string) =>
      [...text.matchAll(/retired copy .*\nTo delete it: skein (.*)/g)].map(([, line]) => line);
    const text = await skein("stack rm -v -y f");
    expect(listDiscards(text)).to.have.length(2);
    expect(listDiscards(await skein("stack rm -v -y f"))).to.have.members(listDiscards(text));

    // A standby may stay too, with the same command.
    for (const [line] of text.matchAll(/volume discard .*/g)) await skein(`${line} --yes`);
    await eventually(20_000, "no copy is left", () => expect(countFiles("f.rows")).to.equal(0));
  });

  it("names a forgotten copy, as volume rm names one that a move has left", async () => {
    await deploy("g", { data: {}, logs: {} });
    await skein("scale g_db=0");
    await skein("volume move g_data");
    await skein("volume forget --yes g_logs");
    await skein("rm g_db");
    const copies: { volume: string; node: string; copyState: string }[] = JSON.parse(
      await skein("volume ls --json"),
    );
    const live = copies.find((copy) => copy.volume === "g_data" && copy.copyState === "present");
    expect(await skein(`volume rm --node ${live?.node} g_data`)).to.match(
      /retired copy of volumes g_data, g_logs stays .*\n.*volume discard g_data --copy/,
    );

    const forgotten = /volume rm --node .*/.exec(await skein("stack rm -v -y g"))?.[0];
    expect(forgotten).to.equal(`volume rm --node ${live?.node} g_logs`);
    await skein(`${forgotten}`);
  });

  it("names the volume of a node that is down", async () => {
    await deploy("d", { data: {} }, { placement: { constraints: ["node.hostname==worker-1"] } });
    await skein("kill worker-1");
    await until(60_000, "the node is down", async () => /down/i.test(await skein("node ls")));
    expect(await skein("stack rm -v -y d", 1)).to.contain("d_data from node worker-1: it is down");
  });
});
