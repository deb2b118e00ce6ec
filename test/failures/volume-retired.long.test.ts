/**
 * Each command that retires a copy prints commands that read it and bring it back. One that takes
 * data back also prints commands that run the later migrations again, or roll them back.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { REPOSITORY } from "../support/local-cluster.ts";
import { needRestic } from "../support/s3-server.ts";
import { until } from "../support/wait.ts";
import { useCluster } from "./support/suite.ts";

/** `db` does not stop while the gate exists. `migrate` appends its version to the volume. */
function buildShop(version: string, gate: string): object {
  const wait = `trap 'while [ -e ${gate} ]; do sleep 0.1; done; exit' TERM; sleep 999 & wait`;
  const own = { image: "host", volumes: ["data:/data"] };
  const labels = { "skein.snapshot.schedule": "0 0 29 2 *", "skein.snapshot.max-pause": "60s" };
  const placement = { constraints: ["node.role==worker"] };
  const services = {
    db: {
      ...own,
      command: ["sh", "-c", wait],
      stop_grace_period: "1m",
      deploy: { labels, placement },
    },
    migrate: {
      ...own,
      command: ["sh", "-c", `echo ${version} >>/data/schema`],
      depends_on: ["db"],
    },
    app: {
      image: "host",
      command: ["sleep", "999"],
      environment: { VERSION: version },
      depends_on: { migrate: { condition: "service_completed_successfully" } },
      deploy: { update_config: { monitor: "0s" } },
    },
  };
  return { services, volumes: { data: {} } };
}

