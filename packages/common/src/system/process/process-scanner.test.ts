import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect } from "chai";
import { needLinux } from "../skip.testing.ts";
import { ProcessScanner } from "./process-scanner.ts";

const MARK = "SKEIN_TASK_ID=task";

interface FakeProcess {
  /** Fields of /proc/PID/stat, by their numbers in proc(5). The others are 1. */
  readonly fields?: Readonly<Record<number, number | string>>;
  readonly isMarked?: boolean;
  /** Runs once, before the marks are read. */
  readonly beforeMarks?: () => void;
}

const IN_EXEC = { 3: "R", 26: 0, 50: 0, 51: 0 };

function createMachine(first: Readonly<Record<number, FakeProcess>>) {
  const table = new Map(Object.entries(first).map(([pid, one]) => [Number(pid), one]));
  const state = { markReads: 0, isShort: false };
  const requireDescriptor = (): void => {
    if (state.isShort) throw new Error("EMFILE");
  };
  const scanner = new ProcessScanner({
    listPids: () => {
      requireDescriptor();
      return [...table.keys()];
    },
    readStat: (pid) => {
      const fields = { 1: pid, 2: "(a)", 3: "S", ...table.get(pid)?.fields };
      const all = Array.from({ length: 52 }, (_, at) => Reflect.get(fields, at + 1) ?? 1);
      return table.has(pid) ? all.join(" ") : "";
    },
    readMarks: (pid) => {
      state.markReads += 1;
      table.get(pid)?.beforeMarks?.();
      if (state.isShort) return undefined;
      const isMarked = table.get(pid)?.isMarked === true;
      return { text: isMarked ? `${MARK}\0` : "", hasEnvironment: isMarked };
    },
  });
  const listMarked = async () =>
    (await scanner.all()).filter(({ marks }) => marks.has(MARK)).map(({ pid }) => pid);
  return { table, state, scanner, listMarked };
}

describe("a scanner of processes", () => {
  it("reads a process's marks once, and its state and parent each time", async () => {
    const { table, state, scanner } = createMachine({ 10: {}, 11: { isMarked: true } });
    await scanner.all();
    table.set(11, { isMarked: true, fields: { 3: "T", 4: 10 } });
    const [, second] = await scanner.all();
    expect(second).to.include({ pid: 11, state: "T", parent: 10 });
    expect(second?.marks).to.include(MARK);
    expect(state.markReads).to.equal(2);
  });

  const changes = {
    "a reused pid": { 22: 2 },
    "an exec that moves the stack": { 28: 2 },
    "an exec with a longer environment": { 50: 2 },
    "the first exec, where addresses are hidden": { 9: 0 },
    "an exec of another program, where addresses are hidden": { 2: "(b)" },
  };
  for (const [name, fields] of Object.entries(changes)) {
    it(`reads the marks again after ${name}`, async () => {
      const { table, listMarked } = createMachine({ 10: { fields: { 9: 0x40 } } });
      expect(await listMarked()).to.deep.equal([]);
      table.set(10, { isMarked: true, fields: { 9: 0x40, ...fields } });
      expect(await listMarked()).to.deep.equal([10]);
    });
  }

  it("reads the marks of a forgotten process again", async () => {
    const { table, scanner, listMarked } = createMachine({ 10: {} });
    await scanner.all();
    table.set(10, { isMarked: true });
    scanner.forget(10);
    expect(await listMarked()).to.deep.equal([10]);
  });

  it("finds the child of a process that forks and exits during the pass", async () => {
    const daemonize = (): void => void (table.delete(10) && table.set(5, { isMarked: true }));
    const { table, listMarked } = createMachine({ 10: { beforeMarks: daemonize } });
    expect(await listMarked()).to.deep.equal([5]);
  });

  it("waits for an exec that begins or goes on during the pass", async () => {
    const finish = (): void => void table.set(10, { isMarked: true, fields: { 28: 2 } });
    const begin = (): void => void table.set(10, { fields: IN_EXEC, beforeMarks: finish });
    const { table, listMarked } = createMachine({ 10: { beforeMarks: begin } });
    expect(await listMarked()).to.deep.equal([10]);
  });

  it("ends beside an exec that hangs, and a process that keeps forking", async () => {
    const fork = (): void => void table.set(table.size + 10, { beforeMarks: fork });
    const { table, listMarked } = createMachine({
      10: { fields: IN_EXEC },
      11: { beforeMarks: fork },
    });
    expect(await listMarked()).to.deep.equal([]);
  });

  it("remembers nothing from a time without descriptors", async () => {
    const runOut = (): void => {
      state.isShort = true;
      table.set(10, { isMarked: true });
    };
    const { table, state, listMarked } = createMachine({ 10: { beforeMarks: runOut } });
    expect(await listMarked().catch(String)).to.include("EMFILE");
    state.isShort = false;
    expect(await listMarked()).to.deep.equal([10]);
  });

  it("gives a caller no pass that began before its call", async () => {
    let late: Promise<unknown> | undefined;
    const ask = (): void => void (late ??= scanner.all());
    const { scanner } = createMachine({ 10: { beforeMarks: ask } });
    const [first, second] = await Promise.all([scanner.all(), scanner.all()]);
    expect(second).to.equal(first);
    expect(await late).to.not.equal(first);
  });

  it("sees a real process exec the same program with the task's variable", async function () {
    needLinux(this);
    const script = `echo; read -r _; ${MARK} exec /bin/sh -c 'echo; read -r _'`;
    const shell = spawn("/bin/sh", ["-c", script], { env: { SKEIN_TASK_ID: "none" } });
    const scanner = new ProcessScanner();
    const search = async () => (await scanner.all()).find(({ pid }) => pid === shell.pid)?.marks;
    try {
      await once(shell.stdout, "data");
      expect(await search()).to.include("SKEIN_TASK_ID=none");
      shell.stdin.write("\n");
      await once(shell.stdout, "data");
      expect(await search()).to.include(MARK);
    } finally {
      shell.kill("SIGKILL");
    }
  });
});
