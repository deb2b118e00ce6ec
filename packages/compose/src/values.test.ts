/** Forms of values that are easy to misread: what each means, or why it is refused. */
import { expect } from "chai";
import type { StackService } from "./service.ts";
import { readComposeStack } from "./stack.ts";
import type { ComposeDiagnostic, YamlMap } from "./tree.ts";

function read(service: YamlMap) {
  return readComposeStack({
    services: { web: { image: "nginx", ...service } },
    volumes: { v: {} },
  });
}

function parseService(service: YamlMap): StackService {
  const stack = read(service);
  const [web] = stack.ok ? stack.value.services : [];
  if (web === undefined) throw new Error(JSON.stringify(stack));
  return web;
}

function lines(findings: readonly ComposeDiagnostic[]): readonly string[] {
  return findings.map(({ path, reason }) => `${path.replace("services.web.", "")}: ${reason}`);
}

function reported(service: YamlMap): readonly string[] {
  const stack = read(service);
  return stack.ok ? lines(stack.value.ignored) : ["refused"];
}

describe("a service with an image", () => {
  it("loses the image's entrypoint when its own is empty", () => {
    for (const entrypoint of ["", [], [""]]) {
      const { container } = parseService({ entrypoint, command: "sleep 9" });
      expect(container["Command"]).to.deep.equal(["sleep", "9"]);
      expect(container).not.to.have.property("Args");
    }
  });

  it("gets an init process, which a program of the node does not need", () => {
    expect(parseService({ init: true }).container).to.have.property("Init", true);
    expect(reported({ init: true })).to.deep.equal([]);
    expect(parseService({ image: "host", init: true }).container).not.to.have.property("Init");
    expect(reported({ image: "host", init: true })).to.have.length(1);
  });

  it("keeps the image's files out of a volume with nocopy", () => {
    const long = { type: "volume", source: "v", target: "/v", volume: { nocopy: true } };
    for (const mount of ["v:/v:nocopy", long]) {
      const path = "Mounts[0].VolumeOptions.NoCopy";
      expect(parseService({ volumes: [mount] }).container).to.have.nested.property(path, true);
      const { container } = parseService({ image: "host", volumes: [mount] });
      expect(container).not.to.have.nested.property(path);
    }
  });
});

