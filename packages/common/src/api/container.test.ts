import { expect } from "chai";
import * as v from "valibot";
import { networkId, nodeId, taskId } from "../ids.ts";
import { imageConfigSchema } from "../image/config.ts";
import type { ProcessSpec } from "../model/service.ts";
import type { TaskStatus } from "../model/task.ts";
import type { ContainerInfo } from "./container.ts";
import {
  buildContainerLabels,
  containerId,
  containerState,
  hasContainerIdPrefix,
} from "./container.ts";
import { buildContainerEvents } from "./container-events.ts";
import { inspectContainer } from "./container-inspect.ts";
import { getContainerNetworks, listContainers, toContainerSummary } from "./container-list.ts";
import { buildExecId, findByExecId, findContainer, mayMatchContainer } from "./find-container.ts";
import { formatHumanDuration } from "./human-duration.ts";

const NOW = 1_800_000_000_000;

function container(id: string, rest: Partial<ContainerInfo> = {}): ContainerInfo {
  const process = { image: "host", command: [], args: ["sleep", "9"], env: ["A=1"], labels: {} };
  return {
    taskId: taskId(id),
    serviceId: "svc1",
    serviceName: "web",
    slot: 1,
    nodeId: nodeId("node1"),
    spec: {
      process: { ...process, labels: { tier: "front" } },
      constraints: [],
      spread: [],
      forceUpdate: 0,
    },
    ports: [{ protocol: "tcp", targetPort: 3000, publishedPort: 8080, mode: "ingress" }],
    status: { state: "running", at: NOW - 5000, message: "started", pid: 42 },
    createdAt: NOW - 6000,
    address: "10.65.0.5",
    ...rest,
  };
}

const ended = (exitCode: number): TaskStatus => ({
  state: "failed",
  at: NOW - 2000,
  message: "started",
  exitCode,
});

const ROWS = [
  container("aaa"),
  container("bbb", { slot: 2, createdAt: NOW - 4000 }),
  container("ccc", { slot: 2, status: ended(3), createdAt: NOW - 9000 }),
  container("ddd", {
    status: { state: "rejected", at: NOW, message: "", error: "no such program" },
  }),
];

describe("container", () => {
  it("has an id that depends on the whole of the task's, and looks like Docker's", () => {
    const ids = Array.from({ length: 2000 }, (_, at) => containerId(taskId(`task${at}`)));
    expect(new Set(ids.map((id) => id.slice(0, 12))).size).to.equal(2000);
    expect(ids.every((id) => /^[0-9a-f]{64}$/.test(id))).to.equal(true);
    expect(containerId(taskId("task1"))).to.equal(ids[1]);
    for (const digits of [1, 7, 8, 9, 12, 64]) {
      const prefix = ids[7]?.slice(0, digits) ?? "";
      const matching = ids.filter((_, at) => hasContainerIdPrefix(taskId(`task${at}`), prefix));
      expect(matching).to.deep.equal(ids.filter((id) => id.startsWith(prefix)));
    }
  });

  it("carries Docker's labels, which the user's cannot replace", () => {
    const row = container("aaa");
    const labels = { ...row.spec.process.labels, "com.docker.swarm.task.id": "forged" };
    const spec = { ...row.spec, process: { ...row.spec.process, labels } };
    expect(buildContainerLabels({ ...row, spec })).to.deep.equal({
      tier: "front",
      "com.docker.swarm.node.id": "node1",
      "com.docker.swarm.service.id": "svc1",
      "com.docker.swarm.service.name": "web",
      "com.docker.swarm.task": "",
      "com.docker.swarm.task.id": "aaa",
      "com.docker.swarm.task.name": "web.1.aaa",
    });
  });

  it("exists once its task is being prepared, but not if the task never started", () => {
    const at = { at: 0, message: "" };
    expect(containerState({ state: "ready", ...at })).to.equal("created");
    expect(containerState({ state: "shutdown", ...at, exitCode: 143 })).to.equal("exited");
    expect(containerState({ state: "shutdown", ...at })).to.equal(undefined);
    expect(containerState({ state: "pending", ...at })).to.equal(undefined);
  });
});

