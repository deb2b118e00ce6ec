import { readFileSync } from "node:fs";
import { internalError } from "@skein/common/api/api-error";
import { decodeGoStruct } from "@skein/common/api/go-decode";
import { networkId } from "@skein/common/ids";
import { serviceSpecSchema } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import { expect } from "chai";
import { insertSpecDefaults } from "./service.ts";
import { serviceSpecShape } from "./service-shape.ts";
import { normalizeServiceSpec, readServiceSpec, type ServiceSpecContext } from "./service-spec.ts";

interface Recorded {
  readonly from: string;
  readonly sent: Record<string, unknown>;
  readonly stored?: object;
  readonly withDefaults?: object;
}

const FIXTURES = new URL("../../../../../test/fixtures/engine-api/specs.json", import.meta.url);
const recorded: readonly Recorded[] = JSON.parse(readFileSync(FIXTURES, "utf8"));
const DIGEST = `sha256:${"7".repeat(64)}`;
const context: ServiceSpecContext = {
  verb: "create",
  defaultName: "unnamed",
  defaultDirectory: undefined,
  network: (reference: string) =>
    ["blue", "n1"].includes(reference)
      ? ok(networkId("n1"))
      : internalError(`network ${reference} not found`),
  bundle: ({ name, digest = DIGEST }) => ok({ name, digest }),
  image: (name) => ok({ image: `${name}@${DIGEST}`, platforms: ["linux/amd64"] }),
};

function shown(sent: unknown): object {
  const decoded = decodeGoStruct(serviceSpecShape, sent);
  if (!decoded.ok) throw new Error(decoded.error);
  return normalizeServiceSpec(decoded.value.value, context);
}

describe("service-spec: recordings of dockerd", () => {
  for (const { from, sent, stored, withDefaults } of recorded) {
    if (stored !== undefined) {
      it(`gives back what dockerd gives back: ${from}`, () => {
        expect(shown(sent)).to.deep.equal(stored);
      });
    }
    if (withDefaults !== undefined) {
      it(`inserts the defaults dockerd inserts: ${from}`, () => {
        expect(insertSpecDefaults(shown(sent))).to.deep.equal(withDefaults);
      });
    }
  }
});

/**
 * The CLI's own request for `docker service create --name web --replicas 3 -p 8080:3000 host …`.
 */
const WEB = {
  Name: "web",
  Labels: { tier: "front" },
  TaskTemplate: {
    ContainerSpec: {
      Image: "host:latest",
      Args: ["node", "server.js"],
      Env: ["A=1"],
      Init: false,
      StopGracePeriod: 1_500_000_000,
      DNSConfig: {},
    },
    Resources: { Limits: { NanoCPUs: 500_000_000 }, Reservations: { MemoryBytes: 67_108_864 } },
    RestartPolicy: { Condition: "on-failure", Delay: 2_000_000_000, MaxAttempts: 3, Window: 1 },
    Placement: {
      Constraints: ["node.role==worker"],
      Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }],
      MaxReplicas: 2,
    },
    ForceUpdate: 0,
  },
  Mode: { Replicated: { Replicas: 3 } },
  UpdateConfig: {
    Parallelism: 2,
    Delay: 1_000_000_000,
    FailureAction: "rollback",
    Monitor: 3_000_000_000,
    MaxFailureRatio: 0.2,
    Order: "start-first",
  },
  EndpointSpec: { Mode: "vip", Ports: [{ TargetPort: 3000, PublishedPort: 8080 }] },
};

