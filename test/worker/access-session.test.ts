import { appendFileSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "@skein/common/io/log";
import { createFileDisk } from "@skein/common/system/fs/file-disk";
import { systemClock } from "@skein/common/system/system-clock";
import type { LogRequest } from "@skein/common/wire/log-messages";
import { AccessLogSession } from "@skein/worker/logs/access-session";
import { LogTailer } from "@skein/worker/logs/log-tailer";
import { expect } from "chai";

const REQUEST = { taskIds: [], stdout: true, stderr: false, access: "web" } as const;

describe("a request for an access log", () => {
  let directory = "";
  let path = "";
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-access-"));
    mkdirSync(join(directory, "access"));
    path = join(directory, "access", "web.log");
  });
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  function request(request: Partial<LogRequest>) {
    const clock = systemClock();
    const disk = createFileDisk(directory);
    const tailer = new LogTailer({ disk, clock, log: silentLog });
    const lines: string[] = [];
    const ports = { disk, clock, tailer, wall: () => 1 };
    const session = new AccessLogSession(
      ports,
      { ...REQUEST, follow: false, ...request },
      {
        send: (message) => {
          lines.push(
            message.kind === "end" ? "(end)" : Buffer.from(message.line).toString().trim(),
          );
          return true;
        },
        queuedBytes: () => 0,
      },
    );
    session.start();
    const until = async (count: number): Promise<void> => {
      while (lines.length < count) await new Promise((resolve) => setTimeout(resolve, 10));
    };
    return { lines, until, session };
  }

  it("gives all whole lines, or the last ones", async () => {
    writeFileSync(path, "a\nb\nc\nhalf");
    const all = request({});
    await all.until(4);
    expect(all.lines).to.deep.equal(["a", "b", "c", "(end)"]);
    const last = request({ tail: 2 });
    await last.until(3);
    expect(last.lines).to.deep.equal(["b", "c", "(end)"]);
  });

  it("is empty for a service without an access log", async () => {
    const none = request({ access: "../../etc/passwd" });
    await none.until(1);
    expect(none.lines).to.deep.equal(["(end)"]);
  });

  const owners = [
    ["its own log", "id1", { accessId: "id1" }, ["a", "(end)"]],
    ["nothing of a removed service with its name", "id0", { accessId: "id1" }, ["(end)"]],
    ["a log without an owner", undefined, { accessId: "id1" }, ["a", "(end)"]],
  ] as const;
  for (const [name, owner, fields, expected] of owners) {
    it(`gives a service ${name}`, async () => {
      writeFileSync(path, "a\n");
      if (owner !== undefined) writeFileSync(join(directory, "access", "web.id"), owner);
      const { lines, until } = request(fields);
      await until(expected.length);
      expect(lines).to.deep.equal(expected);
    });
  }

  it("follows what is added, into the next file too", async () => {
    writeFileSync(path, "one\n");
    const { lines, until, session } = request({ follow: true });
    await until(1);
    appendFileSync(path, "two, which is long\n");
    await until(2);
    renameSync(path, `${path}.1`);
    writeFileSync(path, "three\n");
    await until(3);
    session.close();
    expect(lines).to.deep.equal(["one", "two, which is long", "three"]);
  });

  async function follow(change: () => void, count: number): Promise<readonly string[]> {
    writeFileSync(path, "one\n");
    const { lines, until, session } = request({ follow: true });
    await until(1);
    await new Promise((resolve) => setTimeout(resolve, 50));
    change();
    await until(1 + count);
    session.close();
    return lines.slice(1);
  }

  function rotate(text: string): void {
    renameSync(path, `${path}.1`);
    writeFileSync(path, text);
  }

  it("finishes a rotated file before it reads the next", async () => {
    const lines = await follow(() => {
      appendFileSync(path, "two\n");
      rotate("3\n");
    }, 2);
    expect(lines).to.deep.equal(["two", "3"]);
  });

  it("marks the gap after several rotations, and reads both files that are left", async () => {
    const [gap, ...rest] = await follow(() => ["lost\n", "older\n", "newest\n"].forEach(rotate), 3);
    expect(gap).to.match(/^skein: incomplete log stream: the access log was rotated/);
    expect(rest).to.deep.equal(["older", "newest"]);
  });
});
