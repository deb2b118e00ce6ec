import { must } from "@skein/common/assert";
import { nodeId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { VolumeJob, VolumeJobOf } from "@skein/common/model/volume-job";
import { ok } from "@skein/common/result";
import { decode, encode } from "@skein/common/wire/codec";
import { type JobMessage, jobMessageSchema } from "@skein/common/wire/volume-messages";
import { expect } from "chai";
import { type JobListener, JobRunner } from "../agent/volumes/job-runner.ts";
import type { JobHandlers } from "./interfaces.ts";
import { createJobHost } from "./job-host.ts";

const log = { write: () => undefined };
const ACCESS = { url: "/backups", password: "p", environment: {} };

function head(id: string, setId: string) {
  return { id, setId, epoch: 1, volumes: [{ name: `data-${setId}`, identity: "i" }] };
}

function capture(id: string, set: string, mode: VolumeJobOf<"capture">["mode"]): VolumeJob {
  const to = { standbyId: "s", nodeId: nodeId("n"), controlAddress: "a" };
  return { ...head(id, set), kind: "capture", to, mode, maxPauseMs: 1 };
}

function backup(id: string, set: string): VolumeJobOf<"backup"> {
  return { ...head(id, set), kind: "backup", repository: "r", keep: "", verifies: false };
}

const lock = (id: string, set: string): VolumeJob => ({ ...head(id, set), kind: "lock" });

function setUp() {
  const timers = new Set<() => void>();
  const after: Clock["after"] = (_, callback) => {
    timers.add(callback);
    return { cancel: () => void timers.delete(callback) };
  };
  const calls: string[] = [];
  const sent: JobMessage[] = [];
  const listeners = new Map<string, JobListener>();
  let locksWritten: ((error: string | undefined) => void) | undefined;
  const runner = new JobRunner(
    {
      setLocks: (jobs, done) => {
        calls.push(`locks [${jobs.map(({ id }) => id)}]`);
        locksWritten = done;
      },
      setSources: () => undefined,
      run: ({ id }, listener) => {
        calls.push(`run ${id}`);
        listeners.set(id, listener);
        return { cancel: () => void calls.push(`cancel ${id}`) };
      },
    },
    { clock: { after } as Clock, log },
  );
  const connect = (): void => runner.sessionBegan((message) => sent.push(message));
  const writeLocks = (error?: string): void => must(locksWritten, "a write")(error);
  connect();
  expect(calls, "before the first list").to.deep.equal([]);
  runner.received([]);
  writeLocks();
  calls.length = 0;
  sent.length = 0;
  const job = (id: string): JobListener => must(listeners.get(id), id);
  const tick = (): void => {
    for (const timer of [...timers]) if (timers.delete(timer)) timer();
  };
  return { runner, calls, sent, connect, writeLocks, job, tick };
}

describe("the runner of volume jobs", () => {
  it("runs an ID once, and repeats its result in each session until it is gone", () => {
    const { runner, calls, sent, connect, job } = setUp();
    const list = [capture("c", "a", "snapshot")];
    runner.received(list);
    runner.sessionEnded();
    job("c").onEnd({ error: "no" });
    for (const jobs of [list, list, []]) {
      connect();
      runner.received(jobs);
      runner.received(jobs);
    }
    expect(calls).to.deep.equal(["run c"]);
    const result = { kind: "volume-job-result", id: "c", result: { error: "no" } };
    const watch = { kind: "watch-volume-jobs" };
    expect(sent).to.deep.equal([watch, result, watch, result, watch]);
  });

  it("starts a job only after a cancelled one of its set has ended, and drops that result", () => {
    const { runner, calls, sent, job } = setUp();
    runner.received([capture("old", "a", "prepare")]);
    runner.received([capture("new", "a", "snapshot"), capture("other", "b", "snapshot")]);
    expect(calls.splice(0)).to.deep.equal(["run old", "cancel old", "run other"]);
    job("old").onEnd({});
    expect(calls).to.deep.equal(["run new"]);
    expect(sent).to.deep.equal([]);
  });

  it("writes a lock before its jobs start, and keeps it until they have ended", () => {
    const { runner, calls, writeLocks, job } = setUp();
    runner.received([lock("l", "a"), capture("f", "a", "final")]);
    expect(calls.splice(0)).to.deep.equal(["locks [l]"]);
    writeLocks();
    runner.received([]);
    expect(calls.splice(0)).to.deep.equal(["run l", "run f", "cancel l", "cancel f"]);
    job("f").onEnd({});
    expect(calls).to.deep.equal(["locks []"]);
  });

  it("fails a lock that cannot be written, runs other jobs, and writes again", () => {
    const { runner, calls, sent, writeLocks, tick } = setUp();
    runner.received([lock("l", "a"), { ...head("d", "b"), kind: "discard" }]);
    writeLocks("ENOSPC");
    tick();
    writeLocks();
    expect(calls).to.deep.equal(["locks [l]", "run d", "locks [l]"]);
    expect(JSON.stringify(sent)).to.include("cannot write the locks of volumes: ENOSPC");
  });

  it("queues backups in order of arrival, without delaying a move", () => {
    const { runner, calls, job } = setUp();
    const backups = ["1", "2", "3", "4"].map((id) => ({ ...backup(id, id), access: ACCESS }));
    runner.received(backups);
    runner.received([capture("p", "a", "prepare"), ...backups.toReversed()]);
    job("2").onEnd({});
    expect(calls).to.deep.equal(["run 1", "run 2", "run p", "run 3"]);
  });

  it("starts a backup once it has access, and lets it run while a new leader has none", () => {
    const { runner, calls, connect } = setUp();
    runner.received([backup("b", "a")]);
    expect(calls).to.deep.equal([]);
    runner.received([{ ...backup("b", "a"), access: ACCESS }]);
    connect();
    runner.received([backup("b", "a")]);
    expect(calls).to.deep.equal(["run b"]);
  });

  it("sends only the latest progress, and only what the leader can decode", () => {
    const { runner, sent, job, tick } = setUp();
    runner.received([capture("c", "a", "snapshot")]);
    for (const bytes of [1, 2, 2.6]) job("c").onProgress({ bytes });
    tick();
    const snapshot = { takenAt: 1.5, pauseMs: -1, bytes: Number.NaN };
    job("c").onEnd({ warning: `${"😀".repeat(2000)} Do this.`, snapshot });
    expect(sent[0]).to.deep.include({ progress: { bytes: 3 } });
    expect(JSON.stringify(sent[1])).to.include("Do this.");
    expect(sent.map((one) => decode(jobMessageSchema, encode(one)))).to.deep.equal(sent.map(ok));
  });
});

describe("the host of volume jobs", () => {
  it("loads the handlers only when needed, and turns a rejection into a result", async () => {
    let loads = 0;
    const handlers: Pick<JobHandlers, "discard"> = {
      discard: () => Promise.reject(new Error("it is in use")),
    };
    const host = createJobHost({
      writers: { setLocks: async () => undefined, waitUntilUnused: async () => ok(undefined) },
      load: async () => {
        loads += 1;
        return { handlers: handlers as JobHandlers, standbys: { setSources: () => undefined } };
      },
    });
    const run = (kind: "lock" | "discard") =>
      new Promise((onEnd) => host.run({ ...head("j", "a"), kind }, { onEnd, onProgress() {} }));
    host.setSources([]);
    expect([await run("lock"), loads]).to.deep.equal([{}, 0]);
    expect([await run("discard"), loads]).to.deep.equal([{ error: "it is in use" }, 1]);
  });
});
