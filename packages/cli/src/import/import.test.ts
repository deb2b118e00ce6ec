import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { interpolateTree } from "@skein/compose/interpolate";
import { readComposeStack } from "@skein/compose/stack";
import { mapAt, type YamlTree } from "@skein/compose/tree";
import { expect } from "chai";
import * as fc from "fast-check";
import type { ImportResult } from "./imported.ts";
import { parseLooseJson } from "./loose-json.ts";
import { importPm2 } from "./pm2.ts";
import { importProcfile } from "./procfile.ts";
import { readPm2Ecosystem } from "./read-ecosystem.ts";

const OPTIONS = { env: undefined, cpus: 4 };

function service({ tree }: ImportResult, name: string): YamlTree {
  const filled = interpolateTree(tree, new Map());
  const stack = readComposeStack(filled.ok ? filled.value.value : null);
  expect(stack.ok, JSON.stringify(stack)).to.equal(true);
  return mapAt(mapAt(tree, "services"), name);
}

const reported = ({ report }: ImportResult): readonly string[] =>
  report.map(({ path, reason }) => `${path}: ${reason}`);

describe("a Procfile", () => {
  const imported = importProcfile(
    "# comment\nweb: node server.js -p $PORT\nrelease: ./migrate\nworker:  ruby w.rb\nwhat?\n",
  );

  it("becomes services that a shell runs, with their variables left alone", () => {
    expect(service(imported, "worker")).to.deep.include({
      command: ["/bin/sh", "-c", "ruby w.rb"],
    });
    expect(service(imported, "web")).to.deep.include({
      command: ["/bin/sh", "-c", "node server.js -p $$PORT"],
      ports: ["${PORT:-5000}:5000"],
      depends_on: { release: { condition: "service_completed_successfully" } },
    });
    expect(service(imported, "release")).to.have.nested.property("deploy.mode", "replicated-job");
  });

  it("reports invalid lines", () => {
    expect(reported(imported)).to.deep.equal([
      "line 5: expected `name: command`",
      "web: publishes port ${PORT:-5000}; the program must listen on $PORT, which is 5000",
    ]);
  });
});

describe("JSON with JavaScript syntax", () => {
  const table: readonly (readonly [string, YamlTree])[] = [
    [`{\n  // it's here\n  apps : [{name:"api",}], /* "x" */\n}`, { apps: [{ name: "api" }] }],
    [
      `{'a': 'it\\'s "x" \\d // no', "b": "http://x/*"}`,
      { a: `it's "x" d // no`, b: "http://x/*" },
    ],
    [
      `{\t"a":\t[1,-2.5,true,null,\t12345678901234567890]}`,
      { a: [1, -2.5, true, null, "12345678901234567890"] },
    ],
    [`["a\\\\q", "\\u00e9\\n"]`, ["a\\q", "é\n"]],
  ];
  for (const [text, tree] of table) {
    it(text, () => expect(parseLooseJson(text)).to.deep.equal({ ok: true, value: tree }));
  }

  it("refuses expressions", () => {
    for (const text of ["{a: process.env.A || 1}", "{a: 60 * 1000}", "[f(1)]", "{a: `x`}"]) {
      const read = parseLooseJson(text);
      expect(read.ok ? "" : read.error, text).to.match(/is not a JSON value\n.*\.config\.js/);
    }
  });

  it("(property) reads back everything that JSON.stringify writes", () => {
    fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 3 }), fc.boolean(), (value, isIndented) => {
        const text = JSON.stringify(value, null, isIndented ? "\t" : "");
        const read = parseLooseJson(text);
        expect(read.ok && asTexts(read.value)).to.deep.equal(asTexts(JSON.parse(text)));
      }),
    );
  });
});

/** Turns numbers into strings, since the reader keeps some numbers as they were written. */
function asTexts(tree: YamlTree): YamlTree {
  return JSON.parse(
    JSON.stringify(tree, (_, value) => (typeof value === "number" ? String(value) : value)),
  );
}

