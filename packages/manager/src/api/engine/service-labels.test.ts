import { badRequest } from "@skein/common/api/api-error";
import { networkId } from "@skein/common/ids";
import { ok } from "@skein/common/result";
import { expect } from "chai";
import { readServiceSpec } from "./service-spec.ts";

type Change = Readonly<Record<string, unknown>>;

function read(Labels: Readonly<Record<string, string>>, change: Change = {}) {
  const ContainerSpec = { Image: "host", Args: ["server"] };
  const body = { Name: "web", Labels, TaskTemplate: { ContainerSpec }, ...change };
  return readServiceSpec(body, {
    verb: "create",
    defaultName: "unnamed",
    defaultDirectory: undefined,
    network: (reference: string) => ok(networkId(reference)),
    bundle: ok,
    image: badRequest,
  });
}

function errorFor(labels: Readonly<Record<string, string>>, change: Change = {}): string {
  const result = read(labels, change);
  return result.ok ? "accepted" : result.error.message;
}

describe("labels for settings that Docker has no flag for", () => {
  it("make updates blue-green, with Swarm's defaults for the other settings", () => {
    const result = read({ "skein.update.order": "blue-green", "skein.update.standby": "2m" });
    const { update, standbyMs } = result.ok ? result.value.spec : {};
    expect(update).to.include({ order: "blue-green", parallelism: 1, monitorMs: 5000 });
    expect(standbyMs).to.equal(120_000);
  });

  it("take any duration, and store it in the form that older nodes read", () => {
    const sent = {
      "skein.update.standby": "1h30m",
      "skein.update.deadline": "1.5m",
      "skein.placement.wait": "2w",
      "skein.lb.slow-start": "1m30s",
      "skein.http.answer-within": "1h",
      "skein.half-close-timeout": "0",
      "skein.singleton": "true",
      "skein.singleton.lease": "1m30s",
      own: "1h30m",
    };
    const result = read(sent);
    if (!result.ok) throw new Error(result.error.message);
    const { spec } = result.value;
    expect(spec).to.include({ standbyMs: 5_400_000, updateDeadlineMs: 90_000 });
    expect(spec.labels).to.include({
      "skein.placement.wait": "1209600s",
      "skein.lb.slow-start": "90000ms",
      "skein.http.answer-within": "3600s",
      "skein.half-close-timeout": "0ms",
      own: "1h30m",
    });
    expect(spec.task.process.labels).to.deep.equal({ "skein.singleton.lease": "90000ms" });
    expect(JSON.parse(spec.engine).Labels).to.deep.equal(sent);
  });

  it("keep the update settings that are given explicitly", () => {
    const config = { Parallelism: 3, FailureAction: "rollback", Order: "stop-first" };
    const result = read({ "skein.update.order": "blue-green" }, { UpdateConfig: config });
    const { update } = result.ok ? result.value.spec : {};
    expect(update).to.include({ order: "blue-green", parallelism: 3, failureAction: "rollback" });
  });

  it("are rejected by name when their value is invalid", () => {
    expect(errorFor({ "skein.update.order": "green" })).to.equal(
      'Cannot create service web: invalid label skein.update.order="green": it must be ' +
        "stop-first, start-first or blue-green",
    );
    expect(errorFor({ "skein.update.standby": "soon" })).to.match(
      /standby="soon": it must be a duration/,
    );
    expect(errorFor({ "skein.update.standby": "25h" })).to.match(/from 0s to 24h/);
  });

  it("are rejected with host-mode ports, which two sets of tasks cannot share", () => {
    const port = { Protocol: "tcp", TargetPort: 80, PublishedPort: 80, PublishMode: "host" };
    const EndpointSpec = { Ports: [port] };
    expect(errorFor({ "skein.update.order": "blue-green" }, { EndpointSpec })).to.match(
      /cannot share a port.*\nPublish with mode=ingress/,
    );
    const UpdateConfig = { FailureAction: "pause", Order: "blue-green" };
    expect(errorFor({}, { EndpointSpec, UpdateConfig })).to.match(/cannot share a port/);
    expect(errorFor({}, { EndpointSpec })).to.equal("accepted");
  });

  it("offer no blue-green rollback order, since it follows from the update order", () => {
    const RollbackConfig = { FailureAction: "pause", Order: "blue-green" };
    expect(errorFor({}, { RollbackConfig })).to.equal("unrecognized rollback order blue-green");
  });

  it("reject TLS with ports in host mode, which would be served in clear", () => {
    const port = { Protocol: "tcp", TargetPort: 80, PublishedPort: 443 };
    const change = (PublishMode: string): Change => ({
      EndpointSpec: { Ports: [{ ...port, PublishMode }] },
    });
    expect(errorFor({ "skein.tls": "shop.pem" }, change("host"))).to.equal(
      "Cannot create service web: label skein.tls needs ports in ingress mode, not in host mode",
    );
    expect(errorFor({ "skein.tls": "shop.pem" }, change("ingress"))).to.equal("accepted");
  });
});
