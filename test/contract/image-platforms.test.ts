/** Images in a cluster of two architectures: where their tasks go, and which writes are refused. */
import { applyUpdateFlags } from "@skein/cli/commands/service/service";
import { nodeId } from "@skein/common/ids";
import { isTerminal } from "@skein/common/model/task-state";
import { describeNode, joinNode } from "@skein/manager/store/testing";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { computeDigest } from "../support/image.ts";
import { until } from "../support/wait.ts";

const IMAGES = { x86: ["amd64"], arm: ["arm64"], both: ["amd64", "arm64"], s390: ["s390x"] };
const GLOBAL = { Mode: { Global: {} } };

describe("the platforms of images", () => {
  let cluster: FakeCluster;
  beforeEach(() => start());
  afterEach(() => cluster.close());

  async function start(): Promise<void> {
    cluster = await FakeCluster.start(1, 0);
    setAvailability("manager-1", "drain");
    join("intel", "x86_64");
    join("pi", "aarch64");
    for (const [name, architectures] of Object.entries(IMAGES)) {
      const id = computeDigest(Buffer.from(name));
      const variants = architectures.map((each) => ({
        platform: `linux/${each}`,
        manifest: id,
        config: id,
        bytes: 1,
      }));
      const image = { id, names: [`${name}:latest`], origins: [], variants, blobs: [] };
      cluster.apply({ kind: "change-images", change: { action: "put", image } });
    }
  }

  function join(name: string, architecture: string): void {
    const namespaces = ["mounts", "images"];
    const description = { ...describeNode(name), architecture, namespaces };
    expect(cluster.apply({ ...joinNode(name), description }).ok).to.equal(true);
  }
  function setAvailability(name: string, availability: "drain" | "active"): void {
    const node = cluster.store.view.nodes.list().find((one) => one.description.hostname === name);
    const { id, version, spec } = node ?? expect.fail(`no node ${name}`);
    cluster.apply({ kind: "update-node", nodeId: id, version, spec: { ...spec, availability } });
  }
  const web = (name = "web") => cluster.store.view.serviceByName(name) ?? expect.fail("no service");
  /** Resolves to the error, or to "". */
  async function post(path: string, body?: object): Promise<string> {
    const response = await requestApi(cluster.managers[0]?.socket ?? "", `POST ${path}`, { body });
    return response.status < 300 ? "" : String(Reflect.get(Object(response.body), "message"));
  }
  const spec = (Image: string, more: object = {}, Placement: object = {}, Mounts?: object[]) => ({
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image, Mounts }, Placement },
    Mode: { Replicated: { Replicas: 2 } },
    UpdateConfig: { Parallelism: 0, Monitor: 1e6 },
    ...more,
  });
  const create = (body: object) => post("/services/create", body);
  const update = (body: object, query = "") =>
    post(`/services/web/update?version=${web().version}${query}`, body);
  const deploy = (services: object, more: object = {}) =>
    post("/skein/v1/stacks/app", { Compose: { services, ...more } });

  /** Also checks that no task so far was given to a node that cannot run its image. */
  async function expectNodes(names: readonly string[], service = "web"): Promise<void> {
    await until(10_000, `${service} runs on ${names}`, () => {
      const { id, spec: current } = web(service);
      const tasks = cluster.store.view.tasksOfService(id);
      for (const { nodeId: node, spec: own } of tasks) {
        const foreign = { intel: /^(arm|s390)/, pi: /^(x86|s390)/ }[String(node)];
        if (foreign) expect(own.process.image).not.to.match(foreign);
      }
      const live = tasks.filter(({ status }) => !isTerminal(status.state));
      const isNew = live.every((task) => task.spec.process.image === current.task.process.image);
      return isNew && String(live.map((task) => task.nodeId).sort()) === String(names);
    });
  }

  it("keep replicas on the nodes that match, through updates and a rollback", async () => {
    expect(await create(spec("x86"))).to.equal("");
    await expectNodes(["intel", "intel"]);
    expect(await update(spec("arm"))).to.equal("");
    await expectNodes(["pi", "pi"]);
    expect(await update({}, "&rollback=previous")).to.equal("");
    await expectNodes(["intel", "intel"]);
  });

  it("keep a global service on the nodes that match, also on one that joins later", async () => {
    expect(await create(spec("both", GLOBAL))).to.equal("");
    await expectNodes(["intel", "pi"]);
    expect(await update(spec("arm", GLOBAL))).to.equal("");
    await expectNodes(["pi"]);
    join("amd", "x86_64");
    join("mac", "arm64");
    await expectNodes(["mac", "pi"]);
  });

  it("refuse a service that no node can run, in every mode", async () => {
    const modes = [{ Replicated: {} }, { Global: {} }, { ReplicatedJob: {} }, { GlobalJob: {} }];
    for (const Mode of modes) {
      expect(await create(spec("s390", { Mode, UpdateConfig: undefined }))).to.equal(
        "Cannot create service web: its image is for linux/s390x, but the nodes that can take it " +
          "are linux/amd64, linux/arm64\nUse an image for their platform, or wait for other " +
          "nodes with a constraint on node.platform.arch.",
      );
    }
    expect(cluster.store.view.services.list()).to.deep.equal([]);
  });

  it("refuse an update of the image or of the constraints, and keep the tasks", async () => {
    await create(spec("x86"));
    await expectNodes(["intel", "intel"]);
    const before = web().spec;
    expect(await update(spec("s390"))).to.match(/^Cannot update service web: its image is for/);
    const onPi = { Constraints: ["node.hostname==pi"] };
    expect(await update(spec("x86", {}, onPi))).to.include("can take it are linux/arm64\n");
    expect(web().spec).to.equal(before);
  });

  it("count no drained node, but still let the service scale", async () => {
    await create(spec("arm"));
    await update(spec("x86"));
    setAvailability("pi", "drain");
    expect(await update({}, "&rollback=previous")).to.match(/^Cannot roll back .* linux\/arm64/);
    setAvailability("pi", "active");
    setAvailability("intel", "drain");
    expect(await update(spec("x86", { Mode: { Replicated: { Replicas: 3 } } }))).to.equal("");
  });

  it("count a node that is down, and one whose platform is not known yet", async () => {
    const down = { nodeId: nodeId("pi"), state: "down", message: "" } as const;
    cluster.apply({ kind: "set-node-state", ...down });
    expect(await create(spec("arm"))).to.equal("");
    const description = { ...describeNode("new"), os: "", architecture: "" };
    cluster.apply({ ...joinNode("new"), description });
    expect(await update(spec("s390"))).to.equal("");
  });

  it("let a service wait for nodes that its constraint selects", async () => {
    const later = { Constraints: ["node.platform.arch==s390x"] };
    expect(await create(spec("s390", {}, later))).to.equal("");
    join("ibm", "s390x");
    await expectNodes(["ibm", "ibm"]);
  });

  it("let a plain program wait for the platform that it requests", async () => {
    const { TaskTemplate, ...rest } = spec("host", {}, { Platforms: [{ OS: "windows" }] });
    const ContainerSpec = { Image: "host", Command: ["true"] };
    expect(await create({ ...rest, TaskTemplate: { ...TaskTemplate, ContainerSpec } })).to.equal(
      "",
    );
  });

  it("refuse an image that the node with the service's volume cannot run", async () => {
    const one = { Mode: { Replicated: {} }, Labels: { "skein.placement.volumes": "stay" } };
    const mounts = [{ Type: "volume", Source: "data", Target: "/data" }];
    await create(spec("arm", one, {}, mounts));
    await expectNodes(["pi"]);
    expect(await update(spec("x86", one, {}, mounts))).to.include(
      "its image is for linux/amd64, but the nodes that have its volumes are linux/arm64",
    );
    expect(await update(spec("both", one, {}, mounts))).to.equal("");
  });

  it("follow a new image, though the docker CLI listed those of the old one", async () => {
    await create(spec("x86", {}, { Platforms: [{ OS: "linux", Architecture: "x86_64" }] }));
    const edited = applyUpdateFlags({ Spec: JSON.parse(web().spec.engine) }, { image: "arm" });
    expect(await update(edited)).to.equal("");
    await expectNodes(["pi", "pi"]);
    // That CLI sends an empty architecture for 32-bit ARM.
    expect(await update(spec("x86", {}, { Platforms: [{ OS: "linux" }] }))).to.equal("");
    await expectNodes(["intel", "intel"]);
  });

  it("refuse a whole stack for one service, and write nothing", async () => {
    const listObjects = ({ view } = cluster.store) => [
      view.services.list().map((service) => service.spec),
      view.networks.list().map(({ id }) => id),
      view.stacks.list().map(({ revisions }) => revisions.length),
    ];
    expect(await deploy({ a: { image: "arm" }, old: { image: "x86" } })).to.equal("");
    await expectNodes(["pi"], "app_a");
    const before = listObjects();
    const services = { a: { image: "both", networks: ["back"] }, b: { image: "s390" } };
    expect(await deploy(services, { networks: { back: {} } })).to.match(
      /^Cannot deploy stack app:\n {2}services.b: its image is for linux\/s390x, but/,
    );
    expect(listObjects()).to.deep.equal(before);

    await deploy({ a: { image: "x86" } });
    setAvailability("pi", "drain");
    expect(await post("/skein/v1/stacks/app/rollback")).to.include(
      "a: its image is for linux/arm64",
    );
  });
});
