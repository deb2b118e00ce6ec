import { logIndex, serviceId, taskId } from "@skein/common/ids";
import type { TaskSpec } from "@skein/common/model/service";
import { RAFT_ENTRY_BYTES_MAX } from "@skein/raft/limits";
import { expect } from "chai";
import type { Command } from "../store/command.ts";
import { COMMAND_VERSION, stripNewerFields } from "../store/command-version.ts";
import { createStore } from "../store/store.ts";
import {
  createBench,
  createClusterAt,
  createConfig,
  createService,
  initCluster,
  joinNode,
  report,
  serviceSpec,
} from "../store/testing.ts";
import { encodeCommand } from "./encode-command.ts";

describe("a command as an entry", () => {
  it("is rejected when it exceeds the maximum size of a log entry", () => {
    const command = createConfig("c");
    const data = new Uint8Array(RAFT_ENTRY_BYTES_MAX);
    const at = { time: 0, wall: 0, request: undefined };
    const { view } = createStore();
    expect(encodeCommand(view, command, at).ok).to.equal(true);
    const sealed = encodeCommand(view, { ...command, spec: { ...command.spec, data } }, at);
    expect(sealed.ok ? "" : sealed.error.code).to.equal("change-too-large");
  });

  const encodeError = (command: Command, version = COMMAND_VERSION): string => {
    const at = { time: 0, wall: 0, request: undefined };
    const sealed = encodeCommand(createClusterAt(version).store.view, command, at);
    return sealed.ok ? "" : `${sealed.error.code} ${sealed.error.message}`;
  };
  const withTask = (change: Partial<TaskSpec>): Command => {
    const spec = serviceSpec("web");
    return { ...createService("web"), spec: { ...spec, task: { ...spec.task, ...change } } };
  };

  it("is rejected, with the field's name, when it would not decode", () => {
    expect(encodeError(withTask({ limitPids: 2 ** 53 }))).to.match(
      /^invalid-command Cannot store create-service: spec.task.limitPids: /,
    );
  });

  it("is rejected when it cannot be encoded", () => {
    const generic = Object.fromEntries(Array.from({ length: 70_000 }, (_, at) => [`k${at}`, 1]));
    expect(encodeError(withTask({ generic }))).to.match(/^invalid-command /);
    expect(encodeError(withTask({}))).to.equal("");
  });

  it("holds a health check's output only when every manager knows that field", () => {
    const plain = report("t1", "n1", "starting");
    const items = plain.items.map((item) => ({
      ...item,
      status: { ...item.status, output: "no" },
    }));
    expect(stripNewerFields({ ...plain, items }, 5)).to.deep.equal(plain);
    expect(stripNewerFields({ ...plain, items }, 6)).to.deep.equal({ ...plain, items });
  });

  it("holds the codes of a task's messages only when every manager knows them", () => {
    const plain = report("t1", "n1", "failed");
    const codes = {
      errorCode: "e",
      outOfMemory: true,
      warningCode: "w",
      warningPorts: [80],
    } as const;
    const items = plain.items.map((item) => ({ ...item, status: { ...item.status, ...codes } }));
    const reason = { taskId: taskId("t1"), error: "no suitable node" };
    const explain = { kind: "explain-tasks", items: [reason] } as const;
    const pairs: readonly (readonly [Command, Command])[] = [
      [plain, { ...plain, items }],
      [explain, { ...explain, items: [{ ...reason, errorCode: "limits-unsupported" }] }],
    ];
    for (const [old, newer] of pairs) {
      for (const version of [1, 7]) expect(stripNewerFields(newer, version)).to.deep.equal(old);
      expect(stripNewerFields(newer, 8)).to.deep.equal(newer);
    }
  });

  it("holds a low disk and an update's failed task only when every manager knows them", () => {
    const join = joinNode("n1");
    const status = { state: "rollback_started", startedAt: 0, message: "" } as const;
    const ids = { serviceId: serviceId("web"), specIndex: 1 };
    const update = { kind: "set-update-status", ...ids, status, rollback: true } as const;
    const pairs: readonly (readonly [Command, Command])[] = [
      [join, { ...join, description: { ...join.description, diskLow: true } }],
      [update, { ...update, status: { ...status, failedTask: taskId("t1") } }],
    ];
    for (const [plain, newer] of pairs) {
      expect(stripNewerFields(newer, 5)).to.deep.equal(plain);
      expect(stripNewerFields(newer, 6)).to.deep.equal(newer);
    }
  });

  it("holds typed causes and retired mounts only when every manager knows them", () => {
    const join = joinNode("n1");
    const ended = report("t1", "n1", "failed");
    const causes = { machineLost: true, restartedLocally: true } as const;
    const items = ended.items.map((item) => ({ ...item, status: { ...item.status, ...causes } }));
    const down = {
      kind: "set-node-state",
      nodeId: join.nodeId,
      state: "down",
      message: "",
      cause: "silent",
    } as const;
    const slot = {
      slot: 1,
      generation: 0,
      taskId: taskId("t1"),
      taskIndex: 1,
      desired: "running",
      failures: 0,
    } as const;
    const fill = { kind: "fill-slots", serviceId: serviceId("web"), items: [slot] } as const;
    const pairs: readonly (readonly [Command, Command])[] = [
      [join, { ...join, description: { ...join.description, retiredMounts: ["db:/a"] } }],
      [join, { ...join, description: { ...join.description, diskReserve: true } }],
      [ended, { ...ended, items }],
      [down, { ...down, keepsExiting: true }],
      [fill, { ...fill, items: [{ ...slot, stoppedLocally: true }] }],
    ];
    for (const [plain, newer] of pairs) {
      expect(stripNewerFields(newer, 15)).to.deep.equal(plain);
      expect(stripNewerFields(newer, 16)).to.deep.equal(newer);
    }
  });

  it("holds a node's mounts only when every manager knows that field", () => {
    const plain = joinNode("n1");
    const command = { ...plain, description: { ...plain.description, mounts: [{ name: "/a" }] } };
    for (const version of [1, 12]) expect(stripNewerFields(command, version)).to.deep.equal(plain);
    expect(stripNewerFields(command, 13)).to.deep.equal(command);
  });

  it("holds a node's faults only when every manager knows that field", () => {
    const plain = joinNode("n1");
    const faults = [{ check: "crun", problem: "crun is not installed", remedy: "Install it." }];
    const command = { ...plain, description: { ...plain.description, faults } };
    for (const version of [1, 5]) expect(stripNewerFields(command, version)).to.deep.equal(plain);
    expect(stripNewerFields(command, 6)).to.deep.equal(command);
  });

  it("holds a ForceUpdate above 2^53 only when every manager knows its high bits", () => {
    expect(encodeError(withTask({ forceUpdateHigh: 1 }), 4)).to.match(/^newer-version /);
  });
});

describe("a new cluster", () => {
  it("has every feature from its first entry", () => {
    const { store } = createBench();
    const entry = encodeCommand(store.view, initCluster(), {
      time: 0,
      wall: 0,
      request: undefined,
    });
    if (!entry.ok) throw new Error(entry.error.message);
    store.applyEntry(logIndex(1), entry.value);
    expect(store.view.cluster?.clusterVersion).to.equal(COMMAND_VERSION);
  });
});
