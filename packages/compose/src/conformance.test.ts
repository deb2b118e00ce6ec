/**
 * Tests every service key in the Compose specification's schema with a valid value. Each key must
 * change the service's spec, be reported or be refused. stack.test.ts covers the keys of `deploy`,
 * and merge.test.ts covers multiple files.
 */
import { expect } from "chai";
import { toServiceSpec } from "./engine-spec.ts";
import { COMPOSE_SERVICE_KEYS } from "./service-keys.ts";
import { readComposeStack } from "./stack.ts";
import type { YamlTree } from "./tree.ts";

const NAMES = {
  stack: "app",
  service: (key: string) => key,
  network: (key: string) => key,
  file: (_kind: string, key: string) => ({ id: key, name: key }),
};
const REST = {
  volumes: { v: {} },
  networks: { n: {} },
  configs: { c: { content: "x" } },
  secrets: { s: { content: "x" } },
};

/** Returns the spec as JSON, or "refused" or "reported" for the key at `path`. */
function outcome(service: YamlTree, path: string): string {
  const web = { image: "nginx", ...Object(service) };
  const stack = readComposeStack({ ...REST, services: { web, db: { image: "host" } } });
  const at = `services.web.${path}`;
  if (!stack.ok) {
    const found = stack.error.find((finding) => finding.path.startsWith(at));
    return found === undefined ? `refused elsewhere: ${JSON.stringify(stack.error)}` : "refused";
  }
  if (stack.value.ignored.some((finding) => finding.path === at)) return "reported";
  const found = stack.value.services.find(({ key }) => key === "web");
  return found === undefined ? "gone" : JSON.stringify(toServiceSpec(found, NAMES));
}

/** Values of the keys that are honoured. */
const SAMPLES: Readonly<Record<string, YamlTree>> = {
  cap_add: ["NET_RAW"],
  cap_drop: ["ALL"],
  group_add: ["audio"],
  user: "u",
  command: "a b",
  entrypoint: ["a"],
  working_dir: "/w",
  hostname: "h",
  image: "process",
  configs: ["c"],
  secrets: ["s"],
  environment: { A: 1 },
  labels: { a: "b" },
  cpus: "0.5",
  mem_limit: "50m",
  mem_reservation: "50m",
  pids_limit: 9,
  scale: 2,
  depends_on: ["db"],
  networks: ["n"],
  network_mode: "host",
  container_name: "site",
  links: ["web:site"],
  ports: ["80:80"],
  extra_hosts: ["a:10.0.0.1"],
  dns: "10.0.0.1",
  dns_opt: ["ndots:1"],
  dns_search: "a.b",
  logging: { driver: "none" },
  healthcheck: { test: "x" },
  restart: "always",
  stop_grace_period: "9s",
  stop_signal: "INT",
  oom_score_adj: 5,
  read_only: true,
  security_opt: ["no-new-privileges"],
  shm_size: "1m",
  stdin_open: true,
  tty: true,
  sysctls: { "kernel.sem": "1" },
  ulimits: { nofile: 5 },
  tmpfs: "/t",
  volumes: ["v:/v"],
  deploy: { replicas: 2 },
  init: true,
};
/** The command line handles these keys before a stack is read. See load.test.ts. */
const LOADED = new Set(["build", "env_file", "extends", "label_file", "profiles"]);

