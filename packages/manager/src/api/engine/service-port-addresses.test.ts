import { networkId } from "@skein/common/ids";
import type { Cluster } from "@skein/common/model/cluster";
import { FEATURES } from "@skein/common/model/features";
import { serviceRouteSchema } from "@skein/common/model/routes";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import { decodeAssignedPorts } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import * as v from "valibot";
import { listRoutes } from "../../leader/dispatcher/routes.ts";
import { createCluster, createService } from "../../store/testing.ts";
import { validatePortsStayPrivate } from "./service-port-addresses.ts";
import { readServiceSpec } from "./service-spec.ts";

const version = FEATURES.portAddress;
const IMAGE = `box@sha256:${"a".repeat(64)}`;
const DB = { PublishedPort: 5432, TargetPort: 5432 };
const WEB = { PublishedPort: 8080, TargetPort: 80 };
const PRIVATE = "127.0.0.1:5432:5432";

interface Options {
  readonly labels?: object;
  readonly network?: string;
}

function read(label: string, Ports: readonly object[], options: Options = {}) {
  const { labels, network } = options;
  const body = {
    Name: "db",
    Labels: { ...(label && { "skein.placement.ports": label }), ...labels },
    TaskTemplate: {
      ContainerSpec: { Image: network === undefined ? "host" : IMAGE, Args: ["true"] },
      Networks: network && [{ Target: network }],
    },
    EndpointSpec: { Ports },
  };
  return readServiceSpec(JSON.parse(JSON.stringify(body)), {
    verb: "create",
    defaultName: "db",
    defaultDirectory: undefined,
    cluster: { plane: "loopback", clusterVersion: version } as Cluster,
    network: (reference) => ok(networkId(reference)),
    bundle: ok,
    image: (image) => ok({ image, platforms: [] }),
  });
}

function spec(...given: Parameters<typeof read>): ServiceSpec {
  const result = read(...given);
  return result.ok ? result.value.spec : expect.fail(result.error.message);
}

function refusal(...given: Parameters<typeof read>): string {
  const result = read(...given);
  return result.ok ? "accepted" : result.error.message;
}

function startCluster() {
  const bench = createCluster();
  return bench;
}

describe("a port with a loopback address", () => {
  it("reaches nodes only in a list that earlier releases ignore", () => {
    const bench = startCluster();
    const ports = [DB, WEB, { TargetPort: 53, Protocol: "udp" }];
    const created = createService("db", spec(`${PRIVATE},[::1]::53/udp`, ports));
    expect(bench.say(created, { version })).to.equal("accepted");
    const [route] = listRoutes(bench.store.view);
    expect(route).to.not.have.property("udpPorts");
    expect(route).to.deep.include({
      ports: [{ publishedPort: 8080, targetPort: 80 }],
      loopbackPorts: [
        { protocol: "tcp", hostAddress: "127.0.0.1", publishedPort: 5432, targetPort: 5432 },
        { protocol: "udp", hostAddress: "::1", publishedPort: 30_000, targetPort: 53 },
      ],
    });
    // The leader signs the text, and a node checks it after decoding.
    expect(JSON.stringify(v.parse(serviceRouteSchema, route))).to.equal(JSON.stringify(route));
  });

  it("is a host-mode port also in the form that task databases hold", () => {
    const { ports } = spec(
      PRIVATE,
      [DB, WEB].map((port) => ({ ...port, PublishMode: "host" })),
    );
    const loopbackHostPorts = ports.slice(0, 1);
    const stored = ports.map((port, at) =>
      at === 0 ? { ...port, mode: "ingress" as const } : port,
    );
    expect(decodeAssignedPorts({ ports: stored, loopbackHostPorts })).to.deep.equal(ports);
    expect(decodeAssignedPorts({ ports })).to.deep.equal(ports);
  });

  it("is not shared with a service that has it on other addresses", () => {
    const bench = startCluster();
    const create = (name: string, label: string): string => {
      const labels = { "skein.http.host": `${name}.example` };
      return bench.say(createService(name, { ...spec(label, [DB], { labels }), name }), {
        version,
      });
    };
    expect([create("a", PRIVATE), create("b", PRIVATE)]).to.deep.equal(["accepted", "accepted"]);
    expect(create("c", "")).to.match(/^port-taken/);
  });

  it("is refused wherever it would not stay private", () => {
    expect(refusal(PRIVATE, [WEB])).to.include("which the service does not publish");
    expect(refusal("10.0.0.1:5432:5432", [DB])).to.include("must be a loopback address");
    expect(refusal(PRIVATE, [DB], { network: "host" })).to.include("its node's network");
    const labels = { "skein.domain": "shop.example" };
    const http = [{ PublishedPort: 80, TargetPort: 80 }];
    expect(refusal("127.0.0.1:80:80", http, { labels })).to.include("a domain makes ports 80");
    expect(refusal(PRIVATE, [DB], { labels })).to.equal("accepted");
  });

  it("becomes public only by an update that says so", () => {
    const before = spec(PRIVATE, [DB, WEB]);
    const update = (next: ServiceSpec, service: object = { spec: before }): string => {
      const checked = validatePortsStayPrivate(service as Service, next);
      return checked.ok ? "accepted" : checked.error.message;
    };
    for (const port of [DB, { ...DB, PublishedPort: 5433 }, { ...DB, TargetPort: 5433 }]) {
      expect(update(spec("", [port, WEB]))).to.include(`port ${PRIVATE} would become public`);
    }
    const held = { spec: spec("", [WEB]), held: { spec: before } };
    expect(update(spec("", [DB]), held)).to.include("would become public");
    for (const next of [before, spec("", [WEB]), spec("0.0.0.0:5432:5432", [DB, WEB])]) {
      expect(update(next)).to.equal("accepted");
    }
    expect(spec("0.0.0.0:5432:5432", [DB]).ports[0]).to.not.have.property("hostAddress");
  });
});
