import { MTU_OPTION } from "@skein/common/model/network-options";
import { expect } from "chai";
import * as fc from "fast-check";
import { DEPLOY_KEYS } from "./deploy-keys.ts";
import { type StackNameResolver, toServiceSpec } from "./engine-spec.ts";
import { COMPOSE_SERVICE_KEYS } from "./service-keys.ts";
import { readComposeStack } from "./stack.ts";
import { mapAt, type YamlTree } from "./tree.ts";

const NAMES: StackNameResolver = {
  stack: "app",
  service: (key) => (key === "gone" ? undefined : `app_${key}`),
  network: (key) => `app_${key}`,
  file: (kind, key) => ({ id: `id-of-${key}`, name: `app_${key}-${kind}` }),
};

function buildSpec(service: YamlTree, rest: Readonly<Record<string, YamlTree>> = {}): YamlTree {
  const web = { image: "host", ...Object(service) };
  const stack = readComposeStack({ services: { web, zdb: { image: "host" } }, ...rest });
  if (!stack.ok) throw new Error(JSON.stringify(stack.error));
  const [first] = stack.value.services;
  if (first === undefined) throw new Error("no service");
  return JSON.parse(JSON.stringify(toServiceSpec(first, NAMES)));
}

function buildContainer(service: YamlTree): YamlTree {
  return mapAt(mapAt(buildSpec(service), "TaskTemplate"), "ContainerSpec");
}

function reasons(tree: YamlTree): readonly string[] {
  const stack = readComposeStack(tree);
  return stack.ok ? [] : stack.error.map(({ path, reason }) => `${path}: ${reason}`);
}

function wrongWith(service: YamlTree): readonly string[] {
  return reasons({ services: { web: { image: "host", ...Object(service) } } });
}

describe("a volume of a stack", () => {
  const read = (driver_opts: Record<string, string>) => {
    const services = { web: { image: "host", volumes: ["data:/data"] } };
    return readComposeStack({ services, volumes: { data: { driver_opts } } });
  };

  it("keeps its options, and is refused if they are invalid", () => {
    const options = { device: ":/a", o: "addr=nas", type: "nfs" };
    expect(JSON.stringify(read(options))).to.include(JSON.stringify(options));
    expect(JSON.stringify(read({ type: "nfs" }))).to.include("missing required option");
  });
});

describe("a network of a stack", () => {
  it("is an overlay if the file asks for a bridge", () => {
    const networks = { default: { driver: "bridge" } };
    const stack = readComposeStack({ services: { web: { image: "host" } }, networks });
    expect(stack).to.have.nested.property("value.networks[0].engine.Driver", "overlay");
    expect(stack).to.have.nested.property("value.ignored[0].path", "networks.default.driver");
  });

  const withOptions = (driver_opts: Record<string, string>) =>
    readComposeStack({
      services: { web: { image: "host" } },
      networks: { default: { driver: "bridge", driver_opts } },
    });

  it("keeps its MTU, and warns about the options of a bridge", () => {
    const options = { [MTU_OPTION]: "1400", "com.docker.network.bridge.name": "br0" };
    const stack = withOptions(options);
    expect(stack).to.have.deep.nested.property("value.networks[0].engine.Options", options);
    expect(JSON.stringify(stack)).to.include("an overlay network has no bridge");
  });

  it("is refused if a bridge option asks for less access, or its MTU is invalid", () => {
    const icc = withOptions({ "com.docker.network.bridge.enable_icc": "false" });
    expect(icc.ok).to.equal(false);
    expect(JSON.stringify(icc)).to.include("cannot enforce");
    expect(JSON.stringify(withOptions({ [MTU_OPTION]: "big" }))).to.include("invalid MTU value");
  });

  it("passes its range and auxiliary addresses on", () => {
    const pool = {
      subnet: "10.9.0.0/24",
      ip_range: "10.9.0.0/25",
      aux_addresses: { a: "10.9.0.5" },
    };
    const networks = { default: { ipam: { config: [pool] } } };
    const stack = readComposeStack({ services: { web: { image: "host" } }, networks });
    expect(stack).to.have.deep.nested.property("value.networks[0].engine.IPAM.Config", [
      { Subnet: pool.subnet, IPRange: pool.ip_range, AuxiliaryAddresses: pool.aux_addresses },
    ]);
  });
});

