/** Failures of real processes are saved as incidents, and replayed without the cluster. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { numberAt } from "@skein/cli/api/json-path";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { Lane } from "../canary/lane.ts";
import { RAFT_BUGS } from "../canary/raft-bugs.ts";
import type { CommandResult, LocalClusterNode } from "../support/local-cluster.ts";
import { LocalCluster, REPOSITORY } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { fill, mountSmallDisk } from "./support/small-disk.ts";
import { useCluster } from "./support/suite.ts";

const PAYLOAD = "open-sesame";

/** Runs `skein replay` of the build in `root`. */
function replay(root: string, ...args: string[]): Promise<CommandResult> {
  const command = [join(root, "packages/cli/bin/skein"), "replay", ...args];
  return new Promise((resolve) => {
    execFile(process.execPath, command, { maxBuffer: 1e9 }, (error, out, err) =>
      resolve({ code: Number(error?.code ?? 0), out, err }),
    );
  });
}

async function fetchStatus(cluster: LocalCluster, node: LocalClusterNode): Promise<unknown> {
  return (await cluster.request("GET /skein/v1/status", { node }).catch(() => undefined))?.body;
}

/** A killed process loses its last steps. A request for its recording writes them to disk. */
async function flushRecording(cluster: LocalCluster, node: LocalClusterNode): Promise<void> {
  await until(60_000, `${node.name} writes its recording`, async () => {
    return (await cluster.request("GET /skein/v1/recording?last=0", { node })).status === 200;
  });
}

async function others(
  cluster: LocalCluster,
): Promise<[LocalClusterNode, LocalClusterNode, LocalClusterNode]> {
  const leader = await cluster.leader();
  const [first, second] = cluster.managers().filter(({ id }) => id !== leader.id);
  if (first === undefined || second === undefined) throw new Error("there are too few managers");
  return [leader, first, second];
}

