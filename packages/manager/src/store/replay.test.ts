import { readdirSync, readFileSync } from "node:fs";
import { logIndex } from "@skein/common/ids";
import { expect } from "chai";
import { COMMAND_HANDLERS } from "./apply/handlers.ts";
import { COMMAND_VERSION } from "./command-version.ts";
import { decodeEnvelope } from "./envelope.ts";
import { findStoreViolations } from "./invariants.ts";
import { createStore } from "./store.ts";

interface Recorded {
  readonly entries: readonly { index: number; data: string; answer: string }[];
  readonly digests: readonly { index: number; digest: string }[];
  readonly snapshot: string;
}

const FOLDER = new URL("../../../../test/fixtures/store/", import.meta.url);

function read(name: string): Recorded {
  return JSON.parse(readFileSync(new URL(name, FOLDER), "utf8")) as Recorded;
}

/** The log of a released command version is never rewritten. */
const NAMES = readdirSync(FOLDER).filter((file) => file.endsWith(".json"));

for (const name of NAMES) {
  describe(`the recorded ${name}`, () => {
    const { entries, digests, snapshot } = read(name);

    it("replays to the recorded results and digests", () => {
      const store = createStore();
      const seen = [];
      for (const { index, data, answer: response } of entries) {
        const result = store.applyEntry(logIndex(index), Buffer.from(data, "base64"));
        const said = result.ok
          ? `accepted, ${result.value.skipped.length} skipped`
          : result.error.code;
        expect(said, `entry ${index}`).to.equal(response);
        if (digests.some((one) => one.index === index))
          seen.push({ index, digest: store.digest() });
      }
      expect(seen).to.deep.equal(digests);
      expect(findStoreViolations(store.view)).to.deep.equal([]);
    });

    it("has a snapshot that restores to the last digest", () => {
      const store = createStore();
      const last = digests.at(-1);
      const index = logIndex(entries.at(-1)?.index ?? 0);
      expect(store.restore(index, Buffer.from(snapshot, "base64")).ok).to.equal(true);
      expect(store.digest()).to.equal(last?.digest);
    });
  });
}

describe("the recorded logs", () => {
  const applied = NAMES.flatMap((name) => read(name).entries).flatMap(({ data, answer }) => {
    const envelope = decodeEnvelope(Buffer.from(data, "base64"));
    return envelope.ok && answer.startsWith("accepted, 0") ? [envelope.value] : [];
  });

  it("hold a command of every kind that had an effect", () => {
    const kinds = new Set(applied.map(({ command }) => command.kind));
    expect([...kinds].toSorted()).to.deep.equal(Object.keys(COMMAND_HANDLERS).toSorted());
  });

  it("hold a command of every version that had an effect", () => {
    const recorded = new Set(applied.map(({ version }) => version));
    const versions = Array.from({ length: COMMAND_VERSION }, (_, at) => at + 1);
    const missing = versions.filter((version) => !recorded.has(version));
    expect(missing, "Run: npx tsx test/fixtures/store/record.ts VERSION").to.deep.equal([]);
  });
});
