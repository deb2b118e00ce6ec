import type { ApiService, ApiServiceSpec } from "@skein/common/api/objects";
import { expect } from "chai";
import { parsePublishFlag } from "../shared/flag-parsers.ts";
import { applyCreateFlags } from "./flags/spec-flags.ts";
import { keepObservedPort, planPort } from "./project-port.ts";
import { parseRunLine } from "./run-line.ts";
import { createServiceSpec, type SpecJson } from "./spec.ts";

describe("the first port of a project", () => {
  function plan(kind: string, port: string | undefined, flags = {}): string {
    const { options, tentative } = planPort(parseRunLine(["run"], [], false), flags, {
      port,
      kind,
      isLocal: true,
    });
    // The default depends on this machine's listeners.
    return `${options.join(" ").replace(/30\d\d/, "N")}${tentative ? "?" : ""}`;
  }

  it("is tentative, unless the user, EXPOSE or Skein's own server decides", () => {
    expect(plan("bundle", undefined)).to.equal("-p 127.0.0.1::N?");
    expect(plan("bundle", "80")).to.equal("-p 127.0.0.1::80?");
    expect(plan("dockerfile", undefined)).to.equal("-p 127.0.0.1::N?");
    for (const kind of ["dockerfile", "static", "vite"])
      expect(plan(kind, "80")).to.equal("-p 127.0.0.1::80");
    for (const flags of [{ publish: [] }, { domain: [] }])
      expect(plan("bundle", "80", flags)).to.equal("");
  });

  it("is only the guess if the command does not wait, or must not restart the program", () => {
    expect(plan("bundle", "80", { detach: true })).to.equal("-p 127.0.0.1::80?");
    expect(plan("bundle", undefined, { detach: true })).to.equal("-e PORT=N?");
    expect(plan("bundle", "80", { restartCondition: "none" })).to.equal("-p 127.0.0.1::80");
    expect(plan("bundle", undefined, { restartCondition: "none" })).to.equal("-e PORT=N");
  });
});

describe("the port of a project that runs again", () => {
  /** Takes a port as for -p, or a variable. */
  function build(...words: readonly string[]): SpecJson {
    const spec = createServiceSpec("host", ["app"], "app");
    const publish = words
      .filter((word) => !word.includes("="))
      .flatMap((word) => parsePublishFlag(word));
    applyCreateFlags(spec, { publish, env: words.filter((word) => word.includes("=")) });
    return spec;
  }

  function rerun(
    Spec: ApiServiceSpec,
    port: number,
    isGuessed: boolean,
    next = build(`127.0.0.1::${port}`),
  ): SpecJson {
    const Ports = Spec.EndpointSpec?.Ports?.map((each) => ({ PublishedPort: 30_007, ...each }));
    const current = { Spec, Endpoint: { Ports } } as unknown as ApiService;
    const opened = Ports?.[0]?.TargetPort;
    keepObservedPort(current, next, { port, isGuessed, maySetVariable: true }, opened);
    return next;
  }

  it("changes nothing in what an earlier run found, whatever the default is now", () => {
    for (const found of [
      ["127.0.0.1::3000"],
      ["127.0.0.1:30007:4000", "PORT=3000"],
      ["PORT=3000"],
    ]) {
      const spec = build(...found);
      expect(rerun(spec, 3000, true)).to.deep.equal(spec);
      expect(rerun(spec, 3001, false)).to.deep.equal(spec);
      expect(rerun(spec, 3000, false, build("PORT=3000"))).to.deep.equal(spec);
    }
  });

  it("follows a new guess at the same URL", () => {
    expect(rerun(build("127.0.0.1::3000"), 5000, true)).to.deep.equal(
      build("127.0.0.1:30007:5000"),
    );
  });

  it("takes a port that the app opened later", () => {
    const next = build("127.0.0.1::3000");
    const current = { Spec: build("PORT=3000"), Endpoint: {} } as unknown as ApiService;
    keepObservedPort(current, next, { port: 3000, isGuessed: false, maySetVariable: true }, 4000);
    expect(next).to.deep.equal(build("127.0.0.1::4000", "PORT=3000"));
  });

  it("does not keep a public port", () => {
    expect(rerun(build("8080:4000"), 3000, false)).to.deep.equal(build("127.0.0.1::3000"));
  });
});