describe("incidents", function () {
  this.timeout(180_000);
  let directory: string;
  let lane: Lane;
  before(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-incidents-"));
    lane = new Lane(Infinity);
  });
  after(async () => {
    rmSync(directory, { recursive: true, force: true });
    await lane.remove();
  });

  describe("a leader is killed during a partition, under load", () => {
    const cluster = useCluster(3, 0);
    const file = () => join(directory, "failover.incident");
    let killed: LocalClusterNode;
    let lived: { name: string; term: number; commit: number };

    before(async () => {
      const Data = btoa(PAYLOAD);
      await cluster().request("POST /secrets/create", { body: { Name: "key", Data } });
      const program = ["sh", "-c", `sleep 1000 # ${PAYLOAD}`];
      const flags = ["--secret", "key", "-e", `A=${PAYLOAD}`, "--label", `b=${PAYLOAD}`];
      await cluster().skein("run", "--name", "web", ...flags, "--", ...program);
      const [leader, near, far] = await others(cluster());
      killed = leader;
      let written = 0;
      let isLoaded = true;
      const writers = [1, 2, 3, 4].map(async (writer) => {
        for (let n = 0; isLoaded; n += 1) {
          const body = { Name: `c-${writer}-${n}`, Data };
          const response = await cluster()
            .request("POST /configs/create", { body, node: near })
            .catch(() => undefined);
          if (response?.status === 201) written += 1;
        }
      });
      const writes = (what: string) => {
        const goal = written + 100;
        return until(60_000, what, () => written >= goal);
      };
      try {
        await cluster().skein("partition", far.name, "/", "rest");
        await writes("writes during the partition");
        await cluster().skein("kill", leader.name);
        await cluster().skein("heal");
        await writes("writes under the next leader");
      } finally {
        isLoaded = false;
        await Promise.all(writers);
      }
      const status = await fetchStatus(cluster(), near);
      lived = {
        name: near.name,
        term: numberAt(status, "term"),
        commit: numberAt(status, "commit"),
      };
      expect(await cluster().skein("incident", "save", file())).to.contain("Saved 3 of 3 nodes");
    });

    it("is replayed as it happened, and breaks no invariant", async () => {
      const { code, out } = await replay(REPOSITORY, file(), "--json");
      const { faults, differences, missing, story: history } = JSON.parse(out);
      expect({ code, faults, differences, missing }).to.deep.equal({
        code: 0,
        faults: [],
        differences: [],
        missing: [],
      });
      const leaders = history.filter(({ text }: { text: string }) => text.startsWith("leads term"));
      expect(leaders.map(({ node }: { node: string }) => node)).to.include(killed.name);
      expect(leaders.at(-1).text).to.equal(`leads term ${lived.term}`);
    });

    it("gives the same terms, votes, commits and digests in another checkout", async () => {
      const here = await replay(REPOSITORY, file(), "trace");
      const there = await replay(await lane.build(), file(), "trace");
      expect(there.out === here.out, "the traces are equal").to.equal(true);
      const { name, term, commit } = lived;
      const step = `^\\d+ ${name} \\w+ term ${term} vote \\S+ commit ${commit} store [0-9a-f]{16}$`;
      expect(new RegExp(step, "m").test(here.out), step).to.equal(true);
    });

    it("goes to elections, votes and tasks, and shows views and logs", async () => {
      const moves = ["go end", "back election", "back vote", "view", "log", "back task", "tasks"];
      const { out, err } = await replay(REPOSITORY, file(), ...moves);
      expect(err).to.equal("");
      expect(out).to.match(/manager-\d (grants|denies) manager-\d its (pre-)?vote for term/);
      expect(out).to.match(/^RAFT +manager-1 +manager-2 +manager-3$/m);
      expect(out).to.match(/^\d+ .*t\d+ committed.* create-config c-/m);
      expect(out).to.match(/^web\.1 +manager-\d +\w+ +\w+/m);
    });

    it("prompts on a terminal, where Enter repeats and a bad command does not exit", async () => {
      const args = [process.execPath, join(REPOSITORY, "packages/cli/bin/skein"), "replay", file()];
      const child = spawn("script", ["-qec", args.join(" "), "/dev/null"]);
      let out = "";
      child.stdout.on("data", (chunk) => (out += chunk));
      const typed = { "": 1, "go 10\n": 10, "back 2\n": 8, "\n": 6, "jump\nnext\n": 7 };
      try {
        for (const [line, step] of Object.entries(typed)) {
          child.stdin.write(line);
          await until(60_000, `the prompt of step ${step}`, () => out.includes(`step ${step}> `));
        }
        expect(out).to.contain('unknown command "jump"');
        child.stdin.write("quit\n");
        expect(await once(child, "exit")).to.deep.equal([0, null]);
      } finally {
        child.kill();
      }
    });

    it("holds no payload, and neither do the rings", () => {
      const rings = cluster()
        .nodes()
        .flatMap(({ name }) => ["manager", "worker"].map((of) => join(name, "recording", of)))
        .map((path) => join(cluster().stateDir, path))
        .flatMap((path) => readdirSync(path).map((name) => readFileSync(join(path, name))));
      const all = Buffer.concat([gunzipSync(readFileSync(file())), ...rings]);
      expect(all.includes("create-secret")).to.equal(true);
      for (const text of [PAYLOAD, btoa(PAYLOAD).slice(0, 12), "-----BEGIN"]) {
        expect(all.includes(text), text).to.equal(false);
      }
    });

    it("is collected through any manager, which reports what is missing", async () => {
      const remote = join(directory, "remote.incident");
      const { api } = cluster().node(lived.name);
      const skein = [join(REPOSITORY, "packages/cli/bin/skein"), "--host", `unix://${linkTo(api)}`];
      const save = ["incident", "save", remote, "--json"];
      const saved = spawnSync(process.execPath, [...skein, ...save], { encoding: "utf8" });
      const { nodes, missing } = JSON.parse(saved.stdout || saved.stderr);
      expect(nodes).to.have.length(2);
      expect(missing).to.have.length(1);
      expect(missing[0]).to.match(new RegExp(`^${killed.name}: `));
      const { code, out } = await replay(REPOSITORY, remote);
      expect(code, out).to.equal(0);
      expect(out).to.contain(`Missing: ${killed.name}`).and.contain("No invariant is broken.");
    });

    /** A socket in another place does not show that its cluster is a local one. */
    function linkTo(api: string): string {
      const link = join(directory, "api.sock");
      symlinkSync(api.replace("unix://", ""), link);
      return link;
    }

    it("rejects a file that is truncated or is not an incident", async () => {
      const bad = join(directory, "bad.incident");
      for (const [content, cause] of [
        [readFileSync(file()).subarray(0, 1000), "the file is truncated or corrupt"],
        ["hello", "not an incident file"],
      ] as const) {
        writeFileSync(bad, content);
        const { code, err } = await replay(REPOSITORY, bad);
        expect({ code, named: err.includes(cause) }, err).to.deep.equal({ code: 1, named: true });
      }
    });

    it("ends with a full disk, and nothing else does (needs root)", async function () {
      const disk = join(cluster().stateDir, killed.name, "recording");
      needRoot(this);
      if (!mountSmallDisk(disk, 80)) skip(this, "it needs the right to mount");
      try {
        await cluster().skein("start", killed.name);
        const { pids, log } = cluster().node(killed.name);
        fill(join(disk, "filler"));
        let n = 0;
        await until(60_000, "the recording ends", async () => {
          n += 1;
          await cluster()
            .writeConfig(`filling-${n}`, killed)
            .catch(() => undefined);
          return /"role":"manager".*"not recording"/.test(readFileSync(log, "utf8"));
        });
        expect((await cluster().writeConfig("full", killed)).status).to.equal(201);
        expect(cluster().node(killed.name).pids).to.deep.equal(pids);
        await cluster().skein("incident", "save", file());
        expect((await replay(REPOSITORY, file())).code).to.equal(0);
      } finally {
        spawnSync("umount", ["--lazy", disk]);
      }
    });
  });

  describe("a planted bug: a vote goes to a shorter log", () => {
    const file = () => join(directory, "bug.incident");
    let cluster: LocalCluster | undefined;
    let faulty: string;
    let winner: LocalClusterNode;
    after(() => cluster?.down());

    before(async () => {
      faulty = await lane.build(
        RAFT_BUGS.find(({ name }) => name === "a vote goes to a shorter log"),
      );
      cluster = new LocalCluster("planted", undefined, [], faulty);
      await cluster.up(3, 0);
      winner = await electOneThatLags(cluster);
      await cluster.skein("incident", "save", file());
    });

    it("is found by going back from the broken invariant", async () => {
      const checked = await replay(faulty, file());
      expect(checked.code, checked.out).to.equal(1);
      expect(checked.out).to.contain(`${winner.name} breaks an invariant: leader completeness`);
      // Refused votes and pre-votes may lie between the fault and the vote that was given.
      const back = Array<string>(5).fill("back vote");
      const { out } = await replay(faulty, file(), "next fault", ...back);
      const vote =
        /grants (\S+) its vote .*: its own log ends at (\d+):\d+, the candidate's at (\d+)/;
      const [, candidate, own, theirs] = vote.exec(out) ?? [];
      expect(candidate, out).to.equal(winner.name);
      expect(Number(theirs)).to.be.below(Number(own));
    });

    it("is where a build without the bug reports a difference", async () => {
      const { code, out } = await replay(REPOSITORY, file());
      expect(code).to.equal(1);
      expect(out).to.match(
        /^Differs: the raft of manager-\d, .* has a different result \(from manager-\d: /m,
      );
      expect(out).to.contain("Replay the file with the build that recorded it");
    });
  });
});