describe("a value of a service", () => {
  it("is a tmpfs size with a fraction, and other options are reported", () => {
    const service = { tmpfs: "/t:size=1.5g,mode=755,ro,noexec,suid" };
    const TmpfsOptions = { SizeBytes: 1.5 * 1024 ** 3, Mode: 0o755 };
    expect(parseService(service).container["Mounts"]).to.deep.equal([
      { Type: "tmpfs", Target: "/t", ReadOnly: true, TmpfsOptions },
    ]);
    expect(reported(service)).to.deep.equal([
      "tmpfs: option suid: only size, mode, ro, exec, uid and gid can be set",
    ]);
  });

  it("is a tmpfs with exec and an owner", () => {
    const Options = [["exec"], ["uid", "7"], ["gid", "8"]];
    expect(parseService({ tmpfs: "/t:rw,exec,uid=7,gid=8" }).container["Mounts"]).to.deep.equal([
      { Type: "tmpfs", Target: "/t", TmpfsOptions: { Options } },
    ]);
  });

  it("is reported when it belongs to another type of mount", () => {
    const mount = { type: "volume", target: "/v", tmpfs: { size: "1m" } };
    expect(reported({ volumes: [mount] })).to.deep.equal([
      "volumes.0.tmpfs: the mount is of type volume",
    ]);
  });

  it("turns no-new-privileges on in every spelling of true", () => {
    for (const end of ["", ":true", "=True", ":1"]) {
      const { container } = parseService({ security_opt: [`no-new-privileges${end}`] });
      expect(container["Privileges"], end).to.deep.equal({ NoNewPrivileges: true });
    }
  });

  it("means the default when it is empty, off or unlimited", () => {
    const defaults: readonly YamlMap[] = [
      { networks: [] },
      { networks: {} },
      { restart: "" },
      { privileged: "false" },
      { pids_limit: -1 },
    ];
    const unlimited = { deploy: { resources: { limits: { pids: -1 } } } };
    expect(parseService(unlimited)).to.deep.equal(parseService({ deploy: {} }));
    for (const service of defaults) expect(parseService(service)).to.deep.equal(parseService({}));
    expect(parseService({ ports: ["0:80"] })).to.deep.equal(parseService({ ports: ["80"] }));
  });

  it("turns a health check off in both ways at once", () => {
    const { container } = parseService({ healthcheck: { test: ["NONE"], disable: true } });
    expect(container["Healthcheck"]).to.deep.equal({ Test: ["NONE"] });
  });

  it("turns seccomp off, and needs no warning for AppArmor and SELinux", () => {
    const service = {
      security_opt: ["seccomp:unconfined", "apparmor=unconfined", "label:disable"],
    };
    const { container } = parseService(service);
    expect(container["Privileges"]).to.deep.equal({ Seccomp: { Mode: "unconfined" } });
    expect(read(service)).to.have.deep.nested.property("value.ignored", []);
  });

  it("uses the node's network only if that opens no more than the file's ports", () => {
    expect(parseService({ network_mode: "host", ports: [] }).isOnHostNetwork).to.equal(true);
    expect(reported({ network_mode: "host" })).to.deep.equal([]);
    const published = { network_mode: "host", ports: ["80:80"] };
    expect(parseService(published).isOnHostNetwork).to.equal(false);
    expect(reported(published).join()).to.match(/^network_mode: .*remove ports$/);
  });

  const warnings: readonly (readonly [YamlMap, RegExp])[] = [
    [{ network_mode: "bridge" }, /^network_mode: .*the stack's networks$/],
    [{ network_mode: "host", networks: ["default"] }, /^network_mode: .*remove networks$/],
    [{ privileged: true }, /^privileged: .*no further capabilities/],
    [{ links: ["db:database"] }, /^links.0: db is not in the stack/],
    [{ devices: ["/dev/dri"] }, /^devices: .*bind mount/],
    [{ security_opt: ["systempaths:unconfined"] }, /^security_opt: .*stay masked/],
  ];
  for (const [service, warning] of warnings) {
    it(`gets a warning and changes nothing: ${JSON.stringify(service)}`, () => {
      const stack = read(service);
      expect(stack.ok && lines(stack.value.ignored).join("\n")).to.match(warning);
      expect(parseService(service)).to.deep.equal(parseService({}));
    });
  }

  const errors: readonly (readonly [YamlMap, string])[] = [
    [{ entrypoint: "" }, "entrypoint: is empty, so the service needs a command"],
    [{ command: ["ls", null] }, "command.1: is null in YAML"],
    [{ network_mode: "none" }, "network_mode: none is not supported"],
    [{ network_mode: "service:vpn" }, "network_mode: service:vpn is not supported"],
    [{ network_mode: "container:x" }, "network_mode: container:x is not supported"],
    [{ cpuset: "0" }, "cpuset: not supported"],
    [{ cpuset: 0 }, "cpuset: not supported"],
    [{ mem_swappiness: 0 }, "mem_swappiness: not supported"],
    [{ ipc: "none" }, "ipc: none is not supported"],
    [{ userns_mode: "auto" }, "userns_mode: auto is not supported"],
    [{ security_opt: ["apparmor=strict"] }, "security_opt: apparmor=strict is not supported"],
    [{ working_dir: "app" }, "working_dir: must be an absolute path"],
    [{ profiles: "dev" }, "profiles: must be a list"],
    [{ environment: ["=x"] }, "environment: has a value without a name"],
    [{ security_opt: ["no-new-privileges:ture"] }, "security_opt: no-new-privileges must be true"],
    [{ stop_signal: "NOPE" }, "stop_signal: must be a signal"],
    [{ oom_score_adj: 1001 }, "oom_score_adj: must be a number from -1000 to 1000"],
    [{ mem_limit: 512 }, "mem_limit: must be at least 4M"],
    [{ logging: { driver: "gelf" } }, "logging.driver: must be one of"],
    [{ logging: { options: { "max-size": "huge" } } }, "logging.options: not supported"],
    [{ tmpfs: "/t:size=10%" }, "tmpfs.size: must be a size"],
    [{ tmpfs: "/t:mode=abc" }, "tmpfs.mode: must be permissions"],
    [{ tmpfs: ["t"] }, "tmpfs.0: invalid mount config"],
    [{ tmpfs: "/t", volumes: ["v:/t/"] }, "tmpfs: /t is mounted twice"],
    [{ ports: [80], deploy: { endpoint_mode: "dnsrr" } }, "ports: endpoint_mode dnsrr allows only"],
  ];
  for (const [service, reason] of errors) {
    it(`is refused at its key: ${JSON.stringify(service)}`, () => {
      const stack = read(service);
      const found = stack.ok ? [] : lines(stack.error);
      expect(found.map((line) => line.slice(0, reason.length))).to.deep.equal([reason]);
    });
  }
});
