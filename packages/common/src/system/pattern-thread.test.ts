import { expect } from "chai";
import fc from "fast-check";
import type { LineMatchError, LineMatches } from "../io/line-matcher.ts";
import { PATTERN_LINE_MS_MAX } from "../limits.ts";
import type { Result } from "../result.ts";
import { joinUnfilteredLines, keepMatchingLines, splitLogBlock } from "../wire/log-blocks.ts";
import { PatternThread } from "./pattern-thread.ts";

/** The lookahead keeps V8 from switching to its linear-time engine. */
const ENDLESS = "^(?=a)(a+)+$";
const STUCK_LINE = Buffer.from(`${"a".repeat(80)}!\n`);

describe("the thread for patterns", () => {
  /** The last timer, which only the test fires. */
  let timer = { delayMs: 0, fire: (): void => undefined };
  const thread = new PatternThread({
    after: (delayMs, fire) => {
      timer = { delayMs, fire };
      return { cancel: () => undefined };
    },
  });
  after(() => thread.close());
  const match = (source: string, lines: Uint8Array, ignoreCase = false) =>
    new Promise<Result<LineMatches, LineMatchError>>((done) => {
      thread.match({ source, ignoreCase }, lines, done);
    });

  it("keeps the lines of blocks that match alone, with their bytes and offsets", async () => {
    const pieces = ["a", "B", "é", "😀", "\r", "\n", "\r\n"].map((text) => Buffer.from(text));
    const piece = fc.constantFrom(...pieces, Buffer.of(0xff), Buffer.of(0xe2, 0x82));
    const block = fc.record({
      line: fc.array(piece, { minLength: 1, maxLength: 12 }).map((all) => Buffer.concat(all)),
      offset: fc.nat(100),
    });
    const source = fc.constantFrom("a", "^b", "a$", "^$", "é.", "\ufffd", "[^a]{2}", "\\r");
    const describe = ({ line, offset }: { line: Uint8Array; offset: number }) =>
      `${offset} ${Buffer.from(line).toString("hex")}`;
    await fc.assert(
      fc.asyncProperty(fc.array(block, { minLength: 1 }), source, async (blocks, pattern) => {
        const result = await match(pattern, joinUnfilteredLines(blocks), true);
        const kept = keepMatchingLines(blocks, result.ok ? result.value : expect.fail());
        const expected = blocks
          .flatMap((each) => [...splitLogBlock(each)])
          .filter(({ line }) => new RegExp(pattern, "i").test(`${line}`.replace(/\r?\n?$/, "")));
        const lines = kept.flatMap((each) => [...splitLogBlock(each)]);
        expect(lines.map(describe)).to.deep.equal(expected.map(describe));
      }),
    );
  });

  it("finishes nested repetition that the linear-time engine can run", async () => {
    expect(await match("(a+)+$", STUCK_LINE)).to.deep.equal({ ok: true, value: [] });
  });

  it("gives up a line that takes too long, and serves the next search", async () => {
    const [stuck, next] = [match(ENDLESS, STUCK_LINE), match("b", Buffer.from("a\nb\n"))];
    expect(timer.delayMs).to.equal(PATTERN_LINE_MS_MAX);
    timer.fire();
    expect(await stuck).to.have.nested.property("error.kind", "too-slow");
    expect(await next).to.deep.equal({ ok: true, value: [2, 4] });
  });

  it("ends a match that is cancelled", async () => {
    const pattern = { source: ENDLESS, ignoreCase: false };
    thread.match(pattern, STUCK_LINE, () => expect.fail("it was cancelled")).cancel();
    expect(await match("a", STUCK_LINE)).to.deep.equal({ ok: true, value: [0, 82] });
  });

  it("lets a quick search pass one that is slow on every line", async () => {
    const lines = Buffer.from(`${"a".repeat(18)}!\n`.repeat(1_000_000));
    const slow = thread.match({ source: ENDLESS, ignoreCase: false }, lines, () => expect.fail());
    expect(await match("b", Buffer.from("b\n"))).to.deep.equal({ ok: true, value: [0, 2] });
    slow.cancel();
  });

  it("reports a pattern that it cannot compile", async () => {
    expect(await match("(", STUCK_LINE)).to.have.nested.property("error.kind", "failed");
  });
});
