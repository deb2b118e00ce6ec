import { expect } from "chai";
import { serviceSpec } from "../../store/testing.ts";
import { restoreMountFields } from "./service-mounts.ts";

describe("the mounts of an update from an old client", () => {
  const volume = { Type: "volume", Source: "data", Target: "/a" };
  const bundle = { Type: "image", Source: "bundle:web", Target: "/b" };
  const tmpfs = { Type: "tmpfs", Target: "/c" };
  const stored = [
    { ...volume, VolumeOptions: { NoCopy: true, Subpath: "db" } },
    { ...bundle, ImageOptions: { Subpath: "conf" } },
    { ...tmpfs, TmpfsOptions: { Options: [["exec"]] } },
  ];
  const toSpec = (Mounts: unknown) => ({ TaskTemplate: { ContainerSpec: { Mounts } } });
  const current = { ...serviceSpec("web"), engine: JSON.stringify(toSpec(stored)) };
  const restored = (mounts: unknown, apiVersion: string): unknown => {
    const body = toSpec(structuredClone(mounts));
    restoreMountFields(body, current, apiVersion);
    return body.TaskTemplate.ContainerSpec.Mounts;
  };
  const sent = [{ ...volume, VolumeOptions: { NoCopy: true } }, bundle, tmpfs];

  it("keep the fields that its API version lacks, and only those", () => {
    expect(restored(sent, "1.41")).to.deep.equal(stored);
    expect(restored(sent, "1.45")).to.deep.equal([sent[0], stored[1], stored[2]]);
    expect(restored(sent, "1.50")).to.deep.equal(sent);
  });

  it("are left alone if they are new or invalid", () => {
    const others = [{ ...volume, Source: "other" }, null, 1];
    expect(restored(others, "1.41")).to.deep.equal(others);
  });
});