describe("the Compose specification", () => {
  const plain = outcome({}, "");
  for (const [key, { support }] of Object.entries(COMPOSE_SERVICE_KEYS)) {
    if (LOADED.has(key)) continue;
    it(`${key}: ${support}`, () => {
      const found = outcome({ [key]: SAMPLES[key] ?? { some: "thing" } }, key);
      if (support === "no") expect(found).to.equal("refused");
      else if (support === "ignored") expect(found).to.equal("reported");
      else expect(found).to.match(/^\{/).and.not.equal(plain);
    });
  }

  /** Each row has a path, a long form, a key, a value and the outcome ("spec" means honoured). */
  const mount = { type: "bind", source: "/a", target: "/b" };
  const volume = { type: "volume", source: "v", target: "/b" };
  const port = { target: 80, published: 80 };
  const nested: readonly (readonly [string, YamlTree, string, YamlTree, string])[] = [
    ["ports.0", port, "name", "web", "spec"],
    ["ports.0", port, "mode", "host", "spec"],
    ["ports.0", port, "protocol", "udp", "spec"],
    ["ports.0", port, "published", "81", "spec"],
    ["ports.0", port, "host_ip", "127.0.0.1", "spec"],
    ["ports.0", port, "host_ip", "192.0.2.1", "refused"],
    ["ports.0", port, "app_protocol", "http", "reported"],
    ["volumes.0", mount, "read_only", true, "spec"],
    ["volumes.0", mount, "bind", { propagation: "rprivate" }, "spec"],
    ["volumes.0", mount, "bind", { recursive: "disabled" }, "spec"],
    ["volumes.0", mount, "bind", { propagation: "shared" }, "refused"],
    ["volumes.0", volume, "volume", { labels: { a: "b" } }, "spec"],
    ["volumes.0", volume, "volume", { subpath: "../a" }, "refused"],
    [
      "volumes.0",
      { type: "image", source: "bundle:a", target: "/t" },
      "image",
      { subpath: "a" },
      "spec",
    ],
    ["volumes.0", { type: "tmpfs", target: "/t" }, "tmpfs", { size: "1m", mode: "0700" }, "spec"],
    ["volumes.0", { type: "image", target: "/t" }, "source", "a", "refused"],
    ["networks.n", {}, "aliases", ["a"], "spec"],
    ["networks.n", {}, "priority", 1, "reported"],
    ["networks.n", {}, "gw_priority", 1, "reported"],
    ["networks.n", {}, "ipv4_address", "10.0.0.9", "refused"],
    ["networks.n", {}, "ipv6_address", "::9", "refused"],
    ["networks.n", {}, "link_local_ips", ["10.0.0.9"], "refused"],
    ["networks.n", {}, "mac_address", "a", "refused"],
    ["networks.n", {}, "interface_name", "eth1", "refused"],
    ["networks.n", {}, "driver_opts", { a: "b" }, "refused"],
    ["configs.0", { source: "c" }, "target", "/x", "spec"],
    ["configs.0", { source: "c" }, "uid", "5", "spec"],
    ["secrets.0", { source: "s" }, "gid", 5, "spec"],
    ["secrets.0", { source: "s" }, "mode", "0400", "spec"],
    ["depends_on.db", {}, "condition", "service_healthy", "spec"],
    ["depends_on.db", {}, "restart", true, "reported"],
    ["healthcheck", { test: "x" }, "interval", "5s", "spec"],
    ["healthcheck", { test: "x" }, "timeout", "5s", "spec"],
    ["healthcheck", { test: "x" }, "retries", 5, "spec"],
    ["healthcheck", { test: "x" }, "start_period", "5s", "spec"],
    ["healthcheck", { test: "x" }, "start_interval", "5s", "spec"],
    ["healthcheck", {}, "disable", true, "spec"],
    ["logging", { driver: "local" }, "options", { "max-size": "1m" }, "spec"],
    ["ulimits.nofile", {}, "hard", 5, "spec"],
  ];
  for (const [path, base, key, value, expected] of nested) {
    it(`${path}.${key} = ${JSON.stringify(value)}: ${expected}`, () => {
      const service = (item: YamlTree): YamlTree => {
        const [top = "", inner] = path.split(".");
        if (inner === undefined) return { [top]: item };
        return { [top]: inner === "0" ? [item] : { [inner]: item } };
      };
      const found = outcome(service({ ...Object(base), [key]: value }), `${path}.${key}`);
      const whole = outcome(service({ ...Object(base), [key]: value }), path);
      if (expected === "refused") expect([found, whole]).to.include("refused");
      else if (expected === "reported") expect(found).to.equal("reported");
      else
        expect(found)
          .to.match(/^\{/)
          .and.not.equal(outcome(service(base), path));
    });
  }
});
