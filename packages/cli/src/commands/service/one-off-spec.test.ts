import type { ApiService } from "@skein/common/api/objects";
import { expect } from "chai";
import { buildOneOffSpec } from "./one-off-spec.ts";

const ContainerSpec = {
  Image: "shop:2",
  Command: ["/entry"],
  Args: ["serve"],
  Env: ["A=1", "B=2"],
  Secrets: [{ SecretID: "s1" }],
  Mounts: [{ Type: "volume", Source: "data", Target: "/data" }],
};
const service = {
  Spec: {
    Name: "w".repeat(63),
    Labels: { "skein.http.host": "shop.example" },
    TaskTemplate: { ContainerSpec, Networks: [{ Target: "n1", Aliases: ["web"] }] },
    EndpointSpec: { Ports: [{ TargetPort: 80 }] },
  },
} as unknown as ApiService;

describe("the job of a one-off command", () => {
  const options = { suffix: "abc123", command: ["seed"], env: ["A=3"], nodeId: "node1" };
  const spec = buildOneOffSpec(service, options) as ApiService["Spec"];

  it("has the service's settings, on the node of its volume", () => {
    const { Image, Command, Secrets, Mounts } = ContainerSpec;
    const expected = { Image, Command, Secrets, Mounts, Args: ["seed"], Env: ["B=2", "A=3"] };
    expect(spec.TaskTemplate?.ContainerSpec).to.deep.include(expected);
    expect(spec.TaskTemplate?.Placement?.Constraints).to.deep.equal(["node.id==node1"]);
    expect(spec.Name).to.have.length(63);
  });

  it("mounts the directories of the service, not those of its own name and slot", () => {
    const expand = (Source: string, Mode: object = { Replicated: {} }) => {
      const TaskTemplate = { ContainerSpec: { Mounts: [{ Type: "volume", Source }] } };
      const Spec = { Name: "db", Labels: { tier: "gold" }, Mode, TaskTemplate };
      const job = buildOneOffSpec({ ID: "id1", Spec } as unknown as ApiService, options);
      return Object(job).TaskTemplate.ContainerSpec.Mounts[0].Source;
    };
    expect(expand("{{.Service.Name}}-{{ .Task.Slot }}")).to.equal("db-1");
    expect(expand("{{.Service.ID}}-{{.Service.Labels.tier}}")).to.equal("id1-gold");
    expect(expand("v{{.Task.Slot}}", { ReplicatedJob: {} })).to.equal("v0");
    expect(expand("v{{.Task.Slot}}", { Global: {} })).to.equal("v{{.Node.ID}}");
    expect(expand("{{.Service.Name}}-{{.Node.ID}}")).to.equal('{{"db"}}-{{.Node.ID}}');
  });

  it("may share a volume if the service may", () => {
    const Labels = { "skein.update.volumes": "shared" };
    const job = buildOneOffSpec({ ...service, Spec: { ...service.Spec, Labels } }, options);
    expect(job["Labels"]).to.include(Labels);
  });

  it("gets none of the service's requests", () => {
    expect(spec.TaskTemplate?.Networks).to.deep.equal([{ Target: "n1" }]);
    expect(spec.EndpointSpec?.Ports).to.equal(undefined);
    expect(spec.Labels).to.have.all.keys("skein.one-off");
  });
});
