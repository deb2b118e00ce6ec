import { nodeId, serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import type { LocalTask } from "../dataplane/protocol.ts";
import { ReplicaReports } from "./replica-reports.ts";

const TASK: LocalTask = {
  taskId: taskId("t1"),
  serviceId: serviceId("s1"),
  name: "web.1",
  hostAddress: "127.65.0.5",
  targetPorts: [3000],
  pid: 7,
  draining: false,
};
const BACKEND = { taskId: TASK.taskId, nodeId: nodeId("n1"), dataAddress: "", address: "" };
const toPort = (publishedPort: number) => ({ publishedPort, targetPort: 3000 });
const ROUTE: ServiceRoute = {
  serviceId: serviceId("s1"),
  name: "web",
  ports: [toPort(8080)],
  backends: [],
};

function reported(ports?: readonly number[], isServing = false): readonly object[] {
  return [
    { kind: "replica", taskId: "t1", ...(ports && { task: { name: "web.1", ports, isServing } }) },
  ];
}

describe("a node's reports of its replicas", () => {
  let reports: ReplicaReports;
  const serve = (...routes: readonly ServiceRoute[]) => reports.record({ kind: "routes", routes });

  beforeEach(() => {
    reports = new ReplicaReports();
    expect(reports.record({ kind: "task", task: TASK })).to.deep.equal([]);
  });

  it("follow a task from its first port to its drain, and repeat nothing", () => {
    expect(serve(ROUTE)).to.deep.equal(reported([8080]));
    expect(serve(ROUTE)).to.deep.equal([]);
    expect(serve({ ...ROUTE, backends: [BACKEND] })).to.deep.equal(reported([8080], true));
    expect(reports.record({ kind: "task", task: { ...TASK, draining: true } })).to.eql(reported());
    expect(reports.record({ kind: "task-gone", taskId: TASK.taskId })).to.deep.equal([]);
  });

  it("have the loopback ports and the task's own host-mode ports, but no UDP", () => {
    const loopbackPorts = [{ protocol: "tcp", hostAddress: "::1", ...toPort(81) }] as const;
    const toHostRoute = (task: string, port: number): ServiceRoute => ({
      serviceId: serviceId(`s1-${task}`),
      name: "web",
      ports: [toPort(port)],
      backends: [{ ...BACKEND, taskId: taskId(task) }],
      hostMode: true,
    });
    const own = { ...ROUTE, udpPorts: [toPort(53)], loopbackPorts };
    expect(serve(own, toHostRoute("t1", 82), toHostRoute("t2", 83))).to.deep.equal(
      reported([8080, 81, 82], true),
    );
    expect(serve({ ...ROUTE, ports: [], udpPorts: [toPort(53)] })).to.deep.equal(reported());
  });
});
