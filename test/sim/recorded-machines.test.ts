/** Agents, gossip and the dispatcher are recorded in a simulated cluster, and replayed. */

import { must } from "@skein/common/assert";
import { configId, secretId, serviceId } from "@skein/common/ids";
import type { ProcessSpec } from "@skein/common/model/service";
import { PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import type { Incident } from "@skein/common/recording/incident";
import { RECORDING_ROUTINE_FLUSH_MS } from "@skein/common/recording/recorder";
import { decodeRecordingSegment, encodeRecordingFrame } from "@skein/common/recording/segment";
import { IncidentReplay } from "@skein/replay/replay";
import { expect } from "chai";
import { listSeeds } from "./seeds.ts";
import { injectFaults } from "./world/faults.ts";
import { Operator, serviceSpec } from "./world/operator.ts";
import { LOST_KEY, type RecordedOptions, RecordedWorld } from "./world/recorded-world.ts";

const MACHINES = ["agent", "gossip", "dispatcher"];
/** Every planted text starts with this. */
const PLANTED = "hush";

describe("recorded agents, gossip and dispatchers", () => {
  for (const seed of listSeeds({ count: 3, variable: "SKEIN_RECORDED_SEEDS" })) {
    it(`repeat every step under faults, from any segment: seed ${seed}`, () => {
      // Every third cluster is too large for a mesh, so its gossip uses rings.
      const world = started({ seed, managers: 3, workers: seed % 3 === 0 ? 7 : 2, haste: 30 });
      create(world, "web", 4);
      const operator = new Operator(world);
      injectFaults(world, seed % 3 === 0 ? 3000 : 10_000);
      operator.stop();
      world.run(1000);
      expectRepeated(world.incident());
    });
  }

  it("keep no secret, and repeat what was decided from secrets", () => {
    const world = started({ seed: 1, managers: 1, workers: 2, haste: 200 });
    plantSecrets(world);
    const incident = world.incident();
    const raw = Buffer.concat(incident.nodes.flatMap(({ segments }) => segments));
    for (const kept of ["PASSWORD=#", "secret-open", "waits", "zone"]) {
      expect(raw.includes(kept), kept).to.equal(true);
    }
    const found = raw.toString("latin1").match(new RegExp(`${PLANTED}[ \\w]{0,20}|/bin`, "g"));
    expect([...new Set(found)]).to.deep.equal([]);
    const tasks = markers(expectRepeated(incident), "task").join("\n");
    expect(tasks).to.match(/has broken\.1 rejected "#/);
    expect(tasks).to.match(/has sick\.1 failed exit=143 "/);
  });

  it("show what happened to a lost node, forwards and backwards", () => {
    const world = started({ seed: 2, managers: 1, workers: 2, haste: 1 });
    create(world, "web", 2);
    world.run(3000);
    const lost = must(world.workers[0], "a worker");
    lost.stop();
    world.run(8000);
    const replay = expectRepeated(world.incident());
    const results = markers(replay, "verdict");
    expect(results).to.include(
      "reports to the leader that worker-1 is dead: it does not respond to probes",
    );
    expect(results).to.include("decides that worker-1 is down: silent for 3 s");
    const views = (step: number) => replay.machinesAt(step).map(({ replayer }) => replayer.view());
    const middle = replay.length >> 1;
    const before = views(middle);
    expect(replay.named(JSON.stringify(views(replay.length)))).to.include('"web.1, web.2"');
    expect(views(middle)).to.deep.equal(before);
    for (let step = 1; step <= replay.length; step += 1) {
      expect(replay.lines(step).join()).to.not.match(/^$|undefined|\[object/);
    }
  });

  it("leave the dispatcher out where the store is not recorded", () => {
    const world = started({ seed: 5, managers: 1, workers: 1, haste: 60, keptMs: 2000 });
    for (const name of ["a", "b", "c", "d"]) {
      create(world, name, 1);
      world.run(1500);
    }
    const incident = world.incident();
    const store = must(incident.store, "a history");
    const replay = new IncidentReplay({
      ...incident,
      store: { ...store, entries: store.entries.slice(0, -1) },
    });
    expect(replay.differences).to.deep.equal([]);
    expect(replay.missing.join()).to.match(/^manager-1: its dispatcher is skipped where/);
    expect(replay.spans.map(({ machine }) => machine)).to.include("dispatcher");
  });

  it("wake an idle worker once in a while only, also with health checks", () => {
    const world = started({ seed: 3, managers: 1, workers: 1, haste: 1 });
    create(world, "web", 1, { health: HEALTH });
    world.run(10_000);
    const times = must(world.writtenAt.get("worker-1"), "a ring");
    times.clear();
    world.run(6 * RECORDING_ROUTINE_FLUSH_MS);
    expect(times.size).to.be.within(5, 7);
  });

  it("report a state that breaks an invariant, as a fault unless an old release kept it", () => {
    const world = started({ seed: 4, managers: 1, workers: 1, haste: 60 });
    create(world, "web", 1);
    world.run(12_000);
    const recorded = world.incident();
    const replayAs = (version: string) =>
      new IncidentReplay(
        withSegments(recorded, (all) => all.slice(-2).map((bytes) => madeWrong(bytes, version))),
      );
    const broken = /breaks an invariant: .*task/;
    expect(markers(replayAs(PREVIOUS_RELEASE), "fault").join()).to.match(broken);

    const old = replayAs("0.9.0");
    expect(markers(old, "fault")).to.deep.equal([]);
    expect(old.differences.join()).to.match(broken).and.include("recorded by Skein 0.9.0");
  });
});

const HEALTH = { test: ["true"], intervalMs: 500, timeoutMs: 500, retries: 2, startPeriodMs: 0 };

function started(options: RecordedOptions): RecordedWorld {
  const world = new RecordedWorld(options);
  world.start();
  const nodes = () => world.leader()?.manager?.view.nodes.size;
  world.until("nodes joined", 20_000, () => nodes() === world.nodes.length);
  return world;
}

function create(world: RecordedWorld, name: string, count: number, more?: Partial<ProcessSpec>) {
  const spec = serviceSpec(name, count, 9000 + (world.leader()?.manager?.view.services.size ?? 0));
  const task = { ...spec.task, process: { ...spec.task.process, ...more } };
  world.write({ kind: "create-service", serviceId: serviceId(name), spec: { ...spec, task } });
}

/** Replays all segments, and then every second one, so that each starts from its saved states. */
function expectRepeated(incident: Incident): IncidentReplay {
  const later = withSegments(incident, (segments) => segments.filter((_, at) => at % 2 === 1));
  const [whole] = [incident, later].map((one) => {
    const replay = new IncidentReplay(one);
    expect(replay.differences).to.deep.equal([]);
    expect(replay.missing).to.deep.equal([]);
    expect(markers(replay, "fault")).to.deep.equal([]);
    expect(replay.length).to.equal(recordedSteps(one));
    return replay;
  });
  const replay = must(whole, "a replay");
  expect([...new Set(replay.spans.map(({ machine }) => machine))]).to.have.members(MACHINES);
  return replay;
}

function withSegments(
  incident: Incident,
  choose: (segments: readonly Uint8Array[]) => Uint8Array[],
): Incident {
  const nodes = incident.nodes.map((node) => ({ ...node, segments: choose(node.segments) }));
  return { ...incident, nodes };
}

function recordedSteps({ nodes }: Incident): number {
  return nodes
    .flatMap(({ segments }) => segments.map(decodeRecordingSegment))
    .flatMap((segment) => (segment.ok ? segment.value.frames : []))
    .reduce((sum, frame) => sum + (frame.kind === "steps" ? frame.steps.length : 0), 0);
}

function markers(replay: IncidentReplay, kind: string): readonly string[] {
  return Array.from({ length: replay.length }, (_, at) => replay.step(at + 1).markers)
    .flat()
    .filter((marker) => marker.kind === kind)
    .map(({ text }) => replay.named(text));
}

/** Changes the saved running tasks into ready ones that the data plane knows. */
function madeWrong(bytes: Uint8Array, version: string): Uint8Array {
  const segment = decodeRecordingSegment(bytes);
  if (!segment.ok) return bytes;
  const { head, frames } = segment.value;
  const changed = frames.map((frame) => {
    if (frame.kind !== "state" || frame.machine !== "agent") return frame;
    const text = JSON.stringify(frame.state, (_, value) => value ?? "none");
    const state = JSON.parse(text.replaceAll('"state","running"', '"state","ready"'), (_, value) =>
      value === "none" ? undefined : value,
    );
    return { ...frame, state };
  });
  return Buffer.concat([{ ...head, version }, ...changed].map(encodeRecordingFrame));
}

/** Puts a planted text wherever a user's data can reach an agent, gossip or the dispatcher. */
function plantSecrets(world: RecordedWorld): void {
  const text = (what: string): string => `${PLANTED} ${what}`;
  const view = must(world.leader()?.manager?.view, "a view");
  for (const { id, version, spec } of view.nodes.list()) {
    const labels = { zone: text("node label") };
    world.write({ kind: "update-node", nodeId: id, version, spec: { ...spec, labels } });
  }
  const sealed = (what: string, key = "key") => ({ key, box: Buffer.from(text(what)) });
  const trust = {
    ...{ rootPem: text("root"), rootKey: sealed("root key"), unlockKey: sealed("unlock key") },
    ...{ workerSecret: sealed("token"), managerSecret: sealed("token") },
    ...{ certificateLifeMs: 86_400_000, longestLifeMs: 86_400_000, forceRotate: 0 },
  };
  world.write({ kind: "set-trust", specIndex: 0, labels: {}, taskHistoryLimit: 5, trust });
  expect(view.cluster?.trust).to.not.equal(undefined);
  // Values of this size are cut into several messages. Their digests would not be.
  const long = "x".repeat(400_000);
  const secrets = { open: sealed("secret"), lost: sealed("secret", LOST_KEY) };
  const large = { a: sealed(long), b: sealed(long), c: sealed(long), d: sealed(long) };
  for (const [name, data] of Object.entries({ ...secrets, ...large })) {
    const spec = { name, labels: {}, data };
    world.write({ kind: "create-secret", secretId: secretId(`secret-${name}`), spec });
  }
  const config = { name: "page", labels: {}, data: Buffer.from(text("config")) };
  world.write({ kind: "create-config", configId: configId("config-page"), spec: config });
  const files = (kind: "secret" | "config", ...names: string[]) =>
    names.map((name) => {
      return { kind, id: `${kind}-${name}`, name, target: name, uid: "0", gid: "0", mode: 0o400 };
    });
  create(world, "sick", 1, {
    command: [text("command")],
    args: [text("argument")],
    env: [`PASSWORD=${text("value")}`, "ZONE={{.Node.Labels.zone}}"],
    labels: { owner: text("label") },
    health: { ...HEALTH, test: [text("check")] },
    files: [...files("secret", "open", "a", "b", "c", "d"), ...files("config", "page")],
  });
  // This task waits for the lost secret, so its agent keeps the other one.
  create(world, "waits", 1, { files: files("secret", "open", "lost") });
  create(world, "broken", 1, { env: [`A=${text("template")}{{.Node.Labels.missing}}`] });
  create(world, "large", 24, { env: [`A=${text(long.slice(0, 120_000))}`] });
  const tls = { ...serviceSpec("tls", 0, 8443), labels: { "skein.tls": "open" } };
  world.write({ kind: "create-service", serviceId: serviceId("tls"), spec: tls });
  world.run(2000);
  for (const { machine } of world.workers) {
    for (const { taskId } of machine.running().map(({ spec }) => spec)) {
      machine.engine?.tell({ kind: "warning", taskId, message: text("warning") });
      const failed = { kind: "checked", taskId, healthy: false, output: text("output") } as const;
      for (let check = 0; check < HEALTH.retries; check += 1) machine.engine?.tell(failed);
    }
  }
  world.run(2000);
  // New sessions compare hidden texts with the store's, and new agents read their records.
  world.network.partition(world.nodes.map(({ config: { address } }) => [address]));
  world.workers[0]?.killWorker();
  world.run(500);
  world.network.heal();
  world.start();
  world.run(6000);
}
