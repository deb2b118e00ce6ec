/** `skein plan` and `skein run --update` foresee what happens, for each mount, port and mode. */
import { buildRedeploySpec } from "@skein/cli/commands/service/run";
import type { ServiceChangePlan } from "@skein/common/api/skein-responses";
import { must } from "@skein/common/assert";
import { bundleId } from "@skein/common/ids";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";

const Target = "/data";
const MOUNTS = {
  "no mount": [],
  "a named volume": [{ Type: "volume", Source: "data", Target }],
  "a read-only volume": [{ Type: "volume", Source: "data", Target, ReadOnly: true }],
  "a volume per slot": [{ Type: "volume", Source: "data-{{.Task.Slot}}", Target }],
  "an anonymous volume": [{ Type: "volume", Target }],
  "a bind mount": [{ Type: "bind", Source: "/srv/data", Target }],
  "a read-only bind mount": [{ Type: "bind", Source: "/srv/data", Target, ReadOnly: true }],
  "a tmpfs": [{ Type: "tmpfs", Target }],
  "a mounted bundle": [{ Type: "image", Source: "bundle:assets", Target }],
};

const PORTS = {
  "no port": {},
  "an ingress port": { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
  "an assigned port": { Ports: [{ TargetPort: 80 }] },
  "a UDP port": { Ports: [{ TargetPort: 53, PublishedPort: 5353, Protocol: "udp" }] },
  "a host port": { Ports: [{ TargetPort: 80, PublishedPort: 8080, PublishMode: "host" }] },
  "DNS round robin": { Mode: "dnsrr" },
};

const MODES = {
  "one replica": { Replicated: { Replicas: 1 } },
  "two replicas": { Replicated: { Replicas: 2 } },
  "global mode": { Global: {} },
  "a replicated job": { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } },
  "a global job": { GlobalJob: {} },
};

describe("the plan of a service", () => {
  let cluster: FakeCluster;

  async function send<Body>(route: string, body?: object): Promise<Body> {
    const response = await requestApi(cluster.managers[0]?.socket ?? "", route, { body });
    expect(response.status, `${route}: ${response.message}`).to.be.below(300);
    cluster.settle();
    return response.body as Body;
  }
  const plan = (spec: object, query = "") =>
    send<ServiceChangePlan>(`POST /skein/v1/plan${query}`, spec);

  /** Where the tasks run, in the form of a plan. */
  function readPlacement(): ServiceChangePlan["placement"] {
    const { view } = cluster.store;
    return view.nodes
      .list()
      .map(({ id, description }) => ({
        node: description.hostname,
        tasks: view.tasksOfNode(id).filter(({ status }) => status.state === "running").length,
      }))
      .filter(({ tasks }) => tasks > 0)
      .sort((a, b) => a.node.localeCompare(b.node));
  }
  const count = (placement: ServiceChangePlan["placement"]) =>
    placement.reduce((sum, { tasks }) => sum + tasks, 0);

  beforeEach(async () => {
    cluster = await FakeCluster.start(1, 2);
    const digest = `sha256:${"a".repeat(64)}`;
    cluster.apply({ kind: "put-bundle", bundleId: bundleId("assets"), digest, bytes: 1, by: "" });
    for (const { id: nodeId, status, description } of cluster.store.view.nodes.list()) {
      cluster.apply({
        kind: "describe-node",
        nodeId,
        session: must(status.session, "a session"),
        description: { ...description, namespaces: ["mounts", "extended-mounts"] },
      });
    }
  });
  afterEach(() => cluster.close());

  for (const [mount, Mounts] of Object.entries(MOUNTS)) {
    for (const [mode, Mode] of Object.entries(MODES)) {
      it(`foresees a creation and an update with ${mount}, ${mode} and each port`, async () => {
        for (const [port, EndpointSpec] of Object.entries(PORTS)) {
          const ContainerSpec = { Image: "host", Command: ["sleep", "9"], Mounts };
          const UpdateConfig = mode.endsWith("job") ? undefined : { Monitor: 1, Parallelism: 0 };
          const spec = {
            Name: "app",
            TaskTemplate: { ContainerSpec },
            Mode,
            EndpointSpec,
            UpdateConfig,
          };

          const creation = await plan(spec);
          await send("POST /services/create", spec);
          const running = readPlacement();
          const added = count(running);
          expect(added, port).to.be.above(0);
          expect(creation, port).to.include({ action: "create", added, unplaced: 0 });

          type Found = Parameters<typeof buildRedeploySpec>[0];
          const found = await send<Found>("GET /services/app");
          const next = buildRedeploySpec(found, spec, {});
          const update = await plan(next, "?service=app");
          expect(update, port).to.include({ replaced: added, added: 0, removed: 0, unplaced: 0 });
          await send(`POST /services/app/update?version=${found.Version.Index}`, next);
          expect(count(update.placement), port).to.equal(count(readPlacement()));
          await send("DELETE /services/app");
        }
      });
    }
  }

  describe("whose volume is on one node", () => {
    const Mounts = MOUNTS["a named volume"];
    const buildSpec = (ForceUpdate: number, Constraints: readonly string[]) => ({
      Name: "db",
      TaskTemplate: {
        ContainerSpec: { Image: "host", Command: ["sleep", "9"], Mounts },
        Placement: { Constraints },
        ForceUpdate,
      },
    });

    for (const node of ["worker-1", "worker-2"]) {
      it(`keeps the task there, or says why it would wait: ${node}`, async () => {
        await send("POST /services/create", buildSpec(0, [`node.hostname==${node}`]));

        const free = await plan(buildSpec(1, []), "?service=db");
        expect(free.placement).to.deep.equal([{ node, tasks: 1 }]);
        const moved = await plan(buildSpec(0, [`node.hostname!=${node}`]), "?service=db");
        expect(moved).to.deep.include({ placement: [], unplaced: 1 });
        expect(moved.reason).to.include(`waiting for volume data on ${node}`);
      });
    }
  });
});
