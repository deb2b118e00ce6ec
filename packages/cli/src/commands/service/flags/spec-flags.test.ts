import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { Command } from "commander";
import { fieldAt } from "../../../api/json-path.ts";
import { createServiceSpec, type SpecJson } from "../spec.ts";
import { addSpecFlags, applySpecFlags } from "./spec-flags.ts";

/** Applies a command line to a spec. */
function written(use: "create" | "update", args: readonly string[], spec: SpecJson): SpecJson {
  const command = addSpecFlags(new Command("x"), use)
    .exitOverride()
    .configureOutput({ outputError: () => undefined, writeErr: () => undefined });
  command.parse([...args], { from: "user" });
  applySpecFlags(spec, command.opts());
  return spec;
}

function created(...args: readonly string[]): SpecJson {
  return written("create", args, createServiceSpec("host", ["node", "server.js"], "web"));
}

const CONTAINER = ["TaskTemplate", "ContainerSpec"];

describe("a published port with an address", () => {
  it("is listed in a label, which follows the ports", () => {
    const label = (spec: SpecJson) => Object(spec["Labels"])["skein.placement.ports"];
    const spec = created(
      "-p",
      "127.0.0.1:81:80",
      "-p",
      "[::1]::53/udp",
      "-p",
      "90:90",
      "-l",
      "a=b",
    );
    expect(label(spec)).to.equal("127.0.0.1:81:80,[::1]::53/udp");
    expect(JSON.stringify(spec)).to.not.include("HostIP");
    written("update", ["--publish-rm", "80", "--publish-add", "127.0.0.1:81:88"], spec);
    expect(label(spec)).to.equal("[::1]::53/udp,127.0.0.1:81:88");
    written("update", ["--publish-rm", "53", "--publish-rm", "88"], spec);
    expect(label(spec)).to.equal(undefined);
    expect(() => created("-p", "192.0.2.1:80:80")).to.throw("must be a loopback address");
  });
});