/**
 * A manager misses a write, and the other two die. One of them comes back. The election timer of
 * the one that lags usually fires first. If it does not, this tries again.
 */
async function electOneThatLags(cluster: LocalCluster): Promise<LocalClusterNode> {
  const victories = ({ log }: LocalClusterNode): number =>
    readFileSync(log, "utf8").match(/"role_":"leader"/g)?.length ?? 0;
  for (let round = 0; ; round += 1) {
    const [leader, near, far] = await others(cluster);
    await until(60_000, "all managers have the same log", async () => {
      const all = await Promise.all([leader, near, far].map((node) => fetchStatus(cluster, node)));
      return new Set(all.map((status) => numberAt(status, "commit"))).size === 1;
    });
    await cluster.skein("kill", far.name);
    await until(60_000, "a write", async () => {
      return (await cluster.writeConfig(`missed-${round}-${Date.now()}`, near)).status === 201;
    });
    // Without the step that committed the write, losing it breaks no invariant.
    await Promise.all([leader, near].map((node) => flushRecording(cluster, node)));
    await cluster.skein("kill", leader.name, near.name);
    const before = [far, near].map(victories);
    const starting = [cluster.attempt("start", far.name)];
    await until(
      60_000,
      `${far.name} runs`,
      async () => (await fetchStatus(cluster, far)) !== undefined,
    );
    starting.push(cluster.attempt("start", near.name));
    const hasWon = (node: LocalClusterNode, at: number): boolean =>
      victories(node) > (before[at] ?? 0);
    await until(60_000, "an election", () => [far, near].some(hasWon));
    if (hasWon(far, 0)) return far;
    await Promise.all([...starting, cluster.skein("start", leader.name)]);
  }
}
