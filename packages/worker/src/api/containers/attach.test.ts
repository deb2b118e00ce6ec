import { appendFileSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { expect } from "chai";
import { followRawOutput } from "./attach.ts";

const ZERO_BYTES = 32 * 1024 * 1024;

describe("the raw output of an attached container", () => {
  let directory = "";
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-attach-"));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  /** Reads a file that has a hole after `head`, and returns what goes to stderr. */
  async function readNotices(head: string): Promise<readonly string[]> {
    const path = join(directory, "stdout");
    writeFileSync(path, head);
    truncateSync(path, ZERO_BYTES);
    appendFileSync(path, "kept");

    const notices: string[] = [];
    let outputBytes = 0;
    const frame = (bytes: Uint8Array, stream?: "stderr") => {
      if (stream === undefined) outputBytes += bytes.length;
      else notices.push(Buffer.from(bytes).toString());
      return bytes;
    };
    const watch = () => ({ cancel: () => undefined });
    const source = { path, from: 0, frame, mayWrite: () => false, watch };
    await followRawOutput(source, new PassThrough().resume(), new AbortController().signal);
    expect(outputBytes).to.equal(ZERO_BYTES + 4);
    return notices;
  }

  it("marks a trimmed part once", async () => {
    expect((await readNotices("")).join("")).to.match(/^skein: incomplete log stream: .*\n$/);
  });

  it("does not mark the program's own zeros", async () => {
    expect(await readNotices("header")).to.deep.equal([]);
  });
});
