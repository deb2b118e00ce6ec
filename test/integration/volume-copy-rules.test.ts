/** Each rule of a capture has a write that is copied with the rule, and missed without it. */
import * as fs from "node:fs";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import type { CaptureRequest } from "@skein/worker/volume-jobs/copy/interfaces";
import { expect } from "chai";
import { pause } from "../support/wait.ts";
import { CopyFixture, createFreeze, findScript, getError, run } from "./volume-copy/fixture.ts";
import { buildMutant } from "./volume-copy/mutant.ts";

const MAPPER = `import mmap, sys
file = open(sys.argv[1], "r+b")
mapping = mmap.mmap(file.fileno(), 0)
for line in sys.stdin:
    mapping[0] = int(line)
    print()`;

/** Longer than a tick of the kernel's coarse clock. */
const TICK_MS = 30;

describe("the rules of a capture", () => {
  let fixture: CopyFixture;
  beforeEach(function () {
    // Mounts and userfaultfd need root.
    needRoot(this);
    fixture = new CopyFixture();
  });
  afterEach(() => fixture?.close());

  async function mutate(file: string, text: string, replacement: string): Promise<void> {
    fixture.copier = await buildMutant(fixture.scratch, file, text, replacement);
  }

  let files = 0;
  function createFile(): string {
    const path = join(fixture.data, `file-${files++}`);
    fs.writeFileSync(path, Buffer.alloc(4096, 7));
    return path;
  }

  async function isCopied(path: string, request: Partial<CaptureRequest>): Promise<boolean> {
    await fixture.transfer(request);
    return fs.readFileSync(path).equals(fs.readFileSync(path.replace(fixture.data, fixture.copy)));
  }

  /** Writeback by the kernel or another test can hide the fault, so one miss is enough. */
  async function expectMiss(attempt: () => Promise<boolean>): Promise<void> {
    for (let tries = 0; tries < 10; tries++) if (!(await attempt())) return;
    expect.fail("the write was copied without the rule");
  }

  /** Stores to one page before the capture, and again just before pause number `last`. */
  async function storeTwice(last = 2): Promise<boolean> {
    const path = createFile();
    const mapper = fixture.startPython("-c", MAPPER, path);
    await mapper.ask("1");
    await pause(TICK_MS);
    return isCopied(path, { freeze: createFreeze((at) => at >= last && mapper.ask(`${at + 1}`)) });
  }

  async function startSlowWrite(): Promise<{ path: string; finish(): Promise<unknown> }> {
    const path = createFile();
    const writer = fixture.startPython(findScript("slow-write.py"), path);
    await writer.ask();
    await pause(TICK_MS);
    let finished: Promise<string> | undefined;
    return { path, finish: () => (finished ??= writer.ask()) };
  }

  it("flushes a file, so that the next store to a mapping is seen", async () => {
    fixture.mountImage("mkfs.ext4");
    expect(await storeTwice()).to.equal(true);
    await mutate("capture.ts", "beforeRead: flush", "");
    await expectMiss(storeTwice);
  });

  it("lets a write that has begun finish at the barrier", async () => {
    fixture.mountImage("mkfs.ext4");
    const attempt = async (): Promise<boolean> => {
      const { path, finish } = await startSlowWrite();
      return isCopied(path, { freeze: createFreeze(finish) });
    };
    expect(await attempt()).to.equal(true);
    const barrier = 'const frozen = control.ask("freeze");\n    if (!frozen.ok) return frozen;';
    await mutate("capture.ts", barrier, "const frozen = { value: [] };");
    await expectMiss(attempt);
  });

  it("distrusts a file on which the barrier leaves a write in flight", async () => {
    fixture.mountImage("mkfs.ext4");
    const attempt = async (): Promise<boolean> => {
      const { path, finish } = await startSlowWrite();
      const unsettled = new Set([fs.statSync(path, { bigint: true }).ino]);
      const inner = createFreeze((at) => at > 1 && finish());
      const freeze: typeof inner = async (limitMs) => {
        const frozen = await inner(limitMs);
        return frozen.ok ? { ok: true, value: { ...frozen.value, unsettled } } : frozen;
      };
      return isCopied(path, { freeze });
    };
    expect(await attempt()).to.equal(true);
    await mutate("capture.ts", "!unsettled.has(ino)", "true");
    await expectMiss(attempt);
  });

  it("distrusts a ctime from the barrier's tick", async () => {
    // Inodes of this size have timestamps in whole seconds.
    fixture.mountImage("mkfs.ext4", "-I", "128");
    const writeTwiceInOneTick = async (): Promise<boolean> => {
      for (;;) {
        const path = createFile();
        const times = new Set<number>();
        const write = (byte: string): void => {
          fs.writeFileSync(path, byte, { flag: "r+" });
          times.add(fs.statSync(path).ctimeMs);
        };
        const writeFirst = (): Promise<void> =>
          pause(1000 + TICK_MS - (Date.now() % 1000)).then(() => write("1"));
        const freeze = createFreeze(
          (at) => at === 2 && write("2"),
          (at) => at === 1 && writeFirst(),
        );
        const copied = await isCopied(path, { freeze });
        if (times.size === 1) return copied;
      }
    };
    expect(await writeTwiceInOneTick()).to.equal(true);
    await mutate("capture.ts", "ctimeMs < barrierMs", "true");
    await expectMiss(writeTwiceInOneTick);
  });

  it("finds that tmpfs hides stores to a mapping, and reads everything in the pause", async () => {
    fixture.mount("-t", "tmpfs", "test");
    expect(await storeTwice(1)).to.equal(true);
    expect(getError(await fixture.capture({ maxPauseMs: 0 }))).to.contain(
      "must be read, because its timestamps may not show writes through a memory mapping",
    );
    await mutate("self-test.ts", "return passes ?", "return true ?");
    await expectMiss(storeTwice);
  });

  it("distrusts another file system that is mounted in a volume", async () => {
    run("mount", "-t", "tmpfs", "test", fixture.data);
    try {
      expect(await storeTwice()).to.equal(true);
    } finally {
      run("umount", "-l", fixture.data);
    }
  });

  it("sees stores to a mapping on overlayfs", async () => {
    fixture.mountImage("mkfs.ext4");
    const [lower, upper, work] = ["l", "u", "w"].map(() => fs.mkdtempSync(`${fixture.disk}/`));
    const layers = `lowerdir=${lower},upperdir=${upper},workdir=${work},volatile`;
    fixture.mount("-t", "overlay", "-o", layers, "test");
    expect(await storeTwice(1)).to.equal(true);
  });

  it("reads only changed files, but all of them after a reboot or on request", async () => {
    fixture.mountImage("mkfs.ext4");
    fs.writeFileSync(join(fixture.data, "large"), Buffer.alloc(1_000_000, 1));
    await pause(TICK_MS);
    await fixture.transfer({ mode: "prepare" });
    const countRead = async (request: Partial<CaptureRequest>): Promise<number> => {
      let read = Number.NaN;
      const onProgress = (bytes: number): void => {
        read = bytes;
      };
      const result = await fixture.capture({ ...request, mode: "final", onProgress });
      expect(result).to.nested.include({ "value.dataBytes": 0 });
      return read;
    };
    expect(await countRead({})).to.equal(0);
    expect(await countRead({ readsAll: true })).to.equal(1_000_002);
    await mutate("capture.ts", "undefined : order.bootId", 'undefined : "another boot"');
    expect(await countRead({})).to.equal(1_000_002);
  });
});
