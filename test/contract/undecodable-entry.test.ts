/** An earlier release could write an entry that does not decode (test/fixtures/wal/README.md). */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Result } from "@skein/common/result";
import { createFileDisk } from "@skein/common/system/fs/file-disk";
import { createStore } from "@skein/manager/store/store";
import { type OpenedRaftStorage, openRaftStorage } from "@skein/raft/wal/open-storage";
import type { StorageError } from "@skein/raft/wal/raft-storage";
import { expect } from "chai";
import { DIRECTORY, WalWorld } from "../sim/wal/harness.ts";

interface Recorded {
  readonly answers: readonly string[];
  readonly digest: string;
  readonly files: Readonly<Record<string, string>>;
}

describe("a log with an entry that does not decode", () => {
  let root: string;
  before(() => {
    root = mkdtempSync(join(tmpdir(), "skein-wal-"));
  });
  after(() => rmSync(root, { recursive: true, force: true }));

  it("opens, and gives the results and the state of the release that wrote it", async () => {
    const path = new URL("../fixtures/wal/undecodable-entry.json", import.meta.url);
    const recorded: Recorded = JSON.parse(readFileSync(path, "utf8"));
    mkdirSync(join(root, DIRECTORY));
    for (const [name, bytes] of Object.entries(recorded.files)) {
      writeFileSync(join(root, DIRECTORY, name), bytes, "base64");
    }
    const options = new WalWorld(1).options({ disk: createFileDisk(root) });
    const opened = await new Promise<Result<OpenedRaftStorage, StorageError>>((resolve) =>
      openRaftStorage(options, resolve),
    );
    if (!opened.ok) throw new Error(opened.error.message);
    await new Promise<void>((resolve) => opened.value.storage.close(resolve));
    const store = createStore();
    const answers = opened.value.recovered.entries.map(({ index, data }) => {
      const result = store.applyEntry(index, data);
      return result.ok ? "ok" : result.error.message;
    });
    expect(answers).to.deep.equal(recorded.answers);
    expect(answers[2]).to.contain("does not decode");
    expect(store.digest()).to.equal(recorded.digest);
  });
});
