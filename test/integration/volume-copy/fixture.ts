/** A volume, a standby and the copy process between them, without a cluster. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";
import { ok, type Result } from "@skein/common/result";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { wrapInUserNamespace } from "@skein/common/system/process/id-map";
import { createVolumeCopier } from "@skein/worker/volume-jobs/copy/copier";
import type { CaptureRequest, VolumeCopier } from "@skein/worker/volume-jobs/copy/interfaces";
import { expect } from "chai";

export const IS_ROOT = process.getuid?.() === 0;

/** `python3` may be a version manager's script, which is slow and fails for another user. */
export const PYTHON = fs.existsSync("/usr/bin/python3") ? "/usr/bin/python3" : "python3";

export function findProgram(): string {
  return join(findPackageRoot(), "packages/worker/dist/volume-copy.mjs");
}

export function createCopier(program: string): VolumeCopier {
  return createVolumeCopier({ program: pathToFileURL(program), wall: Date.now });
}

export function unwrap<T>(result: Result<T, string>): T {
  if (!result.ok) throw new Error(result.error);
  return result.value;
}

export function getError(result: Result<unknown, string>): string {
  return result.ok ? "it succeeded" : result.error;
}

export function run(program: string, ...args: string[]): string {
  const options = { encoding: "utf8", maxBuffer: 2 ** 30 } as const;
  const { status, stdout, stderr } = spawnSync(...wrapInUserNamespace(program, args), options);
  expect(status, `${program}: ${stderr}`).to.equal(0);
  return stdout;
}

export function findScript(name: string): string {
  return fileURLToPath(new URL(name, import.meta.url));
}

/** Describes a directory of volumes without any code of Skein. */
export function listTree(directory: string): Map<string, bigint> {
  const lines = run(PYTHON, findScript("list-tree.py"), directory).split("\n").slice(0, -1);
  return new Map(lines.map((line) => line.split("\t")).map(([a = "", b = ""]) => [a, BigInt(b)]));
}

/** Times are kept to the microsecond. */
export function expectTree(directory: string, expected: ReadonlyMap<string, bigint>): void {
  const actual = listTree(directory);
  expect([...actual.keys()]).to.deep.equal([...expected.keys()]);
  for (const [line, time] of actual)
    expect(Number(time - (expected.get(line) ?? 0n)), line).to.be.within(-1000, 1000);
}

/** A `freeze` that runs `onFreeze` and `onThaw` with the number of the pause, from 1. */
export function createFreeze(
  onFreeze: (pause: number) => unknown = () => undefined,
  onThaw: (pause: number) => unknown = () => undefined,
): CaptureRequest["freeze"] {
  let pauses = 0;
  return async () => {
    const pause = ++pauses;
    await onFreeze(pause);
    const thaw = async (): Promise<Result<number, string>> => {
      await onThaw(pause);
      return ok(1);
    };
    return ok({ thaw });
  };
}

export interface Script {
  readonly pid: number;
  send(line: string): void;
  /** Sends a line, and waits for one. */
  ask(line?: string): Promise<string>;
}

export class CopyFixture {
  readonly scratch = fs.mkdtempSync(join(tmpdir(), "skein-copy-"));
  readonly standby = join(this.scratch, "standby");
  readonly patch = join(this.scratch, "patch");
  readonly index = join(this.scratch, "index");
  readonly #cleanups: (() => unknown)[] = [];
  disk = join(this.scratch, "disk");
  copier: VolumeCopier;
  #digest: string;

  constructor(program = findProgram()) {
    this.copier = createCopier(program);
    this.#digest = this.copier.emptyDigest;
    fs.mkdirSync(this.standby);
    this.addVolume("data");
  }

  get root(): string {
    return join(this.disk, "volumes");
  }

  get data(): string {
    return join(this.root, "data/_data");
  }

  get copy(): string {
    return join(this.standby, "data/_data");
  }

  addVolume(name: string): void {
    fs.mkdirSync(join(this.root, name, "_data"), { recursive: true });
    fs.writeFileSync(join(this.root, name, "volume.json"), "{}", { mode: 0o600 });
    fs.writeFileSync(join(this.root, name, "identity"), "not copied");
  }

  /** Puts the volume on a file system of its own. */
  mount(...args: string[]): void {
    const disk = fs.mkdtempSync(join(this.scratch, "mount-"));
    run("mount", ...args, disk);
    this.#cleanups.push(() => run("umount", "-l", disk));
    this.disk = disk;
    this.addVolume("data");
  }

  mountImage(mkfs: string, ...options: string[]): void {
    const image = join(this.scratch, "image");
    run("truncate", "-s", "400M", image);
    run(mkfs, "-q", ...options, image);
    this.mount("-o", "loop", image);
  }

  startPython(...args: string[]): Script {
    const child = spawn(...wrapInUserNamespace(PYTHON, ["-u", ...args]), {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const closed = once(child, "close");
    this.#cleanups.push(() => child.kill("SIGKILL") && closed);
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const send = (line: string): void => void child.stdin.write(`${line}\n`);
    const ask = async (line = ""): Promise<string> => {
      send(line);
      const answer = await lines.next();
      expect(answer.done, "the script has ended").to.equal(false);
      return answer.value;
    };
    return { pid: child.pid ?? Number.NaN, send, ask };
  }

  /** Writes `patch`, and the index that `commit` makes the current one. */
  async capture(request: Partial<CaptureRequest> = {}): ReturnType<VolumeCopier["capture"]> {
    const output = fs.createWriteStream(this.patch);
    const result = await this.copier.capture({
      root: this.root,
      volumes: fs.readdirSync(this.root),
      mode: "snapshot",
      index: fs.existsSync(this.index) ? this.index : undefined,
      nextIndex: `${this.index}.next`,
      output,
      workDirectory: join(this.disk, "work"),
      reserveBytes: 0,
      maxPauseMs: 60_000,
      freeze: createFreeze(),
      ...request,
    });
    await new Promise((done) => output.end(done));
    return result;
  }

  commit(digest: string): void {
    fs.renameSync(`${this.index}.next`, this.index);
    this.#digest = digest;
  }

  async transfer(request: Partial<CaptureRequest> = {}) {
    const captured = unwrap(await this.capture(request));
    const applied = unwrap(await this.copier.applyPatch(this.patch, this.standby));
    expect(captured).to.include({ baseDigest: this.#digest, digest: applied.digest });
    this.commit(applied.digest);
    return { ...captured, ...applied };
  }

  /** Makes the standby's own index the base of the next capture. */
  async reindex(): Promise<string> {
    const { digest } = unwrap(await this.copier.buildIndex(this.standby, `${this.index}.next`));
    this.commit(digest);
    return digest;
  }

  async close(): Promise<void> {
    for (const cleanup of this.#cleanups.toReversed()) await cleanup();
    run("chmod", "-R", "u+rwx", this.scratch);
    run("rm", "-rf", this.scratch);
  }
}
