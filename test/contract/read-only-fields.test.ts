/**
 * Every field that a client can set has a rule for read-only clients. The types check the typed
 * responses, and test/machines/confidential-values.test.ts checks those of a real cluster.
 */
import type { GoShape } from "@skein/common/api/go-decode";
import { filterJson } from "@skein/common/api/shown/json-filter";
import { SHOWN_CONTAINER } from "@skein/common/api/shown/node-objects";
import { SHOWN_CONFIG, SHOWN_NODE, SHOWN_SERVICE } from "@skein/common/api/shown/swarm-objects";
import {
  configSpecShape,
  nodeSpecShape,
  serviceSpecShape,
} from "@skein/manager/api/engine/service-shape";
import { containerCreateShape } from "@skein/worker/api/create/shapes";
import { expect } from "chai";
import { expectEveryFieldDecided } from "../support/shown-fields.ts";

/** A value with every field of the shape. */
function fill(shape: GoShape): unknown {
  if (shape.kind === "list") return [fill(shape.of)];
  if (shape.kind === "map") return { key: fill(shape.of) };
  if (shape.kind !== "struct") return { text: "a=b", flag: true, number: 1, raw: {} }[shape.kind];
  const fields = Object.entries(shape.fields).map(([name, [inner]]) => [name, fill(inner)]);
  return Object.fromEntries(fields);
}

describe("the fields that a read-only client gets", () => {
  const { HostConfig, NetworkingConfig, ...Config } = Object(fill(containerCreateShape));
  const NetworkSettings = { Networks: NetworkingConfig.EndpointsConfig };
  const service = { Spec: fill(serviceSpecShape) };

  for (const [name, value, rule] of [
    ["service", service, SHOWN_SERVICE],
    ["node", { Spec: fill(nodeSpecShape) }, SHOWN_NODE],
    ["config", { Spec: fill(configSpecShape) }, SHOWN_CONFIG],
    ["container", { Config, HostConfig, NetworkSettings }, SHOWN_CONTAINER],
  ] as const) {
    it(`are decided for every setting of a ${name}`, () => {
      expectEveryFieldDecided(name, JSON.stringify(value), rule);
    });
  }

  it("do not include a new one, which this check notices", () => {
    const json = JSON.stringify({ ...service, UpdateStatus: { State: "paused", Token: "pw" } });
    expect(JSON.parse(filterJson(json, SHOWN_SERVICE)).UpdateStatus).to.eql({ State: "paused" });
    expect(() => expectEveryFieldDecided("it", json, SHOWN_SERVICE)).to.throw("UpdateStatus.Token");
  });

  it("keep what Traefik and Prometheus read of a service's spec", () => {
    const pick = ({ Spec }: ReturnType<typeof JSON.parse>) => {
      const { Labels, Image } = Spec.TaskTemplate.ContainerSpec;
      return [Spec.Name, Spec.Labels, Spec.Mode, Spec.EndpointSpec, Labels, Image];
    };
    const shown = JSON.parse(filterJson(JSON.stringify(service), SHOWN_SERVICE));
    expect(pick(shown)).to.deep.equal(pick(service));
  });
});
