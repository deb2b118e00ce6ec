import { readFileSync } from "node:fs";
import { expect } from "chai";
import type { EngineContainerSpec } from "./service-shape.ts";
import { findUnsupportedFeature, UNSUPPORTED_FEATURES } from "./service-unsupported.ts";

const ROWS: readonly (readonly [EngineContainerSpec, string])[] = [
  [{ Privileges: { CredentialSpec: { File: "x" } } }, "--credential-spec"],
  [{ Privileges: { Seccomp: { Mode: "custom" } } }, "seccomp"],
  [{ Privileges: { AppArmor: { Mode: "strict" } } }, "AppArmor"],
  [{ Privileges: { SELinuxContext: { Disable: true, Level: "s0" } } }, "SELinux"],
  [{ Isolation: "hyperv" }, "--isolation"],
];

describe("flags of docker service create", () => {
  it("that are rejected are listed in the documentation", () => {
    const page = readFileSync("docs/internals/api.md", "utf8");
    const listed = [...page.matchAll(/^- (.+) \(501\)$/gm)].map(([, feature]) => feature);
    expect(listed).to.deep.equal(UNSUPPORTED_FEATURES);
  });

  it("may turn the default profiles off", () => {
    const Privileges = {
      Seccomp: { Mode: "unconfined" },
      AppArmor: { Mode: "disabled" },
      SELinuxContext: { Disable: true, User: "" },
    };
    const TaskTemplate = { ContainerSpec: { Privileges } };
    expect(findUnsupportedFeature({ TaskTemplate })).to.equal(undefined);
  });

  it("refuses by name what cannot apply to a plain process", () => {
    for (const [ContainerSpec, flag] of ROWS) {
      expect(findUnsupportedFeature({ TaskTemplate: { ContainerSpec } }), flag).to.include(flag);
    }
    const logged = (Name: string) =>
      findUnsupportedFeature({ TaskTemplate: { LogDriver: { Name } } });
    expect(logged("journald")).to.match(/^log driver journald: not supported yet/);
    expect(logged("syslog")).to.match(/^log option syslog-address ""/);
    expect(findUnsupportedFeature({ TaskTemplate: {} })).to.equal(undefined);
  });
});