describe("the container of a task with an image", () => {
  const config = v.parse(imageConfigSchema, {
    rootfs: { diff_ids: [] },
    config: {
      User: "app",
      Env: ["A=image", "B=2"],
      Entrypoint: ["/entry"],
      Cmd: ["serve"],
      WorkingDir: "/srv",
      ExposedPorts: { "53/udp": {}, "3000/tcp": {} },
      Healthcheck: { Test: ["CMD", "check"], Retries: 5 },
    },
  }).config;
  const context = { now: NOW, networkId: "", logPath: "", execIds: [], withSize: false };

  function withImage(process: Partial<ProcessSpec>, rest: Partial<ContainerInfo> = {}) {
    const { spec } = container("aaa");
    return container("aaa", {
      spec: { ...spec, process: { ...spec.process, image: "app:1", args: [], ...process } },
      image: { id: "sha256:1", argv: [], config },
      ...rest,
    });
  }

  it("shows the image's values where the service sets none", () => {
    const shown = inspectContainer(withImage({}), context);
    expect(shown)
      .to.have.property("Config")
      .that.deep.includes({
        Hostname: containerId(taskId("aaa")).slice(0, 12),
        User: "app",
        Env: ["A=1", "B=2"],
        Entrypoint: ["/entry"],
        Cmd: ["serve"],
        WorkingDir: "/srv",
        Healthcheck: { Test: ["CMD", "check"], Retries: 5 },
      });
    expect(shown)
      .to.have.property("HostConfig")
      .that.includes({ PidMode: "", IpcMode: "private", UTSMode: "" });
    expect(inspectContainer(withImage({ command: ["sh"], user: "0" }), context))
      .to.have.property("Config")
      .that.deep.includes({ Entrypoint: ["sh"], Cmd: null, User: "0" });
    expect(inspectContainer(container("aaa"), context)).to.have.nested.property(
      "HostConfig.PidMode",
      "host",
    );
  });

  it("lists each port once, also those that only the image exposes", () => {
    expect(toContainerSummary(withImage({}), context)).to.have.deep.property("Ports", [
      { PrivatePort: 3000, Type: "tcp" },
      { PrivatePort: 53, Type: "udp" },
    ]);
  });

  it("shows its mounts as they were requested, and the directory of a volume", () => {
    const mounts = [
      { kind: "volume", source: "data", target: "/data", labels: { a: "b" } },
      { kind: "bind", source: "/srv", target: "/srv", readOnly: true, slave: true },
    ] as const;
    const volumePaths = new Map([["data", "/volumes/data"]]);
    const shown = inspectContainer(withImage({ mounts }), { ...context, volumePaths });
    expect(shown).to.have.nested.property("Mounts[0].Source", "/volumes/data");
    const BindOptions = { Propagation: "rslave" };
    expect(shown).to.have.deep.nested.property("HostConfig.Mounts", [
      { Type: "volume", Source: "data", Target: "/data", VolumeOptions: { Labels: { a: "b" } } },
      { Type: "bind", Source: "/srv", Target: "/srv", ReadOnly: true, BindOptions },
    ]);
  });

  it("is on no network of the cluster if it uses the node's", () => {
    const { spec } = withImage({});
    const row = withImage({}, { spec: { ...spec, hostNetwork: true } });
    for (const shown of [inspectContainer(row, context), toContainerSummary(row, context)]) {
      expect(shown).to.have.nested.property("HostConfig.NetworkMode", "host");
      expect(shown).to.have.deep.nested.property("NetworkSettings.Networks", {});
    }
  });

  it("is up as soon as it has a process, with the health that its status implies", () => {
    const shown = (status: Partial<TaskStatus>, process: Partial<ProcessSpec> = {}) => {
      const row = withImage(process, {
        status: { state: "running", at: NOW - 5000, message: "", ...status },
      });
      return Reflect.get(toContainerSummary(row, context), "Status");
    };
    expect(shown({ state: "starting" })).to.equal("Created");
    expect(shown({ state: "starting", pid: 7 })).to.equal("Up 5 seconds (health: starting)");
    expect(shown({})).to.equal("Up 5 seconds (healthy)");
    expect(shown({ unhealthy: true })).to.equal("Up 5 seconds (unhealthy)");
    expect(shown({}, { container: { health: { test: [] } } })).to.equal("Up 5 seconds");
  });

  it("is on its overlay networks, and on ingress only with a published port", () => {
    const networks = [
      { networkId: networkId("n1"), name: "front", address: "10.0.1.2", subnet: "10.0.1.0/24" },
    ];
    const shown = getContainerNetworks(withImage({}, { networks }), "");
    expect(shown).to.have.keys("front", "ingress");
    expect(shown)
      .to.have.property("front")
      .that.includes({ NetworkID: "n1", IPAddress: "10.0.1.2", IPPrefixLen: 24 });
    expect(getContainerNetworks(withImage({}, { networks, ports: [] }), "")).to.have.keys("front");
  });
});