describe("flags of service create", () => {
  const rows: readonly {
    readonly args: readonly string[];
    readonly path: readonly string[];
    readonly value: unknown;
  }[] = [
    { args: ["--replicas", "3"], path: ["Mode"], value: { Replicated: { Replicas: 3 } } },
    { args: ["-e", "A=1", "-e", "B=x=y"], path: [...CONTAINER, "Env"], value: ["A=1", "B=x=y"] },
    { args: ["-e", "A=1", "-e", "A=2"], path: [...CONTAINER, "Env"], value: ["A=2"] },
    { args: ["-w", "/srv"], path: [...CONTAINER, "Dir"], value: "/srv" },
    { args: ["-u", "me"], path: [...CONTAINER, "User"], value: "me" },
    {
      args: ["--entrypoint", "nice -n 5"],
      path: [...CONTAINER, "Command"],
      value: ["nice", "-n", "5"],
    },
    { args: ["--stop-grace-period", "1m"], path: [...CONTAINER, "StopGracePeriod"], value: 60e9 },
    { args: ["-l", "a=1", "--label", "b"], path: ["Labels"], value: { a: "1", b: "" } },
    { args: ["--container-label", "a=1"], path: [...CONTAINER, "Labels"], value: { a: "1" } },
    {
      args: ["--constraint", "node.role==worker"],
      path: ["TaskTemplate", "Placement", "Constraints"],
      value: ["node.role==worker"],
    },
    {
      args: ["--replicas-max-per-node", "1"],
      path: ["TaskTemplate", "Placement", "MaxReplicas"],
      value: 1,
    },
    {
      args: ["--restart-max-attempts", "2"],
      path: ["TaskTemplate", "RestartPolicy"],
      value: { MaxAttempts: 2, Condition: "any" },
    },
    {
      args: ["--update-order", "start-first"],
      path: ["UpdateConfig"],
      value: { Order: "start-first", Parallelism: 1 },
    },
    {
      args: ["--update-order", "blue-green"],
      path: ["UpdateConfig"],
      value: { Order: "blue-green", Parallelism: 1 },
    },
    {
      args: ["--update-standby", "5m", "--update-deadline", "1s"],
      path: ["Labels"],
      value: { "skein.update.standby": "300000ms", "skein.update.deadline": "1000ms" },
    },
    {
      args: ["--rollback-parallelism", "0"],
      path: ["RollbackConfig"],
      value: { Parallelism: 0 },
    },
    {
      args: ["--limit-cpu", "0.5", "--limit-memory", "64m"],
      path: ["TaskTemplate", "Resources", "Limits"],
      value: { NanoCPUs: 5e8, MemoryBytes: 64 * 1024 ** 2 },
    },
    { args: ["--mode", "global"], path: ["Mode"], value: { Global: {} } },
    {
      args: ["--mode", "replicated", "--replicas", "2"],
      path: ["Mode"],
      value: { Replicated: { Replicas: 2 } },
    },
    { args: ["--tty"], path: [...CONTAINER, "TTY"], value: true },
    {
      args: ["--mount", "type=bind,source=/tmp,target=/x,ro,bind-propagation=private"],
      path: [...CONTAINER, "Mounts"],
      value: [
        {
          Type: "bind",
          Source: "/tmp",
          Target: "/x",
          ReadOnly: true,
          BindOptions: { Propagation: "private" },
        },
      ],
    },
    {
      args: ["--mount", 'dst=/v,"volume-opt=o=addr=nas,soft",volume-opt=type=nfs'],
      path: [...CONTAINER, "Mounts"],
      value: [
        {
          Type: "volume",
          Target: "/v",
          VolumeOptions: { DriverConfig: { Options: { o: "addr=nas,soft", type: "nfs" } } },
        },
      ],
    },
    {
      args: ["--mount", "type=tmpfs,dst=/c,tmpfs-size=1m,tmpfs-mode=1770", "-v", "data:/data:ro"],
      path: [...CONTAINER, "Mounts"],
      value: [
        { Type: "volume", Source: "data", Target: "/data", ReadOnly: true },
        { Type: "tmpfs", Target: "/c", TmpfsOptions: { SizeBytes: 1024 ** 2, Mode: 0o1770 } },
      ],
    },
    {
      args: ["-v", "./src:/app", "-v", "/cache"],
      path: [...CONTAINER, "Mounts"],
      value: [
        { Type: "bind", Source: join(process.cwd(), "src"), Target: "/app" },
        { Type: "volume", Target: "/cache" },
      ],
    },
    {
      args: ["--dns", "10.9.9.9", "--dns-search", "a.example", "--dns-option", "ndots:2"],
      path: [...CONTAINER, "DNSConfig"],
      value: { Nameservers: ["10.9.9.9"], Search: ["a.example"], Options: ["ndots:2"] },
    },
    { args: ["--add-host", "v6:::1"], path: [...CONTAINER, "Hosts"], value: ["::1 v6"] },
    {
      args: ["--cap-add", "NET_ADMIN", "--cap-add", "CAP_NET_ADMIN", "--cap-add", "CHOWN"],
      path: [...CONTAINER, "CapabilityAdd"],
      value: ["CAP_NET_ADMIN", "CHOWN"],
    },
    { args: ["--cap-drop", "ALL"], path: [...CONTAINER, "CapabilityDrop"], value: ["ALL"] },
    { args: ["--group", "staff"], path: [...CONTAINER, "Groups"], value: ["staff"] },
    { args: ["--sysctl", "a=2"], path: [...CONTAINER, "Sysctls"], value: { a: "2" } },
    { args: ["--read-only"], path: [...CONTAINER, "ReadOnly"], value: true },
    { args: ["--hostname", "h"], path: [...CONTAINER, "Hostname"], value: "h" },
    {
      args: ["--log-driver", "syslog", "--log-opt", "tag=web"],
      path: ["TaskTemplate", "LogDriver"],
      value: { Name: "syslog", Options: { tag: "web" } },
    },
    {
      args: ["--network", "name=back,alias=db,driver-opt=a=b"],
      path: ["TaskTemplate", "Networks"],
      value: [{ Target: "back", Aliases: ["db"], DriverOpts: { a: "b" } }],
    },
  ];
  for (const { args, path, value } of rows) {
    it(args.join(" "), () => expect(fieldAt(created(...args), ...path)).to.deep.equal(value));
  }

  it("leave a spec alone when none is given", () => {
    expect(created()).to.deep.equal(createServiceSpec("host", ["node", "server.js"], "web"));
  });

  it("take variables from a file, where the command line wins", () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-flags-"));
    const file = join(directory, "env");
    writeFileSync(file, "# comment\n\nA=1\r\nB=2\n");
    const spec = created("-e", "A=mine", "--env-file", file);
    rmSync(directory, { recursive: true });
    expect(fieldAt(spec, ...CONTAINER, "Env")).to.deep.equal(["A=mine", "B=2"]);
  });

  it("take the caller's value for a bare name", () => {
    process.env["SKEIN_TEST_VALUE"] = "mine";
    const spec = created("-e", "SKEIN_TEST_VALUE", "-e", "SKEIN_TEST_UNSET");
    delete process.env["SKEIN_TEST_VALUE"];
    const wanted = ["SKEIN_TEST_VALUE=mine", "SKEIN_TEST_UNSET="];
    expect(fieldAt(spec, ...CONTAINER, "Env")).to.deep.equal(wanted);
  });

  for (const args of [
    ["--replicas", "x"],
    ["--update-order", "sideways"],
    ["--rollback-order", "blue-green"],
    ["--env-add", "A=1"],
    ["--mount", "type=bind,from=/tmp"],
    ["--oom-score-adj", "high"],
  ]) {
    it(`refuse ${args.join(" ")}`, () => expect(() => created(...args)).to.throw());
  }
});

