/** A service that writes is captured, moved, and promoted when its node is cut off. */
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listAt, textAt } from "@skein/cli/api/json-path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { useCluster } from "./support/suite.ts";

/** Appends numbers to the volume, and acknowledges each in a file of this task outside it. */
const WRITER = `own=$0/$(date +%s%N); touch /data/ledger; n=$(wc -l </data/ledger); umask 0
  while n=$((n + 1)); echo $n >>/data/ledger; do echo $n >>$own; sleep 0.05; done`;

const readNumbers = (path: string): readonly number[] =>
  readFileSync(path, "utf8").split("\n").slice(0, -1).map(Number);

describe("a volume with a standby", function standby() {
  this.timeout(180_000);
  const cluster = useCluster(1, 2);
  const acknowledged = mkdtempSync(join(tmpdir(), "skein-ledger-"));
  after(() => rmSync(acknowledged, { recursive: true, force: true }));

  const volume = (...args: string[]) => cluster().skein("volume", ...args);
  const getRoot = (node: string) => join(cluster().stateDir, node, "volumes");
  /** The numbers that each task has acknowledged, oldest task first. */
  const listRuns = () =>
    readdirSync(acknowledged)
      .toSorted()
      .map((name) => readNumbers(join(acknowledged, name)));
  const getLast = (run: number): number => listRuns()[run]?.at(-1) ?? 0;
  const waitForWrites = (run: number) => {
    const before = getLast(run);
    return until(60_000, `task ${run} writes`, () => getLast(run) > before + 2);
  };
  /** Checks that the ledger has no gap, and returns its last number. */
  const readLedger = (directory: string): number => {
    const numbers = readNumbers(join(directory, "_data/ledger"));
    expect(numbers).to.deep.equal(numbers.map((_, at) => at + 1));
    return numbers.length;
  };
  const snapshot = () => until(30_000, "a snapshot", () => volume("snapshot", "data"));
  const findHost = async () =>
    cluster().node(textAt((await cluster().running("db"))[0], "NodeID")).name;
  let [first, second] = ["", ""];

  before("a service that writes", async function start() {
    // An ordinary user may have no cgroup freezer.
    needRoot(this);
    chmodSync(acknowledged, 0o777);
    await cluster().skein(
      ...["run", "--name", "db", "--mount", "type=volume,source=data,target=/data"],
      ...["--constraint", "node.role==worker", "--label", "skein.snapshot.schedule=0 0 1 1 *"],
      ...["--label", "skein.snapshot.max-pause=60s", "--", "sh", "-c", WRITER, acknowledged],
    );
    await waitForWrites(0);
    first = await findHost();
    second = first === "worker-1" ? "worker-2" : "worker-1";
  });

  it("has every write up to a snapshot on the other node", async () => {
    const last = getLast(0);
    await snapshot();
    const standbys = join(getRoot(second), ".standby");
    const directory = join(standbys, ...readdirSync(standbys));
    await until(30_000, "the patch is applied", () => readdirSync(directory).length === 2);
    expect(readLedger(join(directory, "data/data"))).to.be.at.least(last);
    await waitForWrites(0);
  });

  it("moves while its service runs, and loses no acknowledged write", async () => {
    await volume("move", "data", second);
    await waitForWrites(1);
    expect(await findHost()).to.equal(second);
    expect(listRuns()[1]?.[0]).to.be.above(getLast(0));
    expect(readLedger(join(getRoot(second), "data"))).to.be.above(getLast(0));
    expect(readLedger(join(getRoot(first), "data")), "the old copy").to.be.at.least(getLast(0));
  });

  it("is promoted, and the old owner's later writes stay in its retired copy", async () => {
    const last = getLast(1);
    await snapshot();
    await cluster().skein("partition", second, "/", "rest");
    await volume("promote", "data", "--node-is-off", "--yes");
    await Promise.all([waitForWrites(2), waitForWrites(1)]);
    expect(await findHost()).to.equal(first);
    expect(listRuns()[2]?.[0]).to.be.within(last + 1, getLast(1));
    const retired = join(getRoot(first), ".retired");
    expect(readLedger(join(retired, ...readdirSync(retired)))).to.be.at.least(getLast(0));

    await cluster().skein("heal");
    const old = cluster().node(second);
    await until(60_000, "the old task ends", () => cluster().taskPids(old).length === 0);
    await snapshot();
    await waitForWrites(2);
    for (const name of [first, second]) {
      const pruned = await cluster().request('POST /volumes/prune?filters={"all":["true"]}', {
        node: cluster().node(name),
      });
      expect(pruned.body).to.have.deep.property("VolumesDeleted", []);
    }
    expect(readLedger(join(getRoot(second), "data"))).to.be.at.least(getLast(1));
    expect(readLedger(join(getRoot(first), "data"))).to.be.above(last);
    expect(listRuns()).to.have.length(3);
  });

  it("deletes the retired copies only when they are discarded", async () => {
    const [set] = listAt((await cluster().request("GET /skein/v1/volume-sets")).body, "sets");
    const ids = listAt(set, "retired").map((copy) => textAt(copy, "id"));
    expect(ids).to.have.length(2);
    for (const id of ids) await volume("discard", "data", "--copy", id, "--yes");
    expect(existsSync(join(getRoot(second), "data"))).to.equal(false);
    expect(readdirSync(join(getRoot(first), ".retired"))).to.deep.equal([]);
    await waitForWrites(2);
  });
});
