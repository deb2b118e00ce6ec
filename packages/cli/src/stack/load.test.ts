import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mapAt, type YamlMap } from "@skein/compose/tree";
import { expect } from "chai";
import { COMPOSE_FILE_BYTES_MAX, CONFIG_BYTES_MAX } from "../limits.ts";
import { type LoadedStack, loadComposeTree, loadStack, type StackLoadOptions } from "./load.ts";

describe("compose files", () => {
  let root = "";
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-compose-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  function write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), text);
    }
  }
  function load(
    files: readonly string[],
    more: Partial<StackLoadOptions> = {},
    by: typeof loadStack = loadStack,
  ) {
    const paths = files.map((name) => join(root, name));
    const none = { envFiles: [], profiles: [], environment: new Map<string, string>() };
    return by({ ...none, ...more, files: paths });
  }
  function loaded(files: readonly string[], more: Partial<StackLoadOptions> = {}): LoadedStack {
    const done = load(files, more, loadComposeTree);
    if (!done.ok) throw new Error(done.error.join("\n"));
    return done.value;
  }
  function web(files: readonly string[], more: Partial<StackLoadOptions> = {}) {
    const { working_dir: directory, ...rest } = mapAt(
      mapAt(loaded(files, more).tree, "services"),
      "web",
    );
    expect(directory, "where the first file lies").to.equal(root);
    return rest as YamlMap;
  }
  function errors(files: readonly string[]): string {
    const done = load(files);
    return done.ok ? "" : done.error.join("\n").replaceAll(root, "");
  }

  it("takes the file's name, or its directory's", () => {
    write({ "shop/a.yml": "services: {web: {image: host}}", "shop/b.yml": "name: other" });
    expect(loaded(["shop/a.yml"]).name).to.equal("shop");
    expect(loaded(["shop/a.yml", "shop/b.yml"]).name).to.equal("other");
  });

  it("takes the argument, then COMPOSE_PROJECT_NAME, and defines that variable as the name", () => {
    const file = 'services: {web: {image: host, hostname: "${COMPOSE_PROJECT_NAME:?}"}}';
    write({ "shop/a.yml": file, "shop/b.yml": `name: own\n${file}` });
    const read = (files: readonly string[], more: Partial<StackLoadOptions> = {}) => {
      const { name, nameSource, tree } = loaded(files, more);
      return [nameSource, name, mapAt(mapAt(tree, "services"), "web")["hostname"]].join(" ");
    };
    const empty = { environment: new Map([["COMPOSE_PROJECT_NAME", ""]]) };
    expect(read(["shop/a.yml"], empty)).to.equal("directory shop shop");
    expect(read(["shop/b.yml"])).to.equal("file own own");
    write({ "shop/.env": "COMPOSE_PROJECT_NAME=live" });
    expect(read(["shop/b.yml"])).to.equal("variable live live");
    expect(read(["shop/b.yml"], { name: "given" })).to.equal("argument given given");
  });

  it("lets the file's name have a default for COMPOSE_PROJECT_NAME", () => {
    write({ "shop/a.yml": "name: ${COMPOSE_PROJECT_NAME:-app}\nservices: {web: {image: host}}" });
    expect(loaded(["shop/a.yml"]).name).to.equal("app");
  });

  it("lists the COMPOSE_ variables that nothing reads", () => {
    write({
      "a.yml": 'services: {web: {image: host, hostname: "${COMPOSE_OWN}"}}',
      ".env": "COMPOSE_OWN=a\nCOMPOSE_PROFILES=b\nCOMPOSE_REMOVE_ORPHANS=1",
    });
    expect(loaded(["a.yml"]).unusedVariables).to.deep.equal(["COMPOSE_REMOVE_ORPHANS"]);
  });

  it("resolves the device of a volume only if it is a directory", () => {
    const bind = "{driver_opts: {type: none, o: bind, device: ./data}}";
    const memory = "{driver_opts: {type: tmpfs, device: tmpfs}}";
    write({ "a.yml": `{services: {web: {image: host}}, volumes: {a: ${bind}, b: ${memory}}}` });
    const { tree } = loaded(["a.yml"]);
    expect(tree).to.have.nested.property("volumes.a.driver_opts.device", join(root, "data"));
    expect(tree).to.have.nested.property("volumes.b.driver_opts.device", "tmpfs");
  });

  it("reads anchors and merges, and keeps `no` and `22:22` as strings", () => {
    write({
      "a.yml": `
x-base: &base {image: host, environment: {A: no, B: 22:22}}
services:
  web:
    <<: *base
    command: ["x"]
`,
    });
    const expected = { image: "host", environment: { A: "no", B: "22:22" }, command: ["x"] };
    expect(web(["a.yml"])).to.deep.equal(expected);
  });

  it("fills variables: environment over .env, named files instead of .env", () => {
    write({
      "a.yml": "services: {web: {image: host, command: ['$A', '$B', '${C:-c}']}}",
      ".env": "A=1\nB=2",
      "other.env": "B=3",
    });
    expect(web(["a.yml"])["command"]).to.deep.equal(["1", "2", "c"]);
    const environment = new Map([["A", "9"]]);
    expect(web(["a.yml"], { environment })["command"]).to.deep.equal(["9", "2", "c"]);
    const other = loaded(["a.yml"], { envFiles: [join(root, "other.env")] });
    expect(other.unset).to.deep.equal(["A"]);
  });

  it("takes profiles and files from .env, unless the caller overrides them", () => {
    write({
      ".env": "COMPOSE_PROFILES=dev, test\nCOMPOSE_FILE=b.yml:a.yml",
      "a.yml": "services: {web: {image: host}}",
      "b.yml":
        "services: {debug: {image: host, profiles: [dev]}, cron: {image: host, profiles: [x]}}",
    });
    const names = (more: Partial<StackLoadOptions>) =>
      Object.keys(mapAt(loaded(["b.yml"], more).tree, "services"));
    expect(names({ profiles: undefined })).to.deep.equal(["debug"]);
    const environment = new Map([["COMPOSE_PROFILES", "x"]]);
    expect(names({ profiles: undefined, environment })).to.deep.equal(["cron"]);
    expect(names({ profiles: ["*"], environment })).to.deep.equal(["debug", "cron"]);
    const before = process.cwd();
    process.chdir(root);
    try {
      const services = mapAt(loaded([], { profiles: undefined }).tree, "services");
      expect(Object.keys(services)).to.deep.equal(["debug", "web"]);
    } finally {
      process.chdir(before);
    }
  });

  it("keeps values as they are written", () => {
    write({
      "a.yml": `
services:
  web:
    image: host
    environment: {ID: 123456789012345678, VERSION: 3.10, MASK: 022, BIG: 1e3}
    secrets: [{source: s, mode: 0400}]
    volumes: [{type: tmpfs, target: /t, tmpfs: {mode: 01777}}]
secrets: {s: {content: x}}
`,
    });
    const loaded = web(["a.yml"]);
    const environment = { ID: "123456789012345678", VERSION: "3.10", MASK: "022", BIG: "1e3" };
    expect(loaded).to.deep.include({ environment, secrets: [{ source: "s", mode: "0400" }] });
  });

  it("reads files of Windows, and merges the documents of one file", () => {
    write({ "b.yml": "services: {web: {hostname: a}}" });
    const text =
      "\uFEFFservices:\r\n  web: {image: host}\r\n---\r\nservices:\r\n  web: {user: u}\r\n";
    writeFileSync(join(root, "a.yml"), text, "utf16le");
    expect(web(["a.yml", "b.yml"])).to.deep.equal({ image: "host", user: "u", hostname: "a" });
  });

  it("reports every error with its file and line", () => {
    write({
      "a.yml":
        "services:\n  web:\n    image: host\n    uts: host\n    mem_limit: 5m\n    command: x",
      "b.yml": "services:\n  web:\n    mem_limit: much",
    });
    expect(errors(["a.yml", "b.yml"]).split("\n")).to.have.members([
      "/a.yml:4: services.web.uts: not supported: services have no such setting, as in Swarm",
      "/b.yml:3: services.web.mem_limit: must be a size such as 50M or 1g, not much",
    ]);
  });

  // /dev/zero reports no size and never ends, so only a limit on reading can refuse it.
  for (const [what, text, bytesMax] of [
    ["an included file", "include: [/dev/zero]", COMPOSE_FILE_BYTES_MAX],
    ["an env_file", "services: {web: {image: host, env_file: /dev/zero}}", COMPOSE_FILE_BYTES_MAX],
    ["a config's file", "services: {}\nconfigs: {big: {file: /dev/zero}}", CONFIG_BYTES_MAX],
    ["a secret's file", "services: {}\nsecrets: {big: {file: /dev/zero}}", CONFIG_BYTES_MAX],
  ] as const) {
    it(`stops reading ${what} at its limit`, () => {
      write({ "a.yml": text });
      expect(errors(["a.yml"])).to.include(`/dev/zero is larger than ${bytesMax} bytes`);
    });
  }

  it("reads a file of exactly the limit, and refuses one byte more", () => {
    const text = "services: {web: {image: host}}\n#".padEnd(COMPOSE_FILE_BYTES_MAX, "x");
    write({ "a.yml": text, "b.yml": `${text}x` });
    expect(web(["a.yml"])).to.include({ image: "host" });
    expect(errors(["b.yml"])).to.equal(`/b.yml is larger than ${COMPOSE_FILE_BYTES_MAX} bytes`);
  });

  it("keeps a directory that the file names", () => {
    write({ "a.yml": "services: {web: {image: host, working_dir: ./sub}}" });
    const services = mapAt(loaded(["a.yml"]).tree, "services");
    expect(mapAt(services, "web")["working_dir"]).to.equal(join(root, "sub"));
  });

  it("does not resolve an image's working_dir on this machine", () => {
    write({ "a.yml": "services: {web: {image: nginx, working_dir: ''}}" });
    expect(mapAt(mapAt(loaded(["a.yml"]).tree, "services"), "web")["working_dir"]).to.equal("");
    write({ "a.yml": "services: {web: {image: nginx, working_dir: app}}" });
    expect(errors(["a.yml"])).to.include("working_dir: must be an absolute path in the image");
  });

  it("leaves out an unset variable that is the only entry", () => {
    write({ "a.yml": "services: {web: {image: host, environment: [TOKEN]}}" });
    expect(web(["a.yml"])).to.not.have.property("environment");
  });

  it("completes environments from files and from the caller's", () => {
    write({
      "a.yml": `
services:
  web:
    image: host
    env_file: [one.env, {path: none.env, required: false}]
    environment: [B=own, HERE, MISSING]
`,
      "one.env": "A=1\nB=2",
    });
    const environment = new Map([["HERE", "yes"]]);
    const expected = { A: "1", B: "own", HERE: "yes" };
    expect(web(["a.yml"], { environment })["environment"]).to.deep.equal(expected);
  });

  it("follows includes and extends, each with paths of its own directory", () => {
    write({
      "a.yml": "include: [sub/b.yml]\nservices: {web: {extends: {file: sub/c.yml, service: base}}}",
      "sub/b.yml": "services: {db: {image: host, working_dir: ./data}}",
      "sub/c.yml": "services: {base: {image: host, working_dir: ./base}}",
    });
    const { tree } = loaded(["a.yml"]);
    const services = mapAt(tree, "services");
    expect(mapAt(services, "db")["working_dir"]).to.equal(join(root, "sub/data"));
    expect(mapAt(services, "web")["working_dir"]).to.equal(join(root, "sub/base"));
  });

  it("honours !reset and !override in later files", () => {
    write({
      "a.yml": "services: {web: {image: host, ports: ['80:80'], environment: {A: '1'}}}",
      "b.yml": "services: {web: {ports: !override ['90:90'], environment: !reset null}}",
    });
    expect(web(["a.yml", "b.yml"])).to.deep.equal({ image: "host", ports: ["90:90"] });
  });

  it("hands over the contents of configs and secrets", () => {
    write({
      "a.yml": `
services: {web: {image: host}}
configs: {c: {content: "for $WHOM"}, e: {external: true}}
secrets: {s: {file: ./s.txt}, v: {environment: TOKEN}}
`,
      "s.txt": "hidden",
    });
    const environment = new Map([
      ["WHOM", "you"],
      ["TOKEN", "t"],
    ]);
    const { contents } = loaded(["a.yml"], { environment });
    expect(
      contents.map(({ kind, key, data }) => [kind, key, Buffer.from(data).toString()]),
    ).to.deep.equal([
      ["configs", "c", "for you"],
      ["secrets", "s", "hidden"],
      ["secrets", "v", "t"],
    ]);
  });

  it("leaves the directory of a bundle's tasks to the bundle", () => {
    write({ "a.yml": "services: {web: {image: 'bundle:web'}}" });
    expect(mapAt(loaded(["a.yml"]).tree, "services")).to.deep.equal({
      web: { image: "bundle:web" },
    });
  });

  const wrong: readonly (readonly [string, Readonly<Record<string, string>>, RegExp])[] = [
    [
      "a service without a command",
      { "a.yml": "services:\n  web: {image: host}" },
      /^\/a\.yml:2: services\.web: needs a command/,
    ],
    ["a file that is not there", {}, /^\/a\.yml cannot be read \(ENOENT\)$/],
    ["no YAML", { "a.yml": "services: {\n  web: [" }, /^\/a\.yml:2: .*\]/],
    ["an unknown alias", { "a.yml": "name: a\nservices: *x" }, /^\/a\.yml:2: \*x has no &x/],
    [
      "a required variable",
      { "a.yml": "name: ${N:?say}" },
      /name: required variable N is not set: say/,
    ],
    [
      "a missing environment file",
      { "a.yml": "services: {web: {env_file: x}}" },
      /a\.yml:1: services\.web\.env_file\.0: .*ENOENT/,
    ],
    ["a missing secret", { "a.yml": "secrets: {s: {file: x}}" }, /secrets\.s: .*ENOENT/],
    ["files in a circle", { "a.yml": "include: [a.yml]" }, /includes are nested deeper than 16/],
    [
      "a bomb of aliases",
      {
        "a.yml": `a: &a [x,x,x,x,x,x,x,x,x,x]
b: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]
c: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]
d: &d [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]
e: &e [*d,*d,*d,*d,*d,*d,*d,*d,*d,*d]
f: &f [*e,*e,*e,*e,*e,*e,*e,*e,*e,*e]
g: &g [*f,*f,*f,*f,*f,*f,*f,*f,*f,*f]`,
      },
      /a\.yml:7: the file has .* aliases expanded; use fewer aliases/,
    ],
  ];
  for (const [name, files, reason] of wrong) {
    it(`refuses ${name}`, () => {
      write(files);
      expect(errors(["a.yml"])).to.match(reason);
    });
  }
});