describe("service-spec: conversion", () => {
  it("keeps the protocol of a port", () => {
    const Ports = ["udp", "tcp"].map((Protocol) => ({ Protocol, TargetPort: 53 }));
    const read = readServiceSpec({ ...WEB, EndpointSpec: { Ports } }, context);
    const protocols = read.ok ? read.value.spec.ports.map((port) => port.protocol) : [];
    expect(protocols).to.deep.equal(["udp", "tcp"]);
  });

  it("runs as root in a directory that only root may enter, unless a user is named", () => {
    const userIn = (directory: string) => (directory === "/root" ? "root" : undefined);
    const rows = [
      [{}, "root"],
      [{ User: "app" }, "app"],
      [{ Dir: "/srv" }, undefined],
      [{ Image: "bundle:web" }, undefined],
    ] as const;
    for (const [container, user] of rows) {
      const ContainerSpec = { Image: "host", Args: ["node"], ...container };
      const body = { Name: "web", TaskTemplate: { ContainerSpec } };
      const read = readServiceSpec(body, { ...context, defaultDirectory: "/root", userIn });
      expect(read.ok ? read.value.spec.task.process.user : read.error.message).to.equal(user);
    }
  });

  it("converts every field at the edge", () => {
    const read = readServiceSpec(WEB, { ...context, defaultDirectory: "/srv" });
    if (!read.ok) throw new Error(read.error.message);
    const { engine, ...spec } = read.value.spec;
    expect(spec).to.deep.equal({
      name: "web",
      labels: { tier: "front" },
      task: {
        process: {
          image: "host",
          command: [],
          args: ["node", "server.js"],
          env: ["A=1"],
          directory: "/srv",
          labels: {},
          stopGraceMs: 1500,
        },
        restart: { condition: "on-failure", delayMs: 2000, maxAttempts: 3, windowMs: 1 },
        constraints: ["node.role==worker"],
        spread: ["node.labels.zone"],
        maxReplicasPerNode: 2,
        reservedMemoryBytes: 67_108_864,
        limitNanoCpus: 500_000_000,
        forceUpdate: 0,
      },
      mode: { kind: "replicated", replicas: 3 },
      update: {
        parallelism: 2,
        delayMs: 1000,
        failureAction: "rollback",
        monitorMs: 3000,
        maxFailureRatioMilli: 200,
        order: "start-first",
      },
      endpointMode: "vip",
      ports: [{ protocol: "tcp", targetPort: 3000, publishedPort: 8080, mode: "ingress" }],
    });
    expect(JSON.parse(engine).TaskTemplate.ContainerSpec).to.include({
      Image: "host:latest",
      Dir: "/srv",
    });
  });

  it("replaces network names with ids, wherever the client put them", () => {
    const networks = [{ Target: "blue", Aliases: ["db"] }];
    for (const sent of [
      { ...WEB, Networks: networks },
      { ...WEB, TaskTemplate: { ...WEB.TaskTemplate, Networks: networks } },
    ]) {
      const read = readServiceSpec(sent, context);
      if (!read.ok) throw new Error(read.error.message);
      const { spec } = read.value;
      expect(spec.task.networks).to.deep.equal([{ networkId: "n1", aliases: ["db"] }]);
      const stored = JSON.parse(spec.engine);
      expect(stored.TaskTemplate.Networks).to.deep.equal([{ Target: "n1", Aliases: ["db"] }]);
      expect(stored).not.to.have.property("Networks");
      const again = readServiceSpec(stored, context);
      expect(again.ok && again.value.spec).to.deep.equal(spec);
    }
  });

  it("pins the version of a bundle, once, and gives its tasks no other directory", () => {
    const body = (container: object) => ({
      Name: "web",
      TaskTemplate: { ContainerSpec: container },
    });
    const here = { ...context, defaultDirectory: "/srv" };
    const read = readServiceSpec(body({ Image: "bundle:site", Args: ["node", "a.js"] }), here);
    if (!read.ok) throw new Error(read.error.message);
    const { process } = read.value.spec.task;
    expect(process)
      .to.include({ image: `bundle:site@${DIGEST}` })
      .and.not.property("directory");
    // Send the inspect output back after the name has moved to another version.
    const later = {
      ...here,
      bundle: ({ name = "", digest = "sha256:other" }) => ok({ name, digest }),
    };
    const again = readServiceSpec(JSON.parse(read.value.spec.engine), later);
    expect(again.ok && again.value.spec).to.deep.equal(read.value.spec);
    const elsewhere = body({ Image: "bundle:site", Args: ["a"], Dir: "/tmp" });
    const rejected = readServiceSpec(elsewhere, here);
    expect(rejected.ok ? "" : rejected.error.message).to.include("Remove --workdir");
    const moved = readServiceSpec(body({ Image: "bundle:site", Args: ["a"], Dir: "/srv" }), here);
    expect(moved.ok, "the directory that we filled in for host").to.equal(true);
  });

  it("passes the schema of the store (S1), and changes nothing when read back (S2)", () => {
    const first = readServiceSpec(WEB, { ...context, defaultDirectory: "/srv" });
    if (!first.ok) throw new Error(first.error.message);
    expect(decodeWith(serviceSpecSchema, first.value.spec).ok).to.equal(true);
    const again = readServiceSpec(JSON.parse(first.value.spec.engine), {
      ...context,
      defaultDirectory: "/other",
    });
    expect(again).to.deep.equal(first);
  });

  it("warns of unknown keys and ignores them", () => {
    const read = readServiceSpec({ ...WEB, Colour: "red" }, context);
    expect(read.ok && read.value.warnings).to.deep.equal(["unknown field Colour ignored"]);
  });

  it("leaves the restart policy unset when none is given", () => {
    const { RestartPolicy: _policy, ...task } = WEB.TaskTemplate;
    const read = readServiceSpec({ ...WEB, TaskTemplate: task }, context);
    expect(read.ok && read.value.spec.task.restart).to.equal(undefined);
  });
});

