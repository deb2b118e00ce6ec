/** How Dockerfile instructions change an image's configuration. */
import { parseDockerfile } from "@skein/common/dockerfile/dockerfile";
import { applyConfigInstruction } from "@skein/common/dockerfile/settings";
import { beginBuildStage } from "@skein/common/dockerfile/stage-state";
import { expect } from "chai";
import { applyChmod } from "./copy-plan.ts";
import { listProxyEndpoints } from "./proxy-endpoints.ts";
import { resolveGlobalBuildArgs } from "./stage-order.ts";
import { chooseStepNetwork } from "./step-network.ts";

const BASE = {
  os: "linux",
  architecture: "amd64",
  config: { Env: ["PATH=/bin"], Cmd: ["base"], WorkingDir: "/srv" },
  history: [],
  rootfs: { type: "layers", diff_ids: [] },
};

function configAfter(steps: string) {
  const file = parseDockerfile(`ARG GLOBAL=g\nFROM base\n${steps}`);
  if (!file.ok) throw new Error(file.error);
  const given = new Map([["GIVEN", "x"]]);
  const globals = resolveGlobalBuildArgs(file.value, given, {
    BUILD: "linux/amd64",
    TARGET: "linux/arm64",
  });
  let state = beginBuildStage(BASE, new Map());
  for (const step of file.value.stages[0]?.steps ?? [])
    state = applyConfigInstruction(state, step, { given, globals });
  return state.image.config;
}

describe("an image's configuration", () => {
  const results = {
    'ENV PATH=/a:$PATH OLD="$PATH b"': { Env: ["PATH=/a:/bin", "OLD=/bin b"] },
    "LABEL a b  c=d": { Labels: { a: "b  c=d" } },
    "USER u$GLOBAL$GIVEN": { User: "u" },
    "ARG GLOBAL GIVEN=no TARGETARCH\nUSER $GLOBAL$GIVEN$TARGETARCH": {
      User: "gxarm64",
      Env: ["PATH=/bin"],
    },
    "ARG GIVEN\nENV GIVEN=env\nUSER $GIVEN": { User: "env" },
    "ENV GIVEN=env B=env\nARG GIVEN B=arg\nUSER $GIVEN$B": {
      User: "xarg",
      Env: ["PATH=/bin", "GIVEN=env", "B=env"],
    },
    "ENV UNSET=env\nARG UNSET\nUSER $UNSET": { User: "env" },
    "FROM a AS b\nFROM a AS b": { Cmd: ["base"] },
    CMD: { Cmd: ["/bin/sh", "-c", ""] },
    'ENTRYPOINT ["a b"]': { Entrypoint: ["a b"], Cmd: undefined },
    'CMD ["own"]\nENTRYPOINT a $B': { Entrypoint: ["/bin/sh", "-c", "a $B"], Cmd: ["own"] },
    'SHELL ["bash", "-c"]\nCMD [ -f a ]': { Cmd: ["bash", "-c", "[ -f a ]"] },
    "WORKDIR a/../b/": { WorkingDir: "/srv/b" },
    "EXPOSE 80 53-54/UDP": { ExposedPorts: { "80/tcp": {}, "53/udp": {}, "54/udp": {} } },
    'VOLUME ["/a b"]\nVOLUME /c': { Volumes: { "/a b": {}, "/c": {} } },
    "HEALTHCHECK --interval=1m --retries=2 CMD a": {
      Healthcheck: { Test: ["CMD-SHELL", "a"], Interval: 60e9, Retries: 2 },
    },
  };
  for (const [steps, expected] of Object.entries(results)) {
    it(`follows ${JSON.stringify(steps)}`, () =>
      expect(configAfter(steps)).to.deep.include(expected));
  }
  for (const step of ["EXPOSE 70000", "STOPSIGNAL NONE", "HEALTHCHECK --timeout=3 CMD a"]) {
    it(`refuses ${step}`, () => expect(() => configAfter(step)).to.throw("is not a"));
  }
});

describe("COPY --chmod", () => {
  it("gives X to directories and programs only", () => {
    expect(applyChmod("go=rX", 0o620, false)).to.equal(0o644);
    expect(applyChmod("go=rX", 0o700, false)).to.equal(0o755);
    expect(applyChmod("a+X,u-w", 0o600, true)).to.equal(0o511);
  });
});

describe("the network of a build", () => {
  it("finds the host and port of each proxy argument", () => {
    const found = listProxyEndpoints({
      HTTP_PROXY: "http://ada:pw@LocalHost:3128/",
      http_proxy: "localhost:3128",
      https_proxy: "https://[::1]",
      ALL_PROXY: "socks5h://127.0.0.1",
      all_proxy: "http://[",
      HTTPS_PROXY: "",
      NO_PROXY: "localhost:1",
      MIRROR: "http://localhost:2",
    });
    const endpoints = found.map(({ host, port }) => `${host} ${port}`);
    expect(endpoints).to.deep.equal(["localhost 3128", "::1 443", "127.0.0.1 1080"]);
  });

  it("is the node's only if no container can have one, not if its setup failed", () => {
    const plan = { argv: [], env: {}, user: "", directory: "/", mounts: [], isOffline: false };
    const failed = { kind: "failed", reason: "timeout" } as const;
    expect(chooseStepNetwork(plan, { kind: "absent" })).to.equal("host");
    expect(() => chooseStepNetwork(plan, failed)).to.throw(/timeout\n.*--network host/);
  });

  it("is not the node's just because the Dockerfile asks for that", () => {
    const plan = { argv: [], env: {}, user: "", directory: "/", mounts: [], isOffline: false };
    const asking = { ...plan, usesHostNetwork: true } as const;
    expect(() => chooseStepNetwork(asking, { kind: "own" })).to.throw(
      /not allowed\n.*--network host/,
    );
    expect(chooseStepNetwork(asking, { kind: "absent" })).to.equal("host");
  });
});
