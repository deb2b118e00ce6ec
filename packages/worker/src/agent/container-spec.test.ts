/** What a container gets from its assignment and its image together. */

import { recordBuildStep } from "@skein/common/dockerfile/stage-state";
import type { ProcessSpec } from "@skein/common/model/service";
import { decodeImageConfig } from "@skein/common/system/image/documents";
import { expect } from "chai";
import { getSecretFileOwner } from "../engine/mounts/secrets.ts";
import { buildContainerEnv } from "../images/container-env.ts";
import { buildRunSpec } from "./run-spec.ts";
import type { TaskDefaults } from "./task-defaults.ts";
import { assignment } from "./testing.ts";

const DEFAULTS: TaskDefaults = {
  env: { PATH: "/node/bin", USER: "agent" },
  bundles: "/bundles",
  preload: "/opt/listen.cjs",
  plane: "loopback",
  dns: "127.0.1.4:53",
  users: { first: 2_000_000_000, count: 1000 },
};
const IMAGE = `shop:v1@sha256:${"a".repeat(64)}`;
const SHOP = ["PORT=3000", "HOST=shop.example"];

function build(more: Partial<ProcessSpec>, isNew = true) {
  const process = { image: IMAGE, ...more };
  const task = assignment("t1", { address: "10.65.0.5", ports: [80], process });
  return buildRunSpec(isNew ? { ...task, dockerDefaults: true } : task, DEFAULTS);
}

function container(more: Partial<ProcessSpec>, isNew = true) {
  const built = build(more, isNew);
  if (!built.ok || built.value.image === undefined) throw new Error("not a container");
  return { ...built.value, image: built.value.image };
}

function env(imageEnv: readonly string[], more: Partial<ProcessSpec> = {}, isNew = true) {
  const config = imageConfig({ Env: imageEnv });
  return buildContainerEnv({ spec: container(more, isNew), config, hostname: "h", home: "/" });
}

function imageConfig(config: object, history: unknown = undefined) {
  return decodeImageConfig(
    Buffer.from(JSON.stringify({ config, history, rootfs: { diff_ids: [] } })),
  );
}

describe("HOST and PORT in a new service of a stack", () => {
  const EXPOSED = { ExposedPorts: { "80/tcp": {} } };
  const names = (more: Partial<ProcessSpec> = {}, config = imageConfig(EXPOSED), ports = [80]) => {
    const process = { image: IMAGE, ...more };
    const task = assignment("t1", { address: "10.65.0.5", ports, process });
    const built = buildRunSpec({ ...task, dockerDefaults: true, composeDefaults: true }, DEFAULTS);
    if (!built.ok || built.value.image === undefined) throw new Error("not a container");
    const spec = { ...built.value, image: built.value.image };
    const all = buildContainerEnv({ spec, config, hostname: "h", home: "/" });
    return ["HOST", "PORT"].filter((name) => name in all).join();
  };

  it("are left out if the image exposes the target port, or any port without a target", () => {
    expect(names()).to.equal("");
    expect(names({}, imageConfig(EXPOSED), [])).to.equal("");
    expect(names({}, imageConfig(EXPOSED), [8080])).to.equal("HOST,PORT");
    expect(names({}, imageConfig({}))).to.equal("HOST,PORT");
  });

  it("are set if the spec mentions one, or has the label", () => {
    const specs: Partial<ProcessSpec>[] = [
      { env: ["HOST=db"] },
      { args: ["httpd -p $PORT"] },
      { command: ["sh", "-c", `serve \${HOST}`] },
      { labels: { "skein.listen-env": "auto" } },
    ];
    for (const spec of specs) expect(names(spec), JSON.stringify(spec)).to.equal("HOST,PORT");
    expect(names({ env: ["DB_HOST=db"], args: [`\${PORT:-5432}`] })).to.equal("");
  });

  it("are set if Skein built the image, and not if another builder did", () => {
    const rootfs = { type: "layers", diff_ids: [] };
    const base = { architecture: "", os: "", config: {}, history: [], rootfs };
    const { image } = recordBuildStep(
      { image: base, args: new Map(), hasOwnCmd: false },
      "EXPOSE 80",
    );
    expect(names({}, imageConfig(EXPOSED, image.history))).to.equal("HOST,PORT");
    for (const last of [
      { created_by: 'CMD ["odoo"]', comment: "buildkit.dockerfile.v0" },
      { created_by: "RUN make", author: "kaniko" },
      { created_by: '/bin/sh -c #(nop)  CMD ["odoo"]' },
      null,
    ]) {
      expect(names({}, imageConfig(EXPOSED, [...image.history, last]))).to.equal("");
    }
  });
});