/** Update settings do not apply to jobs. */
const { UpdateConfig: _update, ...UNCONFIGURED } = WEB;
const JOB = { ...UNCONFIGURED, Mode: { GlobalJob: {} } };

describe("service-spec: errors", () => {
  const container = (fields: object) => ({
    ...WEB,
    TaskTemplate: { ContainerSpec: { Image: "host", Args: ["x"], ...fields } },
  });
  const task = (fields: object) => ({ ...WEB, TaskTemplate: { ...WEB.TaskTemplate, ...fields } });
  const rows = [
    {
      name: "no command",
      sent: container({ Args: [] }),
      status: 400,
      message:
        "Cannot create service web: no command to run\nAdd one after the image name, " +
        "as in skein service create --name web host node server.js",
    },
    {
      name: "secrets",
      sent: container({ Secrets: [{ SecretID: "x" }] }),
      status: 400,
      part: "malformed secret reference",
    },
    {
      name: "configs",
      sent: container({
        Configs: [{ ConfigID: "x", ConfigName: "x", File: { Name: "../x" } }],
      }),
      status: 400,
      part: "invalid target",
    },
    {
      name: "a health check without a command",
      sent: container({ Healthcheck: { Test: ["CMD"] } }),
      status: 400,
      part: "no command",
    },
    {
      name: "capabilities",
      sent: container({ CapabilityAdd: ["CAP_X"] }),
      status: 400,
      part: 'unknown capability: "CAP_X"',
    },
    {
      name: "networks nobody made",
      sent: task({ Networks: [{ Target: "red" }] }),
      status: 500,
      message: "network red not found",
    },
    {
      name: "a network specified twice",
      sent: task({ Networks: [{ Target: "blue" }, { Target: "blue" }] }),
      status: 400,
      part: "specified twice",
    },
    {
      name: "options of an attachment",
      sent: task({
        Networks: [{ Target: "blue", DriverOpts: { "com.docker.network.endpoint.ifname": "b" } }],
      }),
      status: 501,
      part: "driver-opt",
    },
    {
      name: "log drivers other than of files",
      sent: task({ LogDriver: { Name: "syslog" } }),
      status: 501,
      part: "--log-driver",
    },
    {
      name: "two modes",
      sent: { ...WEB, Mode: { Global: {}, GlobalJob: {} } },
      status: 400,
      message: "must specify only one service mode",
    },
    {
      name: "update settings of a job",
      sent: { ...WEB, Mode: { GlobalJob: {} }, UpdateConfig: { Order: "stop-first" } },
      status: 400,
      part: "do not apply to a job",
    },
    {
      name: "a schedule of what is no job",
      sent: { ...WEB, Labels: { "skein.schedule": "@daily" } },
      status: 400,
      part: "needs --mode replicated-job",
    },
    {
      name: "a schedule that is none",
      sent: { ...JOB, Labels: { "skein.schedule": "61 * * * *" } },
      status: 400,
      part: '"61" is not a valid minute',
    },
    {
      name: "sctp",
      sent: { ...WEB, EndpointSpec: { Ports: [{ Protocol: "sctp", TargetPort: 1 }] } },
      status: 501,
      part: "SCTP",
    },
    {
      name: "host mode ports",
      sent: { ...WEB, EndpointSpec: { Ports: [{ PublishMode: "host", TargetPort: 1 }] } },
      status: 501,
      part: "mode=host",
    },
    {
      name: "a stop signal that is none",
      sent: container({ StopSignal: "SIGFOO" }),
      status: 400,
      message:
        "Cannot create service web: invalid signal: SIGFOO\n" +
        "Give --stop-signal a name such as SIGTERM or SIGINT.",
    },
    { name: "a NUL", sent: container({ Args: ["a\0b"] }), status: 400, part: "NUL" },
    {
      name: "too many replicas",
      sent: { ...WEB, Mode: { Replicated: { Replicas: 1e6 } } },
      status: 400,
      part: "10000",
    },
  ];
  for (const row of rows) {
    it(`refuses ${row.name}`, () => {
      const read = readServiceSpec(row.sent, context);
      expect(read.ok).to.equal(false);
      if (read.ok) return;
      expect(read.error.status).to.equal(row.status);
      if ("message" in row) expect(read.error.message).to.equal(row.message);
      else expect(read.error.message).to.include(row.part);
    });
  }

  it("reads every mode, a job's schedule and a health check", () => {
    const readModeFrom = (sent: object) => {
      const read = readServiceSpec({ ...JOB, ...sent }, context);
      return read.ok ? read.value.spec.mode : read.error.message;
    };
    expect(readModeFrom({ Mode: { Global: {} } })).to.deep.equal({ kind: "global" });
    expect(readModeFrom({ Mode: { ReplicatedJob: { MaxConcurrent: 2 } } })).to.deep.equal({
      kind: "replicated-job",
      completions: 2,
      concurrent: 2,
    });
    const Labels = { "skein.schedule": "*/5 * * * *", "skein.schedule.missed": "skip" };
    expect(readModeFrom({ Mode: { GlobalJob: {} }, Labels })).to.deep.equal({
      kind: "global-job",
      schedule: { cron: "*/5 * * * *", missed: "skip", overlap: "skip" },
    });
    const Healthcheck = { Test: ["CMD-SHELL", "nc -z x 1"], Interval: 2e9, Retries: 5 };
    const read = readServiceSpec(container({ Healthcheck }), context);
    expect(read.ok && read.value.spec.task.process.health).to.deep.equal({
      test: ["/bin/sh", "-c", "nc -z x 1"],
      intervalMs: 2000,
      timeoutMs: 30_000,
      startPeriodMs: 0,
      retries: 5,
    });
  });

  it("accepts empty settings: no DNS, no health check, no mounts", () => {
    const sent = container({
      DNSConfig: {},
      Healthcheck: { Test: ["NONE"] },
      Mounts: [],
      Privileges: null,
    });
    expect(readServiceSpec(sent, context).ok).to.equal(true);
  });
});