describe("PM2's ecosystem file", () => {
  const app = (more: YamlTree): ImportResult =>
    importPm2({ apps: [{ name: "api", script: "./api.js", ...Object(more) }] }, OPTIONS);

  const table: readonly (readonly [string, YamlTree, object])[] = [
    ["the script", {}, { command: ["node", "./api.js"] }],
    [
      "arguments and interpreter",
      { script: "w.py", args: "--fast -n 2", interpreter_args: ["-u"] },
      {
        command: ["python3", "-u", "w.py", "--fast", "-n", "2"],
        environment: { PYTHONUNBUFFERED: "1" },
      },
    ],
    ["a program", { script: "/bin/true", interpreter: "none" }, { command: ["/bin/true"] }],
    [
      "environment and port",
      { env: { PORT: 3000, PRICE: "$5" } },
      { environment: { PORT: "3000", PRICE: "$$5" }, ports: ["3000:3000"] },
    ],
    [
      "quoted arguments",
      { args: `--title "Big shop" --a="b c" 'd e' f\\ g` },
      { command: ["node", "./api.js", "--title", "Big shop", '--a="b c"', "d e", "f\\", "g"] },
    ],
    [
      "a list of arguments as it is",
      { args: ["--title", "Big shop", 5] },
      { command: ["node", "./api.js", "--title", "Big shop", "5"] },
    ],
    ["a line", { script: "npm run start" }, { command: ["bash", "-c", "npm run start"] }],
    [
      "keys in camel case and by their other names",
      { execInterpreter: "deno", interpreterArgs: "run", killTimeout: 5, user: "www" },
      { command: ["deno", "run", "./api.js"], stop_grace_period: "5ms", user: "www" },
    ],
    ["a port alone", { port: 80 }, { environment: { PORT: "80" }, ports: ["80:80"] }],
    ["what is not started", { autostart: false }, { deploy: { replicas: 0 } }],
    ["times", { kill_timeout: 3000 }, { stop_grace_period: "3000ms" }],
    ["instances", { instances: 3 }, { deploy: { replicas: 3 } }],
    ["all processors but one", { instances: -1 }, { deploy: { replicas: 3 } }],
    [
      "restarts",
      { autorestart: false, max_memory_restart: "200M" },
      {
        deploy: {
          resources: { limits: { memory: "200M" } },
          restart_policy: { condition: "none" },
        },
      },
    ],
    [
      "a scheduled run",
      { autorestart: false, cron_restart: "0 3 * * *" },
      { deploy: { mode: "replicated-job", labels: { "skein.schedule": "0 3 * * *" } } },
    ],
  ];
  for (const [name, given, expected] of table) {
    it(name, () => expect(service(app(given), "api")).to.deep.include(expected));
  }

  it("imports the selected environment, and lists the others", () => {
    const apps = [{ script: "a.js", env: { A: 1 }, env_production: { A: 2 }, env_test: { A: 3 } }];
    const imported = importPm2({ apps }, { ...OPTIONS, env: "production" });
    expect(service(imported, "a")).to.deep.include({ environment: { A: "2" } });
    expect(reported(imported)).to.deep.equal([
      "apps.a.env_test: skipped; use skein import --env test to include it",
    ]);
  });

  const finding = { name: "api", script: "server.js" };
  const forms: readonly (readonly [string, YamlTree])[] = [
    ["a list in `apps`", { apps: [finding] }],
    ["one in `apps`", { apps: finding }],
    ["one in `pm2`, as in a package.json", { name: "shop", pm2: finding }],
    ["a list alone", [finding]],
    ["one application alone", { ...finding, deploy: {} }],
  ];
  for (const [name, tree] of forms) {
    it(`is read as ${name}`, () => {
      expect(service(importPm2(tree, OPTIONS), "api")).to.deep.include({
        command: ["node", "server.js"],
      });
    });
  }

  it("keeps each application, whatever script its name is in", () => {
    const names = ["магазин", "商店", "Käse", "api", "api"];
    const imported = importPm2({ apps: names.map((name) => ({ name, script: "a.js" })) }, OPTIONS);
    const services = mapAt(imported.tree, "services");
    expect(Object.keys(services)).to.deep.equal(["a", "a-2", "Kase", "api", "api-2"]);
    expect(reported(imported)).to.include("apps.商店: renamed to a-2");
    expect(service(imported, "Kase")).to.have.property("image", "host");
  });

  it("names applications without a script", () => {
    const imported = importPm2({ apps: [{ name: "a" }, null] }, OPTIONS);
    expect(reported(imported)).to.deep.equal([
      "apps.0: skipped because it has no script",
      "apps.1: skipped because it has no script",
    ]);
  });

  it("reports every key that it cannot convert", () => {
    const imported = app({ watch: true, instances: "max", cron_restart: "@daily", odd: 1 });
    expect(reported(imported).map((line) => line.split(": ")[0])).to.have.members([
      "apps.api.watch",
      "apps.api.instances",
      "apps.api.cron_restart",
      "apps.api.odd",
    ]);
    const top = importPm2({ apps: [], deploy: {} }, OPTIONS);
    expect(reported(top)[0]).to.match(/^deploy: .*SSH/);
  });

  it("runs in a separate process, so its output and errors do no harm", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-import-"));
    const read = (name: string, text: string) => {
      writeFileSync(join(directory, name), text);
      return readPm2Ecosystem(join(directory, name));
    };
    const [good, bad, json, loose] = await Promise.all([
      read("a.cjs", `console.log("hi"); module.exports = { apps: [{ script: "x" }] };`),
      read("b.mjs", "throw new TypeError('no such thing');"),
      read("c.json", `{ "apps": [] }`),
      read("d.JSON", "{ // here\n apps: [], }"),
    ]);
    rmSync(directory, { recursive: true });
    expect(good).to.deep.equal({ ok: true, value: { apps: [{ script: "x" }] } });
    expect(bad.ok ? "" : bad.error).to.match(/b\.mjs: TypeError: no such thing/);
    expect(loose).to.deep.equal(json);
    expect(json).to.deep.equal({ ok: true, value: { apps: [] } });
  });
});
