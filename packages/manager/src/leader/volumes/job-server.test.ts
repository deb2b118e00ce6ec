import { must } from "@skein/common/assert";
import { logIndex, nodeId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { VolumeJob } from "@skein/common/model/volume-job";
import { fail, ok } from "@skein/common/result";
import type { JobMessage } from "@skein/common/wire/volume-messages";
import { expect } from "chai";
import type { AccessResolver } from "../../replication/dependencies.ts";
import type { ReadCallback } from "../../replication/reads.ts";
import { JobServer } from "./job-server.ts";
import { DATA, type SetCluster, withStandby } from "./sets/cluster.testing.ts";
import { planSnapshot } from "./sets/requests.ts";

const NO_QUORUM = fail({ code: "no-quorum", message: "" } as const);
const SNAPSHOT = { takenAt: 7, pauseMs: 1, bytes: 1 };

/** Connection 1 is w1, the owner. Connection 2 is w2, which has the standby. */
function serve(cluster: SetCluster) {
  const timers = new Map<() => void, number>();
  const after: Clock["after"] = (delayMs, callback) => {
    timers.set(callback, delayMs);
    return { cancel: () => void timers.delete(callback) };
  };
  const run = (limitMs = 0): void => {
    for (const [timer, ms] of timers) if (ms <= limitMs && timers.delete(timer)) timer();
  };
  const reads: ReadCallback[] = [];
  const resolvers: Parameters<AccessResolver>[1][] = [];
  const lists: [number, readonly VolumeJob[]][] = [];
  const faults = { writes: 0 };
  const server = new JobServer({
    view: cluster.view,
    clock: { after, wall: () => cluster.context.wall } as Clock,
    resolveAccess: (_job, done) => resolvers.push(done),
    linearize: (done) => reads.push(done),
    propose: (command, done) => {
      faults.writes -= 1;
      if (faults.writes >= 0) return done(NO_QUORUM);
      cluster.apply(command);
      return done(ok({ index: logIndex(1), skipped: [], warnings: [] }));
    },
  });
  const send = (connection: number, message: JobMessage): void => {
    const from = { nodeId: nodeId(`w${connection}`) };
    server.received(
      connection,
      { ...from, send: ({ jobs }) => lists.push([connection, jobs]) },
      message,
    );
    run();
  };
  const watch = (connection: number): void => {
    send(connection, { kind: "watch-volume-jobs" });
    must(reads.pop(), "a read")(ok(undefined));
    run();
  };
  return { server, run, reads, resolvers, lists, faults, send, watch };
}

describe("the server of volume jobs", () => {
  it("sends a list only after a linearizable read, also an empty one", () => {
    const { run, reads, lists, send } = serve(withStandby());
    send(3, { kind: "watch-volume-jobs" });
    must(reads.pop(), "a read")(NO_QUORUM);
    run(1000);
    expect(lists).to.deep.equal([]);
    must(reads.pop(), "a second read")(ok(undefined));
    run();
    expect(lists).to.deep.equal([[3, []]]);
  });

  it("takes progress and a result only from the job's node, and repeats a failed write", () => {
    const cluster = withStandby();
    cluster.ask(planSnapshot(cluster.context, DATA));
    const { id, setId } = cluster.job("capture");
    const { server, run, faults, send, watch } = serve(cluster);
    faults.writes = 1;
    for (const node of [2, 1]) {
      watch(node);
      send(node, { kind: "volume-job-progress", id, progress: { bytes: node } });
      send(node, {
        kind: "volume-job-result",
        id,
        result: { snapshot: { ...SNAPSHOT, bytes: node } },
      });
    }
    expect(server.listProgress(setId).map(({ progress }) => progress)).to.deep.equal([
      { bytes: 1 },
    ]);
    expect(cluster.set().standby?.snapshot).to.not.deep.equal(SNAPSHOT);
    run(1000);
    expect(cluster.set().standby?.snapshot).to.deep.equal(SNAPSHOT);
  });

  it("lists a backup at once, and adds its access later, but not to its progress", () => {
    const cluster = withStandby();
    cluster.backUp();
    cluster.settle();
    const { server, run, resolvers, lists, send, watch } = serve(cluster);
    watch(2);
    const access = { url: "/backups", password: "secret", environment: {} };
    must(resolvers.pop(), "a request")(ok(access));
    run();
    const job = cluster.job("backup");
    expect(lists.map(([, jobs]) => jobs.at(-1))).to.deep.equal([job, { ...job, access }]);
    send(2, { kind: "volume-job-progress", id: job.id, progress: { bytes: 1 } });
    expect(server.listProgress(job.setId).map((one) => one.job)).to.deep.equal([job]);
  });

  for (const error of ["no bucket", "could not prepare the repository in time"]) {
    it(`fails a backup that gets no access: ${error}`, () => {
      const cluster = withStandby();
      cluster.backUp();
      cluster.settle();
      const { run, resolvers, watch } = serve(cluster);
      watch(2);
      if (error === "no bucket") must(resolvers.pop(), "a request")(fail(error));
      run(Infinity);
      expect(cluster.set().offsiteFailure?.error).to.include(error);
    });
  }
});