describe("a retired copy", function retired() {
  this.timeout(180_000);
  this.bail(true);
  const cluster = useCluster(1, 2);
  const getPath = (...names: string[]) => join(cluster().stateDir, ...names);
  const findRow = async () => JSON.parse(await cluster().skein("volume", "ls", "--json"))[0];
  const findWord = async () => getPath((await findRow()).node, "volumes/data/_data/word");
  const write = async (word: string) => writeFileSync(await findWord(), word);

  async function volume(line: string): Promise<string> {
    const words = line.replace("FILE", getPath("file")).split(" ");
    const { code, out, err } = await cluster().attempt("volume", ...words);
    if (code !== 0) throw new Error(`${line}: ${err}`);
    return `${out}${err}`;
  }

  function runPrinted(text: string, purpose: string, flag = ""): Promise<string> {
    const line = new RegExp(`To ${purpose}.*: skein volume (.*)`).exec(text)?.[1];
    return volume(`${line ?? expect.fail(text)}${flag}`);
  }

  async function expectBack(text: string, word: string, noun = "it"): Promise<string> {
    await runPrinted(text, `read ${noun}`, " --force");
    expect(String(execFileSync("tar", ["-xOf", getPath("file"), "_data/word"]))).to.equal(word);
    expect(String(execFileSync("tar", ["-tf", getPath("file")]))).not.to.contain("sequence");
    const next = await runPrinted(text, `bring ${noun} back`, " --yes");
    expect(readFileSync(await findWord(), "utf8")).to.equal(word);
    return next;
  }

  before("a service with an automatic standby (needs root and restic)", async function start() {
    needRoot(this);
    needRestic(this);
    const flags = "--constraint node.role==worker --label skein.snapshot.max-pause=60s";
    const run = `run --name db -v data:/data ${flags} -- sleep 999`;
    await cluster().skein(...run.split(" "));
    await write("saved");
    writeFileSync(getPath("pass"), "a passphrase for a test");
    await cluster().skein(
      "backup",
      "--to",
      getPath("offsite"),
      "--passphrase-file",
      getPath("pass"),
    );
    expect(await volume("snapshot data")).to.match(
      /^Took a snapshot .* at (\S+): .*\nSaved .* \1 /,
    );
  });

  it("comes back after a detached restore, and after a promotion", async () => {
    await write("newer");
    const text = await volume("restore --at now --yes --detach data");
    await until(60_000, "the restore ends", async () => !(await findRow()).set.operation);
    await write("restored");
    const next = await expectBack(text, "newer");
    expect(next).to.contain("Promoted the retired copy").and.not.contain("1970");
    await expectBack(next, "restored");
  });

  it("comes back after a move, unless its files are gone", async () => {
    await write("before");
    const text = await volume("move data");
    await write("after");
    const { node } = await findRow();
    const next = await expectBack(text, "before");
    rmSync(getPath(node, "volumes/data"), { recursive: true });
    expect(await runPrinted(next, "bring it back", " --yes").catch(String)).to.contain("are gone");
  });

  it("comes back after the restore of a file, as does the standby", async () => {
    await write("standby");
    await volume("snapshot --standby-only data");
    await cluster().skein("scale", "db=0");
    await write("last");
    const other = (await findRow()).node === "worker-1" ? "worker-2" : "worker-1";
    const text = await until(60_000, "a restore", () =>
      volume(`restore --replace --node ${other} data FILE`),
    );
    await expectBack(text, "last", "them");
    await expectBack(text, "standby");
  });

  it("comes back after it was forgotten", async () => {
    await write("forgotten");
    await expectBack(await volume("forget data"), "forgotten", "them");
    await cluster().skein("scale", "db=1");
    expect(await cluster().skein("exec", "db.1", "cat", "/data/word")).to.equal("forgotten");
  });

  describe("of a stack's database", () => {
    const skein = (line: string) => cluster().skein(...line.split(" "));
    const readSchema = () => until(30_000, "db runs", () => skein("exec shop_db cat /data/schema"));
    const deploy = (version: string) => {
      writeFileSync(getPath("shop.yml"), JSON.stringify(buildShop(version, getPath("gate"))));
      return skein(`stack deploy -c ${getPath("shop.yml")} shop`);
    };
    const runAdvice = (text: string, purpose: string) =>
      skein(new RegExp(`${purpose}: skein (.*)`).exec(text)?.[1] ?? expect.fail(text));
    const WARNING = /shop_migrate \(revision 2 of stack shop\) ran after that time/g;
    let savedAt = "";

    /** Starts the command, and repeats it while `db` is stopping. Returns the second output. */
    async function repeat(line: string, other: string): Promise<string> {
      writeFileSync(getPath("gate"), "");
      await volume(`${line} --detach`);
      expect(await volume(other).catch(String)).to.match(/is being .* --cancel/);
      expect(await volume(`${line} --detach`)).to.contain("This command joins it");

      const { stateDir, name } = cluster();
      const words = ["--state-dir", stateDir, "--cluster", name, "volume", ...line.split(" ")];
      const child = spawn(process.execPath, [join(REPOSITORY, "packages/cli/bin/skein"), ...words]);
      let text = "";
      for (const stream of [child.stdout, child.stderr])
        stream.on("data", (part) => (text += part));
      const closed = once(child, "close");
      await until(30_000, "the command joins", () => text.includes("This command joins it"));
      rmSync(getPath("gate"));
      expect((await closed)[0], text).to.equal(0);
      return text;
    }

    before("a snapshot between two deployments", async () => {
      await deploy("v1");
      savedAt = /Saved the snapshot of (\S+)/.exec(await volume("snapshot shop_data"))?.[1] ?? "";
      await volume(`backup --live shop_data ${getPath("shop.tar.gz")}`);
      await deploy("v2");
    });

    it("is left by one restore, which names the migration and how to run it again", async () => {
      const line = `restore --at ${savedAt} shop_data`;
      expect(await volume(line).catch(String)).to.match(/ran after that time.*add --yes/s);

      const text = await repeat(`${line} --yes`, "promote --yes shop_data");
      expect(text.match(WARNING), text).to.have.length(2);
      expect(await readSchema()).to.match(/^v1\n?$/);
      await runAdvice(text, "To run it again");
      expect(await readSchema()).to.match(/^v1\nv2\n?$/);
    });

    it("is left by one move, and by one promotion, which names the migration too", async () => {
      const moved = await repeat("move shop_data", `restore --at ${savedAt} --yes shop_data`);
      expect(moved).to.match(/Moved volume shop_data from worker-(\d) to worker-(?!\1)/);
      await skein("service update --force shop_migrate");

      const line = /To bring it back: skein volume (.*)/.exec(moved)?.[1];
      const text = await repeat(`${line} --yes`, "move shop_data");
      expect(text.match(WARNING), text).to.have.length(2);
      expect(await readSchema()).to.match(/^v1\nv2\n?$/);
    });

    it("is replaced by a file, whose restore names a rollback that can be repeated", async () => {
      await skein("scale shop_db=0");
      const line = `restore --replace shop_data ${getPath("shop.tar.gz")}`;
      const text = await until(60_000, "a restore", () => volume(line));
      expect(text.match(WARNING), text).to.have.length(2);

      for (let round = 0; round < 2; round += 1) {
        await runAdvice(text, "to roll back");
        expect(await skein("exec shop_app printenv VERSION")).to.match(/^v1/);
      }
      expect(await readSchema()).to.match(/^v1\n?$/);
    });
  });
});