describe("a service of a stack", () => {
  it("carries the stack's name and labels, and is on its default network", () => {
    expect(buildSpec({ command: "node server.js" })).to.deep.equal({
      Name: "app_web",
      Labels: { "com.docker.stack.namespace": "app", "com.docker.stack.image": "host" },
      TaskTemplate: {
        ContainerSpec: {
          Image: "host",
          Args: ["node", "server.js"],
          Labels: { "com.docker.stack.namespace": "app" },
        },
        Placement: {},
        Networks: [{ Target: "app_default", Aliases: ["web"] }],
      },
      Mode: { Replicated: { Replicas: 1 } },
      EndpointSpec: {},
    });
  });

  const containers: readonly (readonly [string, YamlTree, object])[] = [
    [
      "entrypoint and command",
      { entrypoint: ["sh", "-c"], command: ["exit 1"] },
      { Command: ["sh", "-c"], Args: ["exit 1"] },
    ],
    [
      "environment as a map",
      { environment: { B: 2, A: true, C: null } },
      { Env: ["A=true", "B=2", "C="] },
    ],
    ["environment as a list", { environment: ["B=2", "A=x=y"] }, { Env: ["A=x=y", "B=2"] }],
    [
      "stop signal and grace",
      { stop_signal: "SIGINT", stop_grace_period: "1m30s" },
      { StopSignal: "SIGINT", StopGracePeriod: 90e9 },
    ],
    [
      "user, directory, hostname",
      { user: "u", working_dir: "/w", hostname: "h" },
      { User: "u", Dir: "/w", Hostname: "h" },
    ],
    [
      "a health check for the shell",
      { healthcheck: { test: "curl x", interval: "5s", retries: 3 } },
      { Healthcheck: { Test: ["CMD-SHELL", "curl x"], Interval: 5e9, Retries: 3 } },
    ],
    ["no health check", { healthcheck: { disable: true } }, { Healthcheck: { Test: ["NONE"] } }],
    [
      "mounts",
      { volumes: ["/a:/b:ro", { type: "tmpfs", target: "/t" }] },
      {
        Mounts: [
          { Type: "bind", Source: "/a", Target: "/b", ReadOnly: true },
          { Type: "tmpfs", Target: "/t" },
        ],
      },
    ],
    [
      "temporary files, with their size",
      { tmpfs: ["/run:size=1m,mode=700", "/t"], shm_size: "64m" },
      {
        Mounts: [
          { Type: "tmpfs", Target: "/run", TmpfsOptions: { SizeBytes: 1 << 20, Mode: 0o700 } },
          { Type: "tmpfs", Target: "/t" },
          { Type: "tmpfs", Target: "/dev/shm", TmpfsOptions: { SizeBytes: 64 << 20 } },
        ],
      },
    ],
    [
      "names of its own",
      { extra_hosts: ["db:10.0.0.9", "v6=[::1]"], dns: "192.0.2.1", dns_search: ["a", "b"] },
      {
        Hosts: ["10.0.0.9 db", "::1 v6"],
        DNSConfig: { Nameservers: ["192.0.2.1"], Search: ["a", "b"] },
      },
    ],
    ["the machine's address", { extra_hosts: ["h:host-gateway"] }, { Hosts: ["host-gateway h"] }],
    [
      "names with several addresses, as a map",
      { extra_hosts: { db: ["10.0.0.9", "::1"], a: "10.0.0.1" } },
      { Hosts: ["10.0.0.9 db", "::1 db", "10.0.0.1 a"] },
    ],
    [
      "options of mounts that Docker knows",
      { volumes: ["/a:/a:ro,rslave", "/b:/b:cached", "/c:/c:z,private"] },
      {
        Mounts: [
          {
            Type: "bind",
            Source: "/a",
            Target: "/a",
            ReadOnly: true,
            BindOptions: { Propagation: "rslave" },
          },
          { Type: "bind", Source: "/b", Target: "/b" },
          { Type: "bind", Source: "/c", Target: "/c", BindOptions: { Propagation: "private" } },
        ],
      },
    ],
    [
      "flags in the words of YAML 1.1, and in capitals",
      { tty: "on", read_only: "True", stdin_open: "yes" },
      { TTY: true, ReadOnly: true, OpenStdin: true },
    ],
    [
      "limits that are none",
      { ulimits: { memlock: -1, core: { soft: 1, hard: "-1" } } },
      {
        Ulimits: [
          { Name: "memlock", Hard: -1, Soft: -1 },
          { Name: "core", Hard: -1, Soft: 1 },
        ],
      },
    ],
    [
      "rights",
      {
        cap_drop: ["ALL"],
        cap_add: ["NET_RAW"],
        group_add: [4, "audio"],
        read_only: true,
        security_opt: ["no-new-privileges:true"],
        oom_score_adj: -5,
      },
      {
        CapabilityDrop: ["ALL"],
        CapabilityAdd: ["NET_RAW"],
        Groups: ["4", "audio"],
        ReadOnly: true,
        Privileges: { NoNewPrivileges: true },
        OomScoreAdj: -5,
      },
    ],
    [
      "settings and limits",
      { sysctls: ["kernel.sem=1 2 3 4"], ulimits: { nofile: 9, core: { soft: 1, hard: 2 } } },
      {
        Sysctls: { "kernel.sem": "1 2 3 4" },
        Ulimits: [
          { Name: "nofile", Hard: 9, Soft: 9 },
          { Name: "core", Hard: 2, Soft: 1 },
        ],
      },
    ],
  ];
  for (const [name, service, expected] of containers) {
    it(name, () => expect(buildContainer(service)).to.deep.include(expected));
  }

  const specs: readonly (readonly [string, YamlTree, string, unknown])[] = [
    ["global", { deploy: { mode: "global" } }, "Mode", { Global: {} }],
    ["replicas", { deploy: { replicas: "3" } }, "Mode", { Replicated: { Replicas: 3 } }],
    ["scale", { scale: 2 }, "Mode", { Replicated: { Replicas: 2 } }],
    [
      "a job",
      { deploy: { mode: "replicated-job", replicas: 2 } },
      "Mode",
      { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } },
    ],
    [
      "short ports",
      { ports: ["9000-9001:80-81", "8080:80/udp", 70] },
      "EndpointSpec",
      {
        Ports: [
          { Protocol: "tcp", TargetPort: 70, PublishMode: "ingress" },
          { Protocol: "udp", TargetPort: 80, PublishedPort: 8080, PublishMode: "ingress" },
          { Protocol: "tcp", TargetPort: 80, PublishedPort: 9000, PublishMode: "ingress" },
          { Protocol: "tcp", TargetPort: 81, PublishedPort: 9001, PublishMode: "ingress" },
        ],
      },
    ],
    [
      "ports that say the same, whatever their form",
      {
        ports: [
          "80:80/TCP",
          "80:80",
          { target: 80, published: 80, protocol: "TCP" },
          "0.0.0.0:80:80",
        ],
      },
      "EndpointSpec",
      { Ports: [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 80, PublishMode: "ingress" }] },
    ],
    [
      "several ports for one",
      { ports: ["90-91:80"] },
      "EndpointSpec",
      {
        Ports: [
          { Protocol: "tcp", TargetPort: 80, PublishedPort: 90, PublishMode: "ingress" },
          { Protocol: "tcp", TargetPort: 80, PublishedPort: 91, PublishMode: "ingress" },
        ],
      },
    ],
    [
      "a long port",
      { ports: [{ target: 80, published: "8080", mode: "host" }] },
      "EndpointSpec",
      { Ports: [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 8080, PublishMode: "host" }] },
    ],
    [
      "an update configuration",
      {
        deploy: {
          update_config: {
            parallelism: 2,
            delay: "1s",
            order: "start-first",
            max_failure_ratio: 0.5,
          },
        },
      },
      "UpdateConfig",
      { Parallelism: 2, Delay: 1e9, MaxFailureRatio: 0.5, Order: "start-first" },
    ],
  ];
  for (const [name, service, key, expected] of specs) {
    it(name, () => expect(mapAt(buildSpec(service), key)).to.deep.equal(expected));
  }

  const tasks: readonly (readonly [string, YamlTree, string, unknown])[] = [
    [
      "resources",
      {
        deploy: {
          resources: {
            limits: { cpus: "0.5", memory: "50M", pids: 10 },
            reservations: { memory: "20M" },
          },
        },
      },
      "Resources",
      {
        Limits: { NanoCPUs: 5e8, MemoryBytes: 52_428_800, Pids: 10 },
        Reservations: { MemoryBytes: 20_971_520 },
      },
    ],
    [
      "older resource keys",
      { cpus: 1, mem_limit: "1g", mem_reservation: "512m" },
      "Resources",
      {
        Limits: { NanoCPUs: 1e9, MemoryBytes: 1_073_741_824 },
        Reservations: { MemoryBytes: 536_870_912 },
      },
    ],
    [
      "a restart policy",
      { restart: "always", deploy: { restart_policy: { condition: "none" } } },
      "RestartPolicy",
      { Condition: "none" },
    ],
    [
      "restart on failure",
      { restart: "on-failure:3" },
      "RestartPolicy",
      { Condition: "on-failure", MaxAttempts: 3 },
    ],
    [
      "placement",
      {
        deploy: {
          placement: {
            constraints: ["node.role==worker"],
            preferences: [{ spread: "node.labels.zone" }],
            max_replicas_per_node: 2,
          },
        },
      },
      "Placement",
      {
        Constraints: ["node.role==worker"],
        Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }],
        MaxReplicas: 2,
      },
    ],
    ["logging", { logging: { driver: "none" } }, "LogDriver", { Name: "none" }],
  ];
  for (const [name, service, key, expected] of tasks) {
    it(name, () => {
      expect(mapAt(mapAt(buildSpec(service), "TaskTemplate"), key)).to.deep.equal(expected);
    });
  }

  it("names networks, aliases, configs, secrets and dependencies as in the cluster", () => {
    const spec = buildSpec(
      {
        networks: { back: { aliases: ["api"] } },
        configs: [
          { source: "c", target: "/etc/c", mode: "0440" },
          { source: "c", mode: 288 },
        ],
        secrets: ["s"],
        depends_on: { zdb: { condition: "service_healthy" }, gone: { required: false } },
      },
      { networks: { back: {} }, configs: { c: { content: "x" } }, secrets: { s: { file: "./s" } } },
    );
    expect(mapAt(spec, "Labels")).to.deep.include({
      "skein.depends_on": "app_zdb=service_healthy",
    });
    const task = mapAt(spec, "TaskTemplate");
    expect(task["Networks"]).to.deep.equal([{ Target: "app_back", Aliases: ["web", "api"] }]);
    expect(mapAt(task, "ContainerSpec")).to.deep.include({
      Configs: [
        {
          File: { Name: "/etc/c", UID: "0", GID: "0", Mode: 0o440 },
          ConfigID: "id-of-c",
          ConfigName: "app_c-configs",
        },
        {
          File: { Name: "/c", UID: "0", GID: "0", Mode: 0o440 },
          ConfigID: "id-of-c",
          ConfigName: "app_c-configs",
        },
      ],
      Secrets: [
        {
          File: { Name: "s", UID: "0", GID: "0", Mode: 0o444 },
          SecretID: "id-of-s",
          SecretName: "app_s-secrets",
        },
      ],
    });
  });
});

