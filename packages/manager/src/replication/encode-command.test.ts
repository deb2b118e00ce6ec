import { logIndex } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import type { TaskSpec } from "@skein/common/model/service";
import { RAFT_ENTRY_BYTES_MAX } from "@skein/raft/limits";
import { expect } from "chai";
import type { Command } from "../store/command.ts";
import { COMMAND_VERSION } from "../store/command-version.ts";
import { createStore } from "../store/store.ts";
import {
  createBench,
  createClusterAt,
  createConfig,
  createService,
  initCluster,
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

  it("is refused with cause and remedy while a manager lacks one of its fields", () => {
    const command = withTask({ forceUpdateHigh: 1 });
    expect(encodeError(command, FEATURES.forceUpdateHigh)).to.equal("");
    expect(encodeError(command, FEATURES.forceUpdateHigh - 1)).to.equal(
      "newer-version Cannot make this change: a manager runs an earlier release\nRun: skein upgrade",
    );
  });

  it("is refused while a manager lacks time zones, if its schedule names one", () => {
    const schedule = (text: string): Command =>
      createService("job", serviceSpec("job", { labels: { "skein.schedule": text } }));
    const zoned = schedule("CRON_TZ=Europe/Berlin @daily");
    expect(encodeError(zoned, FEATURES.timeZones)).to.equal("");
    expect(encodeError(zoned, FEATURES.timeZones - 1)).to.include("set the label skein.schedule");
    expect(encodeError(schedule("@daily"), FEATURES.timeZones - 1)).to.equal("");
  });

  it("is refused while a manager lacks one of its labels, or the label's value", () => {
    const withPolicy = (policy: string): Command =>
      createService("web", serviceSpec("web", { labels: { "skein.lb.policy": policy } }));
    const older = FEATURES.preferLocal - 1;
    expect(encodeError(withPolicy("least-connections"), older)).to.equal("");
    expect(encodeError(withPolicy("prefer-local"), older)).to.include("label skein.lb.policy");

    const process = { ...serviceSpec("web").task.process, labels: { "skein.secret-env.A": "a" } };
    expect(encodeError(withTask({ process }))).to.equal("");
    expect(encodeError(withTask({ process }), FEATURES.secretEnv - 1)).to.include("secret-env.A");

    const labels = { "skein.backup.coverage": "all" };
    const command = { kind: "set-trust", labels } as unknown as Command;
    expect(encodeError(command, FEATURES.backupChecks - 1)).to.include("skein.backup.coverage");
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
