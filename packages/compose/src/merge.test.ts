import { expect } from "chai";
import * as fc from "fast-check";
import { resolveExtends } from "./extends.ts";
import {
  finishComposeMerge,
  mergeComposeFiles,
  YAML_OVERRIDE_TAG,
  YAML_RESET_TAG,
} from "./merge.ts";
import { filterByProfiles } from "./profiles.ts";
import { COMPOSE_SERVICE_KEYS } from "./service-keys.ts";
import type { YamlTree } from "./tree.ts";

function merged(base: YamlTree, over: YamlTree): YamlTree {
  const whole = finishComposeMerge(
    mergeComposeFiles({ services: { web: base } }, { services: { web: over } }),
  );
  return JSON.parse(JSON.stringify(whole)).services.web;
}

describe("compose merge", () => {
  const table: readonly (readonly [string, YamlTree, YamlTree, YamlTree])[] = [
    ["scalars are replaced", { image: "a" }, { image: "b" }, { image: "b" }],
    [
      "maps merge",
      { deploy: { replicas: 1, mode: "x" } },
      { deploy: { replicas: 2 } },
      { deploy: { replicas: 2, mode: "x" } },
    ],
    ["commands are replaced", { command: ["a", "b"] }, { command: ["c"] }, { command: ["c"] }],
    [
      "health tests are replaced",
      { healthcheck: { test: ["CMD", "a"], retries: 1 } },
      { healthcheck: { test: "b" } },
      { healthcheck: { test: "b", retries: 1 } },
    ],
    [
      "environments merge whatever their form",
      { environment: ["A=1", "B=2"] },
      { environment: { B: 3 } },
      { environment: { A: "1", B: 3 } },
    ],
    ["labels too", { labels: { a: "1" } }, { labels: ["b=2"] }, { labels: { a: "1", b: "2" } }],
    [
      "ports append, each once",
      { ports: ["80:80", "81:81"] },
      { ports: ["81:81", "82:82"] },
      { ports: ["80:80", "81:81", "82:82"] },
    ],
    [
      "a mount replaces the one at its target",
      { volumes: ["/a:/x", "/b:/y"] },
      { volumes: [{ type: "bind", source: "/c", target: "/x" }] },
      { volumes: [{ type: "bind", source: "/c", target: "/x" }, "/b:/y"] },
    ],
    [
      "one text and a list are the same",
      { dns: "8.8.8.8", tmpfs: "/a", env_file: "a.env", dns_search: ["a", "b"] },
      { dns: "9.9.9.9", tmpfs: ["/b"], env_file: ["b.env"], dns_search: "a" },
      {
        dns: ["8.8.8.8", "9.9.9.9"],
        tmpfs: ["/a", "/b"],
        env_file: ["a.env", "b.env"],
        dns_search: ["a", "b"],
      },
    ],
    [
      "names get more addresses",
      { extra_hosts: ["db:10.0.0.1", "db=10.0.0.2"] },
      { extra_hosts: { db: ["10.0.0.2", "::1"] } },
      { extra_hosts: ["db:10.0.0.1", "db=10.0.0.2", "db=::1"] },
    ],
    [
      "options of logging merge for one driver only",
      { logging: { driver: "syslog", options: { a: "1" } } },
      { logging: { driver: "local", options: { b: "2" } } },
      { logging: { driver: "local", options: { b: "2" } } },
    ],
    [
      "a list of dependencies sets their usual condition",
      { depends_on: { db: { condition: "service_healthy" }, queue: null } },
      { depends_on: ["db"] },
      { depends_on: { db: { condition: "service_started", required: true }, queue: null } },
    ],
    [
      "nothing changes nothing, but of a variable it says: as yours",
      { ports: ["80:80"], environment: { A: "1" } },
      { ports: null, environment: ["A"] },
      { ports: ["80:80"], environment: { A: null } },
    ],
    [
      "secrets are told apart by their place",
      { secrets: ["a", { source: "b", target: "/run/secrets/c" }] },
      { secrets: [{ source: "a", mode: 256 }, "c"] },
      { secrets: [{ source: "a", mode: 256 }, "c"] },
    ],
    [
      "networks merge by name",
      { networks: ["front"] },
      { networks: { back: { aliases: ["b"] } } },
      { networks: { front: null, back: { aliases: ["b"] } } },
    ],
    [
      "reset drops a key",
      { ports: ["80:80"], image: "a" },
      { ports: { [YAML_RESET_TAG]: null } },
      { image: "a" },
    ],
    [
      "override takes the value as it is",
      { ports: ["80:80"] },
      { ports: { [YAML_OVERRIDE_TAG]: ["90:90"] } },
      { ports: ["90:90"] },
    ],
  ];
  for (const [name, base, over, expected] of table) {
    it(name, () => expect(merged(base, over)).to.deep.equal(expected));
  }

  it("(property) merges in any grouping", () => {
    const text = fc.constantFrom("A=1", "A", "B=2", "/a:/b", "/c:/b", "db:1");
    const value = fc.oneof(text, fc.constant(null), fc.array(text), fc.dictionary(text, text));
    const marked = fc.record({ [YAML_OVERRIDE_TAG]: value });
    const any = fc.oneof(
      { weight: 5, arbitrary: value },
      fc.constant({ [YAML_RESET_TAG]: null }),
      marked,
    );
    const keys = fc.constantFrom(...Object.keys(COMPOSE_SERVICE_KEYS));
    const file = fc.dictionary(keys, any).map((web) => ({ services: { web } }) as YamlTree);
    fc.assert(
      fc.property(file, file, file, (a, b, c) => {
        const left = finishComposeMerge(mergeComposeFiles(mergeComposeFiles(a, b), c));
        expect(left).to.deep.equal(
          finishComposeMerge(mergeComposeFiles(a, mergeComposeFiles(b, c))),
        );
      }),
    );
  });

  it("adds services, and keeps those of the first file", () => {
    const whole = mergeComposeFiles(
      { services: { a: { image: "a" } } },
      { services: { b: { image: "b" } } },
    );
    expect(whole).to.deep.equal({ services: { a: { image: "a" }, b: { image: "b" } } });
  });

  it("treats a service named like a list of pairs as a service", () => {
    const whole = mergeComposeFiles(
      { services: { labels: { image: "a" } }, networks: { a: {} } },
      { services: { labels: { command: "x" } }, networks: { b: {} } },
    );
    expect(whole).to.deep.equal({
      services: { labels: { image: "a", command: "x" } },
      networks: { a: {}, b: {} },
    });
  });
});

