/** The routes of volume sets, and what the status says about sets. */
import { ApiClient } from "@skein/cli/api/client";
import { joinVolumeSets, listSetColumns } from "@skein/cli/commands/resource/volume-set-columns";
import { selectSnapshot } from "@skein/cli/commands/resource/volume-set-text";
import { fetchVolumeSets } from "@skein/cli/commands/resource/volume-sets";
import { fetchVolumeList } from "@skein/cli/commands/resource/volume-table";
import { joinVolumeUsage } from "@skein/cli/commands/resource/volume-usage";
import { must } from "@skein/common/assert";
import { explainObject } from "@skein/manager/api/explain/explain";
import { buildTimeline } from "@skein/manager/api/history/timeline";
import { findServiceProblems } from "@skein/manager/api/status/service-problems";
import { findSetProblems } from "@skein/manager/api/volumes/set-status/problems";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { createSetService, finishVolumeJobs, getVolumeSet } from "../support/fake-volume-sets.ts";

const DAY_MS = 86_400_000;

describe("a volume with a standby", () => {
  let cluster: FakeCluster;
  let api: ApiClient;
  const set = () => getVolumeSet(cluster, "db");
  const post = (action: string, key?: string) =>
    requestApi(cluster.managers[0]?.socket ?? "", `POST /skein/v1/volumes/db/${action}`, {
      headers: key === undefined ? {} : { "Idempotency-Key": key },
    });
  const problems = (afterMs = 0) => {
    const { view } = cluster.store;
    return findSetProblems(view, view.services.list(), Date.now() + afterMs);
  };
  const kinds = (afterMs = 0) => problems(afterMs).map(({ kind }) => kind);
  const lose = (place: "owner" | "standby") => {
    const { id, status } = must(
      cluster.store.view.nodes.get(must(set()[place], place).nodeId),
      "it",
    );
    const session = must(status.session, "its session");
    cluster.apply({ kind: "set-node-state", nodeId: id, session, state: "down", message: "" });
    cluster.settle();
  };

  beforeEach(async () => {
    cluster = await FakeCluster.start(1, 2);
    api = new ApiClient([cluster.managers[0]?.socket ?? ""]);
    await createSetService(cluster, "db");
  });
  afterEach(() => cluster.close());

  it("is moved once, however often the request is repeated", async () => {
    const target = set().standby?.nodeId;
    expect((await post("move?dry-run=true")).status).to.equal(200);
    expect(set().operation).to.equal(undefined);
    cluster.nextFailures.push({ code: "volume-set-changed", message: "changed" });
    for (let attempt = 0; attempt < 3; attempt += 1) {
      expect((await post("move", "key")).status).to.equal(200);
      finishVolumeJobs(cluster);
      expect([set().owner?.nodeId, set().retired.length]).to.deep.equal([target, 1]);
    }
    const { view } = cluster.store;
    const events = buildTimeline(view, cluster.store.changes(), { object: "db", limit: 100 })
      .filter(({ object }) => object === "volume db")
      .map(({ text }) => /^move: (\w+)/.exec(text)?.[1] ?? []);
    expect(events.flat().join(" ")).to.equal(
      "copying stopping finishing installing starting completed",
    );
  });

  it("refuses parameters that it cannot use", async () => {
    const requests = ["move?replace=yes", "move?force=1", "discard", "restore?snapshot=0123abcd"];
    for (const request of [...requests, "restore?snapshot=0123abcd&repository=cluster"]) {
      expect((await post(request)).status, request).to.equal(400);
    }
  });

  it("lacks no migration without a job, and needs a time that is a number", async () => {
    const get = (query: string) =>
      requestApi(cluster.managers[0]?.socket ?? "", `GET /skein/v1/migrations?${query}`);
    const { body } = await get("volumes=db&since=1");
    expect(body).to.deep.equal({ migrations: [], reruns: [], stacks: [] });
    for (const query of ["since=1", "volumes=db&since=2h", "volumes=db&until=-1"])
      expect((await get(query)).status, query).to.equal(400);
  });

  it("lists its snapshot, and the ID of a retired copy until that is discarded", async () => {
    const headings = async () => {
      const { sets, now } = await fetchVolumeSets(api, "list");
      const { copies } = await fetchVolumeList(api, "list");
      const rows = joinVolumeSets(joinVolumeUsage(copies, []), sets);
      return [rows.length, ...listSetColumns(rows, now).map(([heading]) => heading)].join(" ");
    };
    expect(await headings()).to.equal("1 STANDBY SNAPSHOT PAUSE");
    await post("move");
    finishVolumeJobs(cluster);
    expect(await headings()).to.equal("2 STANDBY SNAPSHOT PAUSE COPY");
    expect([kinds(), kinds(8 * DAY_MS).includes("retired-copy")]).to.deep.equal([[], true]);
    await post(`discard?copy=${set().retired[0]?.id}`);
    finishVolumeJobs(cluster);
    expect(await headings()).to.match(/PAUSE$/);
  });

  it("reports a snapshot that is overdue, has failed, or found a difference", async () => {
    expect([kinds(), kinds(3000 * DAY_MS)]).to.deep.equal([[], ["snapshot-overdue"]]);
    await post("snapshot");
    finishVolumeJobs(cluster, { error: "the pause was too long\nRaise the limit." });
    expect(problems()[0]?.problem).to.match(/ old, and .* failed: the pause was too long$/);
    expect(problems()[0]?.remedy).to.match(/^Raise the limit\. .*skein volume snapshot db$/);
    await post("snapshot");
    finishVolumeJobs(cluster, { warning: "a block differed" });
    expect(kinds()).to.deep.equal(["snapshot-mismatch"]);
  });

  it("reports a standby whose node is down", () => {
    lose("standby");
    expect(kinds()).to.deep.equal(["standby-unavailable"]);
  });

  it("reports a move that has failed, but not one that was cancelled", async () => {
    await post("move");
    await post("cancel");
    expect(kinds()).to.deep.equal([]);
    await post("move");
    lose("standby");
    expect(kinds()).to.include("volume-operation-failed");
    expect(kinds(DAY_MS)).not.to.include("volume-operation-failed");
  });

  it("names the promotion before anything that loses more, and one that is stuck", async () => {
    lose("owner");
    const { view } = cluster.store;
    const service = must(view.serviceByName("db"), "db");
    const [problem] = findServiceProblems(view, service, view.time, Date.now() + 180_000);
    expect(problem?.remedy).to.match(
      /\(3 min old\), .*: skein volume promote --node-is-off db, or .* skein volume forget/,
    );
    for (const name of ["db", "db.1"]) {
      const explained = explainObject({ view, now: view.time, wall: Date.now() }, name);
      expect(explained.ok && explained.value.lines.at(-1)).to.contain("skein volume promote");
    }
    await post("promote");
    finishVolumeJobs(cluster);
    expect([kinds(), kinds(120_000)]).to.deep.equal([[], ["volume-operation-stuck"]]);
    await post("promote?node-is-off=true");
    finishVolumeJobs(cluster);
    expect(set().lastOperation).to.have.keys("id", "kind", "endedAt");
  });
});

describe("--at", () => {
  it("picks the newest snapshot at or before the time, as that is printed", () => {
    const snapshots = [9400, 5400].map((takenAt) => {
      return { id: "", repository: "", takenAt, bytes: 0, volumes: [] };
    });
    const picked = [4999, 5000, 8999, 9000].map((at) => selectSnapshot(snapshots, at)?.takenAt);
    expect(picked).to.deep.equal([undefined, 5400, 5400, 9400]);
  });
});
