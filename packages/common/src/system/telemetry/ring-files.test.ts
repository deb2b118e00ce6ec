import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import fc from "fast-check";
import { parseRecordingRetention } from "./node-recording.ts";
import { DiskRingBuffer, RECORDING_QUEUE_BYTES_MAX, readRingSegments } from "./ring-files.ts";

const MINUTE_MS = 60_000;

describe("a ring on disk", () => {
  let directory: string;
  let problems: (string | undefined)[];
  const rings: DiskRingBuffer[] = [];
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-ring-"));
    problems = [];
  });
  afterEach(async () => {
    for (const ring of rings.splice(0)) await ring.close();
    rmSync(directory, { recursive: true, force: true });
  });

  function openRing(bytesMax = 1000): DiskRingBuffer {
    const changed = (problem: string | undefined) => void problems.push(problem);
    const ring = new DiskRingBuffer({ directory, bytesMax, retentionMs: MINUTE_MS, changed });
    rings.push(ring);
    return ring;
  }
  async function segment(ring: DiskRingBuffer, ...frames: string[]): Promise<void> {
    ring.begin();
    for (const frame of frames) ring.write(Buffer.from(frame));
    await ring.drained();
  }
  const paths = () => readdirSync(directory).map((name) => join(directory, name));
  const contents = async (lastMs = Infinity) =>
    (await readRingSegments(directory, lastMs)).map(({ bytes }) => String(bytes));

  it("never outgrows its bound, also across restarts (B1)", async () => {
    const moves = fc.sample(
      fc.oneof(fc.nat(400), fc.nat(1200), fc.constantFrom("begin", "again")),
      { numRuns: 200 },
    );
    let ring = openRing();
    let most = 0;
    for (const move of ["begin", ...moves]) {
      if (move === "again") ring = openRing();
      if (typeof move === "number") ring.write(new Uint8Array(move));
      else ring.begin();
      await ring.drained();
      most = Math.max(
        most,
        paths().reduce((sum, path) => sum + statSync(path).size, 0),
      );
    }
    expect(most).to.be.within(900, 1000);
  });

  it("drops the oldest segments first", async () => {
    const ring = openRing(10);
    for (const text of ["aaaa", "bbbb", "cccc"]) await segment(ring, text);
    expect(await contents()).to.deep.equal(["bbbb", "cccc"]);
  });

  it("keeps a previous process's last minutes for one more segment", async () => {
    await segment(openRing(), "crash");
    utimesSync(paths()[0] ?? "", 1000, 1000);
    const ring = openRing();
    await segment(ring, "first");
    expect(await contents()).to.deep.equal(["crash", "first"]);
    expect(await contents(MINUTE_MS)).to.deep.equal(["first"]);
    await segment(ring, "second");
    expect(await contents()).to.deep.equal(["first", "second"]);
  });

  it("reports a write failure once, and continues with a later segment (B2)", async () => {
    const ring = openRing();
    rmSync(directory, { recursive: true });
    await segment(ring, "lost");
    await segment(ring, "lost");
    mkdirSync(directory);
    ring.write(Buffer.from("lost too"));
    await segment(ring, "a", "b");
    expect(await contents()).to.deep.equal(["ab"]);
    expect(problems).to.have.length(2);
    expect(problems[0]).to.contain("ENOENT");
    expect(problems[1]).to.equal(undefined);
  });

  it("drops what a slow disk cannot take, instead of holding it in memory", async () => {
    const ring = openRing(Infinity);
    ring.begin();
    ring.write(new Uint8Array(RECORDING_QUEUE_BYTES_MAX + 1));
    ring.write(Buffer.from("more"));
    expect(problems).to.deep.equal(["the disk is slow"]);
  });

  it("writes what is waiting when the process exits", () => {
    const ring = openRing();
    ring.begin();
    ring.write(Buffer.from("last words"));
    ring.writeNow();
    expect(statSync(paths()[0] ?? "").size).to.equal(10);
  });
});

describe("SKEIN_RECORD", () => {
  it("takes a time, or off", () => {
    const values = ["", "off", " OFF ", "0", "10m", "1h"].map((one) =>
      parseRecordingRetention(one),
    );
    const minutes = values.map((value) => Object(value).value / MINUTE_MS);
    expect(minutes).to.deep.equal([5, 0, 0, 0, 10, 60]);
  });

  it("rejects anything else, and names the valid values", () => {
    for (const text of ["5", "30s", "2h", "yes"]) {
      expect(Object(parseRecordingRetention(text)).error).to.contain(
        "expected off, or a duration from 1m to 60m",
      );
    }
  });
});