describe("compose extends", () => {
  const none = { tree: () => undefined, resolve: (path: string) => path };

  it("takes a service of the same file, with what it waits for", () => {
    const tree = {
      services: {
        base: { image: "host", environment: { A: "1" }, depends_on: ["db"] },
        web: { extends: "base", environment: ["B=2"] },
      },
    };
    const done = resolveExtends({ path: "f", tree }, none);
    expect(done.ok && (done.value as { services: unknown }).services).to.deep.include({
      web: { image: "host", environment: { A: "1", B: "2" }, depends_on: ["db"] },
    });
  });

  it("follows files, each from its own place", () => {
    const files = {
      tree: (path: string, from: string) =>
        from === "f" && path === "sub/g"
          ? { services: { mid: { extends: { service: "low", file: "h" }, user: "u" } } }
          : { services: { low: { image: from } } },
      resolve: (path: string, from: string) => `${from}/${path}`,
    };
    const tree = { services: { web: { extends: { service: "mid", file: "sub/g" } } } };
    const done = resolveExtends({ path: "f", tree }, files);
    expect(done).to.deep.equal({
      ok: true,
      value: { services: { web: { image: "f/sub/g", user: "u" } } },
    });
  });

  it("reports a cycle and a missing service", () => {
    const tree = { services: { a: { extends: "b" }, b: { extends: "a" }, c: { extends: "d" } } };
    const done = resolveExtends({ path: "f", tree }, none);
    expect(done.ok).to.equal(false);
    if (done.ok) return;
    expect(done.error.map(({ path, reason }) => `${path}: ${reason}`)).to.deep.equal([
      "services.a.extends: circular extends: a -> b -> a",
      "services.b.extends: circular extends: b -> a -> b",
      "services.c.extends: service d not found",
    ]);
  });
});

describe("compose profiles", () => {
  const tree = {
    services: { always: {}, debug: { profiles: ["debug"] }, both: { profiles: ["a", "debug"] } },
  };
  const there = (active: readonly string[]): readonly string[] =>
    Object.keys((filterByProfiles(tree, active) as { services: object }).services);

  it("omits what was not selected", () => {
    expect(there([])).to.deep.equal(["always"]);
    expect(there(["a"])).to.deep.equal(["always", "both"]);
    expect(there(["*"])).to.deep.equal(["always", "debug", "both"]);
  });
});