describe("a paused container", () => {
  const paused: TaskStatus = { ...container("aaa").status, paused: true };
  const row = container("aaa", { status: paused });

  it("runs, and is shown as paused", () => {
    const shown = toContainerSummary(row, { now: NOW, networkId: "", withSize: false });
    expect(shown).to.include({ State: "paused", Status: "Up 5 seconds (Paused)" });
    const context = { networkId: "", logPath: "", execIds: [], withSize: false };
    expect(inspectContainer(row, context)).to.have.property("State").that.includes({
      Status: "paused",
      Running: true,
      Paused: true,
      Pid: 42,
    });
  });

  it("is found by that state alone", () => {
    const found = (status: string): number => {
      const filters = JSON.stringify({ status: [status] });
      const listed = listContainers([row], new URLSearchParams({ filters }));
      return listed.ok ? listed.value.length : -1;
    };
    expect([found("paused"), found("running")]).to.deep.equal([1, 0]);
    expect(listContainers([row], new URLSearchParams())).to.have.nested.property("value.length", 1);
  });

  it("emits Docker's events on pause and unpause", () => {
    const actions = (before: ContainerInfo, after: ContainerInfo): readonly string[] =>
      buildContainerEvents(before, after, NOW).map(({ action }) => action);
    expect(actions(container("aaa"), row)).to.deep.equal(["pause"]);
    expect(actions(row, container("aaa"))).to.deep.equal(["unpause"]);
    expect(actions(row, row)).to.deep.equal([]);
    expect(actions(row, container("aaa", { status: ended(1) }))).to.deep.equal(["die"]);
  });
});

describe("find-container", () => {
  const found = (reference: string): string => {
    const row = findContainer(ROWS, reference);
    return row.ok ? row.value.taskId : `${row.error.status} ${row.error.message}`;
  };

  it("goes by id, name, slot and prefix", () => {
    const id = containerId(taskId("bbb"));
    expect(found(id)).to.equal("bbb");
    expect(found(id.slice(0, 12))).to.equal("bbb");
    expect(found("web.2.ccc")).to.equal("ccc");
    expect(found("/web.2.ccc")).to.equal("ccc");
    expect(found("web.2")).to.equal("bbb");
  });

  it("finds the same among the few rows that may match", () => {
    const rows = [
      ...ROWS,
      container("x", { serviceName: "web.2" }),
      container("y", { serviceName: "we" }),
    ];
    const id = containerId(taskId("bbb"));
    const select = (reference: string) =>
      rows.filter((row) => mayMatchContainer(row.taskId, row.serviceName, reference));
    for (const reference of [
      id,
      id.slice(0, 1),
      "/web.2.ccc",
      "web.2",
      "web.2.1",
      "web",
      "",
      "we.1",
    ])
      expect(findContainer(select(reference), reference)).to.eql(findContainer(rows, reference));
    expect([select(id).length, select("we.1").length]).to.eql([1, 1]);
  });

  it("takes a slot's draining task only if no other runs", () => {
    const draining = container("new", { createdAt: NOW, isStopping: true });
    const [running, exited] = [container("old"), container("old", { status: ended(0) })];
    expect(findContainer([draining, running], "web.1")).to.include({ value: running });
    expect(findContainer([draining, exited], "web.1")).to.include({ value: draining });
  });

  it("rejects an unknown or ambiguous reference", () => {
    expect(found("nosuch")).to.equal("404 No such container: nosuch");
    expect(found("")).to.match(/^404/);
    const rows = Array.from({ length: 40 }, (_, at) => container(`t${at}`, { slot: 100 + at }));
    const digit = containerId(taskId("t0")).slice(0, 1);
    const several = findContainer(rows, digit);
    expect(several.ok ? "" : several.error.message).to.equal(
      `multiple IDs found with provided prefix: ${digit}`,
    );
  });

  it("finds the container of an exec by the exec's id", () => {
    const id = buildExecId(taskId("ccc"), "0".repeat(32));
    expect(findByExecId(ROWS, id)?.taskId).to.equal("ccc");
    expect(findByExecId(ROWS, id.slice(0, 40))).to.equal(undefined);
  });
});