describe("errors in a stack", () => {
  const table: readonly (readonly [string, YamlTree, RegExp])[] = [
    ["an unknown key, with the likely one", { imagee: "x" }, /web\.imagee: .*did you mean image\?/],
    ["two letters swapped", { prots: [] }, /did you mean ports\?/],
    ["what a process cannot have", { cpuset: "1" }, /cpuset: not supported/],
    ["a build", { build: "." }, /build: not supported by the API; .*build the image before/],
    [
      "an unknown volume",
      { volumes: ["data:/data"] },
      /data is not defined in the top-level volumes/,
    ],
    ["a profile", { security_opt: ["seccomp=x"] }, /seccomp=x is not supported/],
    ["a host without an address", { extra_hosts: ["db"] }, /must look like db:10/],
    ["a host address", { ports: ["192.0.2.1:80:80"] }, /use 127.0.0.1, or delete the port/],
    [
      "a port for two",
      { ports: ["80:80", "80:81"] },
      /ports\.1: port 80\/tcp is already published/,
    ],
    ["SCTP", { ports: ["80:80/sctp"] }, /ports\.0: must look like/],
    ["no address of a name server", { dns: ["a.b"] }, /dns\.0: invalid IP address: a\.b/],
    ["an unknown capability", { cap_add: ["ALL", "FLY"] }, /cap_add\.1: .*unknown capability/],
    [
      "an unknown limit",
      { ulimits: { rtprio: 1 } },
      /rtprio: not supported; choose one of as, core/,
    ],
    ["limits the wrong way round", { ulimits: { core: { soft: -1, hard: 1 } } }, /above the hard/],
    [
      "a constraint of another kind",
      { deploy: { placement: { constraints: ["node.role==worker", "a = b"] } } },
      /constraints\.1: constraint expected one operator/,
    ],
    [
      "an unknown template",
      { environment: { A: "{{.Slot}}" } },
      /environment\.A: unknown template/,
    ],
    [
      "pairs that are no list of texts",
      { environment: [{ A: "b" }] },
      /0: must be KEY=value, not a map/,
    ],
    ["pairs that are a text", { labels: "a=b" }, /labels: must be a map or a list/],
    [
      "permissions that are none",
      { configs: [{ source: "c", mode: "999" }] },
      /such as 0440, not 999/,
    ],
    ["uneven ranges", { ports: ["80-82:80-81"] }, /does not match/],
    ["1,001 target ports", { ports: ["5000-6000:5000-6000/udp"] }, /at most 1000 ports/],
    ["a long range", { ports: [{ target: 80, published: "1-65535" }] }, /at most 1000 ports/],
    ["port 0", { ports: ["80:0"] }, /must look like/],
    ["a wrong duration", { stop_grace_period: "10" }, /must be a duration/],
    ["a wrong size", { mem_limit: "much" }, /must be a size/],
    [
      "replicas of a global service",
      { deploy: { mode: "global", replicas: 2 } },
      /cannot have replicas/,
    ],
    ["an unknown mode", { deploy: { mode: "daemon" } }, /must be one of replicated, global/],
    ["an open quote", { command: "echo 'a" }, /is not closed/],
    [
      "an unknown network",
      { networks: ["nowhere"] },
      /nowhere is not defined in the top-level networks/,
    ],
    [
      "an unknown secret",
      { secrets: ["nothing"] },
      /nothing is not defined in the top-level secrets/,
    ],
    [
      "an unknown dependency",
      { depends_on: { nobody: { condition: "service_healthy" } } },
      /nobody: no such service/,
    ],
    [
      "itself as a dependency",
      { depends_on: { web: { condition: "service_healthy" } } },
      /dependency cycle: web -> web/,
    ],
    ["a list for a map", { deploy: [1] }, /deploy: must be a map, not a list/],
  ];
  for (const [name, service, reason] of table) {
    it(name, () => expect(wrongWith(service).join("\n")).to.match(reason));
  }

  it("reports all errors at once, each with its path", () => {
    const wrong = wrongWith({ cpuset: "1", mem_limit: "x", deploy: { replicas: -1 } });
    expect(wrong.map((line) => line.split(": ")[0])).to.have.members([
      "services.web.cpuset",
      "services.web.mem_limit",
      "services.web.deploy.replicas",
    ]);
  });

  it("every key that is marked `no` is refused, and every ignored one reported", () => {
    for (const [key, { support }] of Object.entries(COMPOSE_SERVICE_KEYS)) {
      const stack = readComposeStack({
        services: { web: { image: "host", [key]: { some: "thing" } } },
      });
      const path = `services.web.${key}`;
      if (support === "no") {
        expect(stack.ok, key).to.equal(false);
        if (!stack.ok) expect(stack.error.map((finding) => finding.path)).to.include(path);
      }
      if (support === "ignored") {
        expect(stack.ok && stack.value.ignored.map((finding) => finding.path), key).to.include(
          path,
        );
      }
    }
  });

  it("every key below `deploy` is read as the table says", () => {
    const samples: Readonly<Record<string, YamlTree>> = {
      mode: "replicated",
      labels: { a: "b" },
      endpoint_mode: "vip",
      constraints: ["node.role==worker"],
      preferences: [{ spread: "node.labels.zone" }],
      generic_resources: [{ discrete_resource_spec: { kind: "gpu", value: 1 } }],
      condition: "any",
      delay: "1s",
      window: "1s",
      monitor: "1s",
      failure_action: "pause",
      order: "start-first",
      memory: "4M",
    };
    for (const [path, { support }] of Object.entries(DEPLOY_KEYS)) {
      const keys = path.split(".");
      const sample = samples[keys.at(-1) ?? ""] ?? 1;
      const deploy = keys.reduceRight<YamlTree>((tree, key) => ({ [key]: tree }), sample);
      const wrong = wrongWith({ deploy });
      expect(wrong.length > 0, `${path}: ${wrong.join()}`).to.equal(support === "no");
      if (support === "no") continue;
      const without = JSON.stringify(buildSpec({}));
      const isDefault = path === "mode" || path === "replicas";
      expect(JSON.stringify(buildSpec({ deploy })) !== without || isDefault, path).to.equal(true);
    }
  });

  it("reports what has no effect", () => {
    const stack = readComposeStack({
      services: { web: { image: "host", domainname: "x", expose: ["80"] } },
    });
    expect(stack.ok && stack.value.ignored.map(({ path }) => path)).to.deep.equal([
      "services.web.domainname",
      "services.web.expose",
    ]);
  });

  it("names volumes as the stack's, unless they have a name", () => {
    const volumes = ["data:/data", "old:/old", "shared:/shared", "/anon"];
    const stack = readComposeStack({
      services: { web: { image: "host", volumes } },
      volumes: { data: { labels: { a: "b" } }, old: { external: true }, shared: { name: "all" } },
    });
    if (!stack.ok) throw new Error(JSON.stringify(stack.error));
    const [web] = stack.value.services;
    const spec = web === undefined ? {} : toServiceSpec(web, NAMES);
    const labels = { "com.docker.stack.namespace": "app" };
    expect(spec).to.have.deep.nested.property("TaskTemplate.ContainerSpec.Mounts", [
      {
        Type: "volume",
        Source: "app_data",
        Target: "/data",
        VolumeOptions: { Labels: { a: "b", ...labels } },
      },
      { Type: "volume", Source: "old", Target: "/old" },
      { Type: "volume", Source: "all", Target: "/shared", VolumeOptions: { Labels: labels } },
      { Type: "volume", Target: "/anon" },
    ]);
    const nfs = { services: { web: { image: "host" } }, volumes: { data: { driver: "nfs" } } };
    expect(reasons(nfs)).to.deep.equal(["volumes.data.driver: only the local driver is supported"]);
  });

  it("ignores a cycle of plain dependencies, as Swarm does", () => {
    const services = {
      a: { image: "host", depends_on: ["b"] },
      b: { image: "host", depends_on: ["c"] },
      c: { image: "host", depends_on: ["a"] },
    };
    const stack = readComposeStack({ services });
    expect(stack).to.have.nested.property(
      "value.ignored[0].reason",
      "dependency cycle: a -> b -> c -> a",
    );
    expect(stack.ok && stack.value.services.flatMap(({ dependsOn }) => dependsOn)).to.eql([]);
  });

  it("ignores a plain dependency on a service of another stack, as Swarm does", () => {
    const stack = readComposeStack({ services: { a: { image: "host", depends_on: ["proxy"] } } });
    expect(stack).to.have.nested.property("value.ignored[0].path", "services.a.depends_on.proxy");
    expect(mapAt(buildSpec({ depends_on: ["gone"] }), "Labels")).to.not.have.any.keys(
      "skein.depends_on",
    );
  });

  it("refuses a cycle of conditions", () => {
    const after = (key: string) => ({
      image: "host",
      depends_on: { [key]: { condition: "service_healthy" } },
    });
    const services = { a: after("b"), b: after("c"), c: after("a") };
    expect(reasons({ services })).to.deep.equal(["services: dependency cycle: a -> b -> c -> a"]);
  });

  it("makes a job of a service that another waits for to complete", () => {
    const read = (init: object) => {
      const depends_on = { init: { condition: "service_completed_successfully" } };
      const services = { init: { image: "host", ...init }, web: { image: "host", depends_on } };
      const stack = readComposeStack({ services });
      if (!stack.ok) throw new Error(JSON.stringify(stack.error));
      const [job, web] = stack.value.services.map(({ deploy }) => deploy);
      expect(web?.mode).to.deep.equal({ Replicated: { Replicas: 1 } });
      return { ...job, ignored: stack.value.ignored.map(({ path }) => path) };
    };
    const mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
    expect(read({})).to.deep.include({ mode, restart: { Condition: "none" } });
    expect(read({ restart: "on-failure" }).restart).to.deep.equal({ Condition: "on-failure" });
    expect(read({ deploy: { mode: "replicated-job" } })).to.deep.include({ restart: undefined });
    expect(read({ deploy: { mode: "global", update_config: { delay: "1s" } } })).to.deep.include({
      mode: { GlobalJob: {} },
      update: undefined,
      ignored: ["services.init.deploy.update_config"],
    });
  });

  it("(property) never throws on any tree, and key order does not matter", () => {
    const leaf = fc.oneof(fc.string(), fc.integer(), fc.boolean(), fc.constant(null));
    const keys = fc.constantFrom(...Object.keys(COMPOSE_SERVICE_KEYS));
    const values = fc.oneof(leaf, fc.array(leaf, { maxLength: 3 }), fc.dictionary(keys, leaf));
    fc.assert(
      fc.property(fc.dictionary(keys, values, { maxKeys: 8 }), (service) => {
        const stack = readComposeStack({ services: { web: service as YamlTree } });
        const turned = Object.fromEntries(Object.entries(service).toReversed());
        const again = readComposeStack({ services: { web: turned as YamlTree } });
        expect(again.ok).to.equal(stack.ok);
        const [first] = stack.ok ? stack.value.services : [];
        const [second] = again.ok ? again.value.services : [];
        if (first === undefined || second === undefined) return;
        expect(toServiceSpec(second, NAMES)).to.deep.equal(toServiceSpec(first, NAMES));
      }),
      { numRuns: 200 },
    );
  });
});
