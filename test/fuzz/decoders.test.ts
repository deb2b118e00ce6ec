/**
 * Feeds almost valid frames to every decoder that faces the network. A decoder must accept or
 * reject each frame quickly and without side effects.
 *
 * A longer run: `SKEIN_FUZZ_SECONDS=600 npm test -- fuzz`. Other frames: `SKEIN_FUZZ_SEED=7`.
 */
import { expect } from "chai";
import * as v from "valibot";
import { frame, rng } from "./fuzzer.ts";
import { message, TARGETS, type Target } from "./targets.ts";

const SEED = Number(process.env["SKEIN_FUZZ_SEED"] ?? 20_261_123);
const SECONDS = Number(process.env["SKEIN_FUZZ_SECONDS"] ?? 0);
/** The number of frames per target in a short run. */
const FRAMES = 500;
/** More CPU time for one frame is an algorithmic blow-up. Other load does not add to it. */
const FRAME_CPU_MS_MAX = 2000;
const MEMORY_BYTES_MAX = 300 * 1024 * 1024;

interface Course {
  readonly frames: number;
  readonly taken: number;
  /** The first failure, with the frame that caused it. */
  readonly finding?: string;
}

function run(target: Target, until: { readonly frames: number; readonly ms: number }): Course {
  const random = rng(SEED ^ nameHash(target.name));
  const seeds = target.seeds(random);
  const began = performance.now();
  let taken = 0;
  for (let count = 0; ; count += 1) {
    const bytes = seeds[count] ?? frame(random, seeds);
    const before = process.cpuUsage();
    try {
      if (target.read(bytes)) taken += 1;
    } catch (error) {
      return { frames: count, taken, finding: shown(bytes, String(error)) };
    }
    const cpuMs = process.cpuUsage(before).user / 1000;
    if (cpuMs > FRAME_CPU_MS_MAX) {
      return { frames: count, taken, finding: shown(bytes, `${cpuMs} ms of CPU time`) };
    }
    // The valid frames come first. If a target rejects most of them, fuzzing it proves nothing.
    if (count === seeds.length - 1 && taken <= seeds.length / 2) {
      return { frames: count, taken, finding: `takes ${taken} of ${seeds.length} right frames` };
    }
    if (count >= until.frames && performance.now() - began >= until.ms) {
      return { frames: count, taken };
    }
  }
}

function nameHash(text: string): number {
  return [...text].reduce((sum, letter) => Math.imul(sum, 31) + letter.charCodeAt(0), 7);
}

function shown(bytes: Uint8Array, what: string): string {
  return `${what}: ${Buffer.from(bytes).toString("hex")}`;
}

describe(`decoders that face the network (SKEIN_FUZZ_SEED=${SEED})`, function () {
  const ms = (SECONDS * 1000) / TARGETS.length;
  this.timeout(60_000 + 2 * ms);
  const keys = Object.getOwnPropertyNames(Object.prototype).length;

  for (const target of TARGETS) {
    it(`${target.name}: accepts or rejects each frame, without side effects`, () => {
      const before = process.memoryUsage().rss;
      const { finding } = run(target, { frames: FRAMES, ms });
      expect(finding).to.equal(undefined);
      expect(process.memoryUsage().rss - before, "bytes").to.be.below(MEMORY_BYTES_MAX);
      expect(Object.getOwnPropertyNames(Object.prototype)).to.have.length(keys);
    });
  }

  it("finds a planted bug: a decoder that trusts a length field", () => {
    const right = Buffer.from("0568656c6c6f", "hex");
    const canary: Target = {
      name: "canary",
      seeds: () => [right],
      read: (bytes) => {
        const text = new Uint8Array(bytes[0] ?? 0);
        text.set(bytes.subarray(1)); // Throws when more follows than was announced.
        return true;
      },
    };
    expect(run(canary, { frames: FRAMES, ms: 0 }).finding).to.match(/RangeError/);
  });

  it("finds a planted bug: a decoder whose output does not survive a round trip", () => {
    const term = v.pipe(v.string(), v.transform(Number));
    const canary = message("canary", v.object({ term }));
    expect(run(canary, { frames: FRAMES, ms: 0 }).finding).to.match(/not taken again/);
  });
});