describe("container-list", () => {
  const shown = (query: Readonly<Record<string, string>>): unknown => {
    const rows = listContainers(ROWS, new URLSearchParams(query));
    if (!rows.ok) return `${rows.error.status} ${rows.error.message}`;
    return rows.value.map((row) => row.taskId);
  };
  const filter = (key: string, ...values: string[]) => ({
    filters: JSON.stringify({ [key]: values }),
  });
  const rows = [
    { name: "running ones, the newest first", query: {}, want: ["bbb", "aaa"] },
    { name: "all of them", query: { all: "1" }, want: ["bbb", "aaa", "ccc"] },
    { name: "the last one", query: { limit: "1" }, want: ["bbb"] },
    { name: "by exit code", query: filter("exited", "3"), want: ["ccc"] },
    { name: "by state", query: filter("status", "exited", "running"), want: ["bbb", "aaa", "ccc"] },
    { name: "by name", query: filter("name", "web.2"), want: ["bbb"] },
    { name: "by a whole name", query: filter("name", "^/web.1.aaa$"), want: ["aaa"] },
    { name: "by label", query: filter("label", "com.docker.swarm.task.id=aaa"), want: ["aaa"] },
    { name: "before another", query: filter("before", "web.1.aaa"), want: ["ccc"] },
    { name: "since another", query: filter("since", "web.1.aaa"), want: ["bbb"] },
    { name: "by exposed port", query: filter("expose", "3000/tcp"), want: ["bbb", "aaa"] },
    { name: "by another port", query: filter("expose", "80"), want: [] },
    { name: "by image", query: filter("ancestor", "nginx"), want: [] },
    {
      name: "refuses a state that is none",
      query: filter("status", "foo"),
      want: "400 invalid filter 'status=foo'",
    },
    { name: "refuses a key", query: filter("foo", "x"), want: "400 Invalid filter 'foo'" },
  ];
  for (const { name, query, want } of rows) {
    it(`shows ${name}`, () => {
      expect(shown(query as Record<string, string>)).to.deep.equal(want);
    });
  }

  it("shows durations with Docker's wording", () => {
    const context = { now: NOW, networkId: "", withSize: false };
    const all = listContainers(ROWS, new URLSearchParams({ all: "1" }));
    const rows = all.ok ? all.value.map((row) => toContainerSummary(row, context)) : [];
    const texts = rows.map((row) => (row as { Status: string }).Status);
    expect(texts).to.deep.equal(["Up 5 seconds", "Up 5 seconds", "Exited (3) 2 seconds ago"]);
  });
});

describe("container-inspect", () => {
  it("tells a task that ended from one that runs", () => {
    const context = { networkId: "", logPath: "", execIds: [], withSize: false };
    const running = inspectContainer(container("aaa"), context);
    expect(running).to.have.nested.property("State.Pid", 42);
    expect(running).to.have.nested.property("State.FinishedAt", "0001-01-01T00:00:00Z");
    const over = inspectContainer(container("aaa", { status: ended(7) }), context);
    expect(over).to.have.nested.property("State.Status", "exited");
    expect(over).to.have.nested.property("State.ExitCode", 7);
    expect(over).to.have.nested.property("Path", "sleep");
  });
});

describe("human-duration", () => {
  const S = 1000;
  const rows: readonly (readonly [number, string])[] = [
    [450, "Less than a second"],
    [S, "1 second"],
    [59 * S, "59 seconds"],
    [61 * S, "About a minute"],
    [10 * 60 * S, "10 minutes"],
    [60 * 60 * S, "About an hour"],
    [26 * 3600 * S, "26 hours"],
    [3 * 86_400 * S, "3 days"],
    [21 * 86_400 * S, "3 weeks"],
    [90 * 86_400 * S, "3 months"],
    [800 * 86_400 * S, "2 years"],
  ];
  for (const [duration, text] of rows) {
    it(text, () => expect(formatHumanDuration(duration)).to.equal(text));
  }
});
