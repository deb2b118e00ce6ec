/** Records Raft in seeded storms, damages the recordings as life does, and replays them. */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { decodeIncident, type Incident } from "@skein/common/recording/incident";
import { RECORDING_SEGMENT_MS } from "@skein/common/recording/limits";
import { Recorder } from "@skein/common/recording/recorder";
import { Redactor } from "@skein/common/recording/redact";
import { decodeRecordingSegment, encodeRecordingFrame } from "@skein/common/recording/segment";
import { instant, wallTime } from "@skein/common/time";
import { createRecordedRaft } from "@skein/manager/recording/raft-recording";
import { describeRaftStatus } from "@skein/raft/describe";
import { runChaos } from "@skein/raft/testing/chaos";
import { seededRandom } from "@skein/raft/testing/random";
import { expect } from "chai";
import { IncidentReplay } from "./replay.ts";

const SEEDS = Number(process.env["SKEIN_REPLAY_SEEDS"] ?? 12);
/** A storm lasts seconds. The recorder's clock runs faster, so that it makes several segments. */
const SPEED = RECORDING_SEGMENT_MS / 1500;

function recordStorm(seed: number) {
  const rings = new Map<string, Uint8Array[][]>();
  /** Each member's status after each of its steps. */
  const lived = new Map<string, string[]>();
  let runs = 0;
  const report = runChaos(seed, undefined, (options, clock) => {
    const segments = rings.get(options.id) ?? [];
    rings.set(options.id, segments);
    const statuses = lived.get(options.id) ?? [];
    lived.set(options.id, statuses);
    runs += 1;
    const fast = () => clock.now() * SPEED;
    const recorder = new Recorder({
      clock: { now: () => instant(fast()), wall: () => wallTime(fast()), after: clock.after },
      ring: {
        begin: () => void segments.push([]),
        write: (item) => void segments.at(-1)?.push(item),
      },
      redactor: new Redactor(() => ""),
      version: "1.0.0",
      run: `${runs}`,
      failed: (error) => expect.fail(String(error)),
    });
    const raft = createRecordedRaft(recorder, options);
    const step: typeof raft.step = (now, input) => {
      const effects = raft.step(now, input);
      statuses.push(describeRaftStatus(raft.status()));
      return effects;
    };
    return { ...raft, step };
  });
  const nodes = [...rings].map(([id, segments]) => ({
    id,
    name: id,
    skewMs: 0,
    segments: segments.map((frames) => Buffer.concat(frames)),
  }));
  const incident: Incident = { format: 1, version: "1.0.0", savedAt: 0, nodes, missing: [] };
  return { incident, lived, report };
}

function listMarkers(replay: IncidentReplay, kind: string): string[] {
  return Array.from({ length: replay.length }, (_, at) => replay.step(at + 1).markers)
    .flat()
    .flatMap((marker) => (marker.kind === kind ? [marker.text] : []));
}

/** Loses nodes, segments and the ends of segments, and sets clocks wrong. */
function damaged(incident: Incident, seed: number): Incident {
  const random = seededRandom(seed);
  const nodes = incident.nodes
    .filter(() => random.below(6) > 0)
    .map((node) => ({
      ...node,
      skewMs: [0, 0, -300, 300, -5000, 5000, 1e7][random.below(7)] ?? 0,
      segments: node.segments
        .filter(() => random.below(4) > 0)
        .map((bytes) => bytes.subarray(0, random.below(4 * bytes.length))),
    }));
  return { ...incident, nodes };
}

describe("Raft, recorded in storms and replayed", function () {
  this.timeout(300_000);

  it("changes nothing of the run that it records", () => {
    expect(recordStorm(1).report).to.deep.equal(runChaos(1));
  });

  it("passes through the states of the real run, forwards and backwards", () => {
    const { incident, lived } = recordStorm(2);
    const replay = new IncidentReplay(incident);
    const statusAt = (step: number) => describeRaftStatus(Object(replay.raftAfter(step)).status());
    const forwards = Array.from({ length: replay.length }, (_, at) => statusAt(at + 1));
    for (const { node, numbers } of replay.spans) {
      const statuses = numbers.map((number) => forwards[number - 1]).join("\n");
      expect(lived.get(node)?.join("\n").includes(statuses), node).to.equal(true);
    }
    expect(replay.length).to.be.above(500);
    for (let step = replay.length; step > 0; step -= 97) {
      expect(statusAt(step)).to.equal(forwards[step - 1]);
    }
  });

  it("finds no difference and no fault, however much of the recording is lost", () => {
    const reasons = new Set<string>();
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { incident } = recordStorm(seed);
      for (const item of [incident, damaged(incident, seed), damaged(incident, seed + SEEDS)]) {
        const replay = new IncidentReplay(item);
        expect([...replay.differences, ...listMarkers(replay, "fault")], `seed ${seed}`).to.eql([]);
        for (const text of listMarkers(replay, "vote")) reasons.add(text);
      }
    }
    const all = [...reasons].join("\n");
    for (const reason of [
      "it is already in term",
      "it has voted for",
      "its own log",
      "it is still in contact",
    ]) {
      expect(all).to.match(new RegExp(`^denies .*: ${reason}`, "m"));
    }
    expect(all).not.to.contain("undefined");
  });

  it("stops a machine where it differs from the recording, and reports it", () => {
    const { incident } = recordStorm(3);
    const [node, ...others] = incident.nodes;
    const { head, frames } = Object(decodeRecordingSegment(Object(node).segments[0])).value;
    frames[1].steps[0][3][0] += 1;
    const segments = [Buffer.concat([head, ...frames].map(encodeRecordingFrame))];
    const replay = new IncidentReplay({
      ...incident,
      nodes: [{ ...Object(node), segments }, ...others],
    });
    expect(replay.differences).to.deep.equal([
      `the raft of ${node?.name}, recorded by Skein 1.0.0: ` +
        "its step 1 has a different result (its timer fires)",
    ]);
    expect(replay.spans.map((span) => span.node)).not.to.include(node?.name);
    expect(replay.length).to.be.above(0);
  });

  it("replays segments of format 1", () => {
    const file = new URL("../../../test/fixtures/recording/segments-1.incident", import.meta.url);
    const incident = Object(decodeIncident(gunzipSync(readFileSync(file)))).value;
    expect(
      Object(decodeRecordingSegment(incident.nodes[0].segments[0])).value.head.format,
    ).to.equal(1);
    const replay = new IncidentReplay(incident);
    expect(replay.differences).to.deep.equal([]);
    expect(replay.length).to.equal(921);
  });

  it("reports why it cannot run a state or a machine of another version", () => {
    const head = { kind: "head", format: 1, version: "9.0.0", run: "", offsetMs: 0 } as const;
    const frames = ["raft", "oracle"].flatMap((machine, track) => [
      { kind: "state", track, machine, at: 0, steps: 0, state: { newer: true } } as const,
      { kind: "steps", track, first: 0, steps: [[0, { kind: "wake" }, [], [1]]] } as const,
    ]);
    const segments = [Buffer.concat([head, ...frames].map(encodeRecordingFrame))];
    const nodes = [{ id: "a", name: "a", skewMs: 0, segments }];
    const { differences } = new IncidentReplay({ ...head, savedAt: 0, nodes, missing: [] });
    expect(differences[0]).to.contain(
      "raft of a, recorded by Skein 9.0.0: its state cannot be read",
    );
    expect(differences[1]).to.contain("this version has no such state machine");
  });
});