describe("flags of service update", () => {
  const previous = (): SpecJson =>
    created("-e", "A=1", "-e", "B=2", "-p", "8080:3000", "-l", "a=1", "--constraint", "x == y");

  it("change what they name and leave the rest", () => {
    const args = ["--env-add", "B=3", "--env-add", "C=4", "--env-rm", "A"];
    const spec = written("update", args, previous());
    expect(fieldAt(spec, ...CONTAINER, "Env")).to.have.members(["B=3", "C=4"]);
    const untouched = { ...previous(), TaskTemplate: spec["TaskTemplate"] };
    expect(spec).to.deep.equal(untouched);
  });

  it("replace a port with the same target", () => {
    const spec = written("update", ["--publish-add", "9090:3000"], previous());
    const ports = fieldAt(spec, "EndpointSpec", "Ports");
    expect(ports).to.have.length(1);
    expect(fieldAt({ ports }, "ports", "0", "PublishedPort")).to.equal(9090);
  });

  it("remove ports, labels and constraints by key", () => {
    const args = ["--publish-rm", "3000", "--label-rm", "a", "--constraint-rm", "x==y"];
    const spec = written("update", args, previous());
    expect(fieldAt(spec, "EndpointSpec", "Ports")).to.deep.equal([]);
    expect(fieldAt(spec, "Labels")).to.deep.equal({});
    expect(fieldAt(spec, "TaskTemplate", "Placement", "Constraints")).to.deep.equal([]);
  });

  it("change mounts, limits, capabilities and settings by key", () => {
    const result = ["--mount", "target=/a", "--mount", "target=/b", "--ulimit", "nofile=9"];
    const spec = created(...result, "--cap-drop", "CHOWN", "--sysctl", "a=1", "--read-only");
    const args = ["--mount-rm", "/a", "--mount-add", "source=x,target=/b", "--ulimit-rm", "nofile"];
    written("update", [...args, "--cap-add", "chown", "--sysctl-rm", "a", "--no-read-only"], spec);
    expect(fieldAt(spec, ...CONTAINER)).to.deep.include({
      Mounts: [{ Type: "volume", Source: "x", Target: "/b" }],
      Ulimits: [],
      CapabilityAdd: ["chown"],
      CapabilityDrop: [],
      Sysctls: {},
      ReadOnly: false,
    });
  });

  it("remove a placement preference as it was given", () => {
    const spec = created("--placement-pref", "spread=node.labels.zone");
    written("update", ["--placement-pref-rm", "spread=node.labels.zone"], spec);
    expect(fieldAt(spec, "TaskTemplate", "Placement", "Preferences")).to.deep.equal([]);
  });

  it("do not know the flags that only make sense at creation", () => {
    expect(() => written("update", ["--env", "A=1"], previous())).to.throw(/unknown option/);
  });
});