describe("a container's HOST and PORT", () => {
  const labelled = (value: string) => ({ labels: { "skein.listen-env": value } });

  it("come from the service, else from the image, else from Skein", () => {
    expect(env(SHOP, { env: ["PORT=1"] })).to.include({ PORT: "1", HOST: "shop.example" });
    expect(env(["PORT=3000"])).to.include({ PORT: "3000", HOST: "0.0.0.0" });
    expect(env([])).to.include({ PORT: "80" });
    expect(env([], { env: ["PORT"] })).not.to.have.property("PORT");
  });

  it("are Skein's in a service of an earlier release, until its label says auto", () => {
    expect(env(SHOP, {}, false)).to.include({ PORT: "80", HOST: "0.0.0.0" });
    expect(env(SHOP, labelled("auto"), false)).to.include({ PORT: "3000" });
  });

  it("follow the label", () => {
    expect(env([], labelled("never"))).not.to.have.any.keys("PORT", "HOST");
    expect(env(SHOP, labelled("never"))).to.include({ PORT: "3000" });
    expect(env(SHOP, labelled("always"))).to.include({ PORT: "80" });
    expect(build(labelled("no")))
      .to.have.property("error")
      .that.includes("auto, always or never");
  });
});

describe("a container", () => {
  it("gets no variable and no group that is meant for plain processes", () => {
    expect(env([])).not.to.have.any.keys("USER", "NODE_OPTIONS", "TERM");
    expect(env([])["PATH"]).not.to.include("/node");
    const { mounts, rights } = container({
      mounts: [{ kind: "volume", source: "v", target: "/v" }],
    });
    expect(mounts).to.deep.equal([{ kind: "volume", name: "v", target: "/v", labels: {} }]);
    expect(rights).to.equal(undefined);
  });

  it("keeps its image's NODE_OPTIONS beside the preload, in the node's network", () => {
    const merged = env(["NODE_OPTIONS=--no-warnings"], { labels: { "skein.network": "host" } });
    expect(merged["NODE_OPTIONS"]).to.equal('--no-warnings --require "/opt/listen.cjs"');
  });

  it("takes its hostname from --hostname, and not from the variable", () => {
    expect(container({ env: ["HOSTNAME=0.0.0.0"] }).image).not.to.have.property("hostname");
    expect(container({ hostname: "db-{{.Task.Slot}}" }).image).to.include({ hostname: "db-1" });
  });

  it("has the machine's hostname on the network host", () => {
    const { spec, ...task } = assignment("t1", { process: { image: IMAGE } });
    const onHost = { ...task, spec: { ...spec, hostNetwork: true } } as const;
    const built = buildRunSpec(onHost, { ...DEFAULTS, hostname: "machine" });
    expect(built).to.have.nested.property("value.image.hostname", "machine");
  });

  it("of an earlier release's service keeps secrets with id 0 for its own user", () => {
    const file = { kind: "secret", target: "key", uid: "0", gid: "7", mode: 0o400 } as const;
    const owners = [true, false].flatMap((isNew) => {
      const spec = container({ files: [{ ...file, id: "s1", name: "key" }] }, isNew);
      return spec.files?.map((each) => getSecretFileOwner(spec, each, { uid: 999, gid: 999 }));
    });
    expect(owners).to.deep.equal([
      { uid: 0, gid: 7 },
      { uid: 999, gid: 7 },
    ]);
  });
});
