import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { listBundleDirectory } from "@skein/common/system/bundle/list-directory";
import { packDirectory } from "@skein/common/system/bundle/pack";
import { skip } from "@skein/common/system/skip.testing";
import { readPathRecord } from "@skein/compose/path-record";
import { readComposeStack } from "@skein/compose/stack";
import { mapAt, type YamlMap } from "@skein/compose/tree";
import { expect } from "chai";
import fc from "fast-check";
import { withBuiltImages } from "../builds.ts";
import { loadStack } from "../load.ts";
import { listMissingFiles } from "../missing-files.ts";
import { listBundleFiles, toBundleEntries } from "./contents.ts";
import { derivePathName, type PathFacts } from "./decide.ts";
import { PATH_ENTRIES_MAX } from "./limits.ts";
import { adviseOnReadOnlyPaths, planProjectPaths, reportPaths } from "./plan.ts";
import { needsBundle, rewriteComposePaths } from "./rewrite.ts";
import { createPathScanner } from "./scan.ts";
import { listProjectPaths } from "./uses.ts";
import { packVolumePaths } from "./volume-archive.ts";

const PEM = `-----BEGIN PRIVATE KEY-----\n${"A".repeat(64)}\n`;
const IMAGE = `bundle:b@sha256:${"0".repeat(64)}`;
const volumeOf = (key: string): string => `app_${derivePathName("app", key)}`;

let root = "";
const scratch: string[] = [];

/** Starts another checkout. */
function checkOut(files: Readonly<Record<string, string>> = {}): void {
  root = fs.mkdtempSync(join(tmpdir(), "skein-paths-"));
  scratch.push(root);
  write(files);
}

function write(files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(root, name)), { recursive: true });
    fs.writeFileSync(join(root, name), text, { mode: 0o644 });
  }
}

function makeEnvironment(name: string): void {
  write({ [`${name}/pyvenv.cfg`]: "home = /usr/bin", [`${name}/bin/activate`]: "" });
  fs.symlinkSync("/usr/bin/python3", join(root, name, "bin/python"));
}

function git(directory: string, ...args: readonly string[]): void {
  const user = ["-c", "user.name=a", "-c", "user.email=a@example.com"];
  const env = { PATH: process.env["PATH"] };
  execFileSync("git", [...user, ...args], { cwd: join(root, directory), env, stdio: "pipe" });
}

function track(files: Readonly<Record<string, string>>): void {
  write(files);
  git(".", "init");
  git(".", "add", ".");
}

function node(Hostname: string, found: readonly string[] = [], error?: string) {
  const Found = found.map((path) => join(root, path));
  return { ID: Hostname, Hostname, Found, ...(error && { Error: error }) };
}

function labelled(volumes: readonly string[], kinds: string): YamlMap {
  return { volumes, deploy: { labels: { "skein.paths": kinds } } };
}

type Services = Readonly<Record<string, readonly string[] | YamlMap>>;

/** Throws the reasons of a refusal. `after` has the facts for the next deployment. */
async function deploy(given: Services, known: Partial<PathFacts> = {}, more: YamlMap = {}) {
  const services = Object.entries(given).map(([key, body]) => [
    key,
    { image: "box", ...(Array.isArray(body) ? { volumes: body } : body) },
  ]);
  write({ "compose.yml": JSON.stringify({ ...more, services: Object.fromEntries(services) }) });
  const files = [join(root, "compose.yml")];
  const loaded = loadStack({ files, envFiles: [], profiles: [], environment: new Map() });
  if (!loaded.ok) throw new Error(loaded.error.join("\n"));
  const found = listProjectPaths(loaded.value.tree, loaded.value.pathKeys);
  if (!found.ok) throw new Error(found.error.map(({ reason }) => reason).join("\n"));
  const facts: PathFacts = {
    ...{ stack: "app", stored: new Map(), binds: [], volumes: new Set(), isLocal: false },
    ...{ nodes: [node("n1"), node("n2")], hostname: "laptop", uid: process.getuid?.() },
    scan: createPathScanner(loaded.value.tree),
    ...known,
  };
  const planned = planProjectPaths(found.value, facts);
  if (!planned.ok) throw new Error(planned.error.map(({ reason }) => reason).join("\n"));
  const plan = planned.value;
  const bundles = new Map(plan.paths.filter(needsBundle).map(({ key }) => [key, { image: IMAGE }]));
  const tree = rewriteComposePaths(loaded.value.tree, { ...plan, bundles, facts });
  const images = new Map(Object.keys(given).map((key) => [key, "box"]));
  const hasBuild = Object.values(given).some((body) => "build" in body);
  const sent = hasBuild ? withBuiltImages({ tree, contents: [] }, images).tree : tree;
  expect(readComposeStack(sent)).not.to.have.property("error");
  const filled = new Map([...plan.fills.keys()].map((name) => [name, ["n1"]]));
  const volumes = new Set([...facts.volumes, ...Object.keys(mapAt(tree, "volumes"))]);
  return {
    plan,
    tree,
    service: (key: string) => mapAt(mapAt(tree, "services"), key),
    kinds: Object.fromEntries(plan.paths.map(({ key, place }) => [key, place.kind])),
    warnings: reportPaths(plan, facts, filled).flatMap(({ Warnings }) => Warnings),
    listMissing: () => listMissingFiles(loaded.value, { plan, facts }, true).join("\n"),
    after: { stored: new Map([...facts.stored, ...readPathRecord(tree)]), volumes },
  };
}

function refusal(attempt: Promise<unknown>): Promise<string> {
  return attempt.then(() => "accepted", String);
}

function inVolume(key: string, target: string, subpath?: string) {
  const volume = { nocopy: true, ...(subpath && { subpath }) };
  return { type: "volume", source: volumeOf(key), target, volume };
}

describe("paths beside a Compose file", () => {
  beforeEach(() => checkOut());
  afterEach(() => {
    for (const path of scratch.splice(0)) fs.rmSync(path, { recursive: true });
  });

  it("give the same tree in another checkout, also one without the data", async () => {
    const code = { "a.conf": "a", ".env": "A=1", "www/index.html": "hi" };
    const web = ["./a.conf:/a.conf", "./.env:/.env", "./www:/www:ro", "./data:/data", "/srv:/srv"];
    write({ ...code, "data/table": "1", "db.sqlite": "1" });
    const first = await deploy({ web, db: ["./db.sqlite:/db.sqlite"] });
    expect(Object.values(first.kinds).join()).to.equal("secret,config,volume,volume,bundle");
    expect(first.service("web")["volumes"]).to.include("/srv:/srv");
    checkOut(code);
    const second = await deploy({ web, db: ["./db.sqlite:/db.sqlite"] }, first.after);
    expect(JSON.stringify(second.tree)).to.equal(JSON.stringify(first.tree));
    expect([second.plan.fills.size, second.warnings]).to.deep.equal([0, []]);
    const { volumes } = first.after;
    const again = await deploy({ db: ["./db.sqlite:/db.sqlite"] }, { volumes });
    expect(again.service("db")).to.deep.equal(first.service("db"));
  });

  it("fill a volume once, and then warn of local changes", async () => {
    write({ "data/table": "1" });
    const first = await deploy({ db: ["./data:/data"] });
    expect([...first.plan.fills.keys()]).to.deep.equal([volumeOf("./data")]);
    expect((await deploy({ db: ["./data:/data"] }, first.after)).warnings).to.deep.equal([]);
    write({ "data/table": "2" });
    const second = await deploy({ db: ["./data:/data"] }, first.after);
    expect([second.plan.fills.size, second.tree]).to.deep.equal([0, first.tree]);
    expect(second.warnings.join()).to.include("./data has local changes that were not sent");
    expect(second.warnings.join()).not.to.include("skein.paths");
  });

  describe("in a repository", () => {
    before(function needGit() {
      if (spawnSync("git", ["--version"]).status !== 0) skip(this, "it needs git");
    });

    it("are code if git tracks their files, unless a mount, key or name decides", async () => {
      const code = { "html/a.png": "", "app/a.go": "", "app/lib/b.go": "", "index.htm": "hi" };
      const data = {
        "rw/a": "",
        "data/a": "",
        "keys/a.key": "k",
        "kept/.gitkeep": "",
        "mixed/a": "",
      };
      write({ ...code, ...data, "state.db": "1" });
      git("app/lib", "init");
      git("app/lib", "add", ".");
      git("app/lib", "commit", "-m", "first");
      git(".", "init");
      git(".", "submodule", "add", "./app/lib", "app/lib");
      git(".", "add", ".");
      write({ "mixed/b": "", "app/a.pyc": "", "app/.env": "A=1" });
      const names = "html app index.htm data keys kept mixed state.db".split(" ");
      const { kinds } = await deploy({
        web: [...names.map((at) => `./${at}:/${at}`), "./rw:/rw:rw"],
      });
      const sent = Object.entries(kinds).filter(([, kind]) => kind !== "volume");
      expect(sent.join(" ")).to.equal("./app,bundle ./html,bundle ./index.htm,config");
    });

    it("ask git in another user's checkout, and run no program of its config", async () => {
      track({ "html/a.png": "" });
      git(".", "config", "core.fsmonitor", `touch ${join(root, "ran")}`);
      if (process.getuid?.() === 0) execFileSync("chown", ["-R", "65534", root]);
      expect((await deploy({ web: ["./html:/html"] })).kinds["./html"]).to.equal("bundle");
      expect(fs.existsSync(join(root, "ran"))).to.equal(false);
    });

    it("stop an edit of tracked files in a volume, until a label decides", async () => {
      const files = { "site/a": "1", "site/.env": "A=1", "site/big": "x".repeat(5 * 2 ** 20) };
      const web = ["./site:/site:rw"];
      track(files);
      const { after, tree } = await deploy({ web });
      checkOut();
      track(files);
      write({ "site/untracked": "1" });
      expect((await deploy({ web }, after)).tree).to.deep.equal(tree);
      for (const edit of [{ "site/a": "2" }, { "site/big": "y".repeat(5 * 2 ** 20) }]) {
        write({ ...files, ...edit });
        expect(await refusal(deploy({ web }, after))).to.match(/site=bundle.*\n.*site=volume/);
      }
      const accepted = await deploy({ web: labelled(web, "./site=volume") }, after);
      expect(accepted.plan.fills.size).to.equal(0);
      expect(accepted.warnings.join()).to.include("local changes");
      expect(await refusal(deploy({ web }, { volumes: after.volumes }))).to.include("may differ");
      execFileSync("mkfifo", [join(root, "site/pipe")]);
      expect(await refusal(deploy({ web }, after))).to.include("has edits");
    });

    it("only warn of edits in a volume that an earlier release deployed", async () => {
      track({ "html/index.html": "hi" });
      const place = { kind: "volume", name: volumeOf("./html"), digest: "old" } as const;
      const known = { stored: new Map([["./html", place]]), volumes: new Set([place.name]) };
      const { plan, warnings } = await deploy({ web: ["./html:/html"] }, known);
      expect(plan.record).to.deep.equal(known.stored);
      expect(warnings.join()).to.include("skein.paths=./html=bundle");
    });

    it("stop an edit of a doubtful path where git cannot tell", async () => {
      track({ "html/index.html": "1" });
      const { PATH = "" } = process.env;
      process.env["PATH"] = root;
      const first = await deploy({ web: ["./html:/html"] }).finally(
        () => (process.env["PATH"] = PATH),
      );
      expect(first.kinds["./html"]).to.equal("volume");
      checkOut({ "html/index.html": "1" });
      expect((await deploy({ web: ["./html:/html"] }, first.after)).warnings).to.deep.equal([]);
      write({ "html/index.html": "2" });
      expect(await refusal(deploy({ web: ["./html:/html"] }, first.after))).to.include("has edits");
    });
  });

  it("give their label to a task that cannot write to them", async () => {
    write({ "s.conf": "a", "b.conf": "b" });
    const { paths } = (await deploy({ a: ["./s.conf:/s.conf", "./b.conf:/b.conf:ro"] })).plan;
    const output = ["Sentinel config file /s.conf is not writable: Read-only file system."];
    expect(adviseOnReadOnlyPaths(paths, "a", output)).to.match(/^\n.*s\.conf=volume.*$/);
    expect(adviseOnReadOnlyPaths(paths, "other", output)).to.equal("");
    expect(adviseOnReadOnlyPaths(paths, "a", ["syntax error"])).to.equal("");
  });

  it("keep their kinds until a label changes them", async () => {
    const first = await deploy({ web: ["./www:/www:ro"] });
    write({ "www/index.html": "hi" });
    const nodes = [node("n1", ["www"])];
    const known = { ...first.after, nodes };
    expect(await refusal(deploy({ web: ["./www:/www:ro"] }, known))).to.include("./www=bundle");
    const second = await deploy({ web: labelled(["./www:/www:ro"], "volume") }, known);
    expect(second.warnings.join()).to.include("skein.paths=./www=bundle");
    const third = await deploy({ web: labelled(["./www:/www:ro"], "./www=bundle") }, second.after);
    expect(third.warnings.join()).to.include(`no longer a volume ${volumeOf("./www")}`);
    expect((await deploy({ web: ["./www:/www"] }, third.after)).kinds["./www"]).to.equal("bundle");
    const back = await deploy({ web: labelled(["./www:/www"], "volume") }, third.after);
    expect(back.service("web")["volumes"]).to.deep.equal([inVolume("./www", "/www")]);
    expect(back.plan.fills.size).to.equal(0);
  });

  it("refuse labels that name no path or disagree", async () => {
    expect(await refusal(deploy({ a: labelled(["./a:/a"], "./b=bind") }))).to.include("mounts ./a");
    const both = { a: labelled(["./a:/a"], "bind"), b: labelled(["./a:/a"], "volume") };
    expect(await refusal(deploy(both))).to.include("bind in another service");
  });

  it("share one volume if they are nested, also after the outer one has left", async () => {
    write({ "data/app.conf": "a" });
    const b = ["./data/sub/:/sub", "./data/app.conf:/app.conf:ro"];
    const first = await deploy({ a: ["./data:/data"], b });
    const conf = { ...inVolume("./data", "/app.conf", "app.conf"), read_only: true };
    const mounts = [inVolume("./data", "/sub", "sub"), conf];
    expect(first.service("b")["volumes"]).to.deep.equal(mounts);
    const { volumes } = first.after;
    expect((await deploy({ b }, { volumes })).service("b")["volumes"]).to.deep.equal(mounts);
  });

  it("mount an earlier volume at its place in a directory around it", async () => {
    const first = await deploy({ db: ["./data/db:/db"] });
    const second = await deploy({ db: ["./data:/all"] }, first.after);
    const mounts = [inVolume("./data", "/all"), inVolume("./data/db", "/all/db")];
    expect(second.service("db")["volumes"]).to.deep.equal(mounts);
    expect((await deploy({ db: ["./data:/all"] }, second.after)).tree).to.deep.equal(second.tree);
  });

  it("keep keys and data out of a bundle, and mount them at their places", async () => {
    const keys = { "app/.env": "A=hidden", "app/tls/server": PEM, "app/pw": "hidden" };
    write({ ...keys, "app/run.sh": "echo", "app/files/photo": "hidden" });
    fs.chmodSync(join(root, "app/tls/server"), 0o600);
    const services = { web: ["./app:/app:ro"], db: ["./app/files:/files"] };
    const more = { secrets: { pw: { file: "./app/pw" } } };
    const { plan, tree, service } = await deploy(services, {}, more);
    const entries = toBundleEntries(plan.paths[0]?.entries ?? [], "");
    const archive = String(await buffer(packDirectory(join(root, "app"), entries)));
    expect(archive)
      .to.include("echo")
      .and.not.to.match(/hidden|PRIVATE/);
    const secrets = service("web")["secrets"] as readonly YamlMap[];
    expect(secrets.map(({ target, mode }) => `${target} ${mode}`)).to.deep.equal([
      ...["/app/.env 0444", "/app/pw 0444", "/app/tls/server 0400"],
    ]);
    const files = { ...inVolume("./app/files", "/app/files"), read_only: true };
    expect(service("web")["volumes"]).to.deep.include(files);
    write({ "app/.env": "A=another", "app/pw": "another" });
    expect((await deploy(services, {}, more)).tree).to.deep.equal(tree);
  });

  it("record nothing that depends on the contents of a key file in a volume", async () => {
    const record = async (text: string) => {
      write({ "data/.env": text });
      fs.utimesSync(join(root, "data/.env"), 1, 1);
      return (await deploy({ db: ["./data:/data"] })).plan.record;
    };
    expect(await record("A=1")).to.deep.equal(await record("A=2"));
  });

  it("refuse a config that has become a key, or is gone", async () => {
    write({ "a.conf": "a" });
    const services = { web: ["./a.conf:/a.conf"] };
    const { after } = await deploy(services);
    write({ "a.conf": PEM });
    expect(await refusal(deploy(services, after))).to.include("skein.paths=./a.conf=secret");
    checkOut();
    expect(await refusal(deploy(services, after))).to.include("does not exist");
  });

  it("keep a script executable, and send an empty file as a bundle", async () => {
    write({ "init.sh": "echo", "empty.conf": "" });
    fs.chmodSync(join(root, "init.sh"), 0o700);
    const web = (await deploy({ web: ["./init.sh:/i.sh", "./empty.conf:/e:ro"] })).service("web");
    expect(web).to.have.nested.property("configs[0].mode", "0555");
    expect(web["volumes"]).to.deep.equal([{ type: "image", source: IMAGE, target: "/e" }]);
  });

  it("leave a virtual environment out of a bundle, but not out of a volume", async () => {
    write({ "app/main.py": "", "data/a": "a" });
    for (const name of ["app/.venv", "data/.venv"]) makeEnvironment(name);
    const { plan, warnings } = await deploy({ web: ["./app:/app:ro", "./data:/data"] });
    const [app, data] = plan.paths.map(({ entries }) => entries.map(({ path }) => path));
    expect(app).to.deep.equal(["", "main.py"]);
    expect(data).to.include(".venv/bin/python");
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.match(/^Warning: \.\/app\/\.venv is left out.*\n.*pip install/);
  });

  it("name the key files that fill a volume", async () => {
    write({ "data/.env": "A=1" });
    const { warnings } = await deploy({ db: ["./data:/data"] });
    expect(warnings.join()).to.match(/\.\/data\/\.env may hold secrets.* unencrypted/);
  });

  it("refuse what cannot be sent, unless its volume exists", async () => {
    write({ "www/a": "a", "data/a": "a" });
    const { after } = await deploy({ db: ["./data:/data"] });
    fs.symlinkSync("../data", join(root, "www/out"));
    expect(await refusal(deploy({ web: ["./www:/www:ro"] }))).to.include("points outside");
    execFileSync("mkfifo", [join(root, "data/pipe")]);
    expect(await refusal(deploy({ db: ["./data:/data"] }))).to.include("./data/pipe is a socket");
    const { warnings } = await deploy({ db: ["./data:/data"] }, after);
    expect(warnings.join()).to.include("was not compared");
    checkOut({ "data/big": "" });
    fs.truncateSync(join(root, "data/big"), 3 * 2 ** 30);
    expect(await refusal(deploy({ db: ["./data:/data"] }))).to.include("Copy it to");
  });

  it("are refused for too many files before any is read", async () => {
    write({ "data/a": "" });
    const { readdirSync } = fs;
    const [entry] = readdirSync(join(root, "data"), { withFileTypes: true });
    const scan = createPathScanner({});
    Object.assign(fs, {
      readdirSync: () => Array.from({ length: PATH_ENTRIES_MAX + 1 }, () => entry),
    });
    try {
      const { entries, isTruncated } = scan(join(root, "data"), { emptied: [], isBundle: false });
      expect([entries.length, isTruncated]).to.deep.equal([1, true]);
      expect(() => listBundleFiles(join(root, "data"), expect.fail)).to.throw(
        "is too large for a bundle, which holds 100000 files, directories and links",
      );
    } finally {
      Object.assign(fs, { readdirSync });
    }
  });

  it("stay bind mounts on this machine, for host programs and in an existing stack", async () => {
    const volumes = ["./a,b:/a", "./c:/c:ro"];
    const binds = [
      { service: "db", source: join(root, "a,b"), target: "/elsewhere" },
      { service: "db", source: "/old/checkout/c", target: "/c" },
    ];
    const host = { image: "host", command: "true", volumes };
    const existing = await deploy({ db: volumes }, { binds });
    const others = [await deploy({ db: volumes }, { isLocal: true }), await deploy({ db: host })];
    for (const { kinds, service } of [existing, ...others]) {
      expect(Object.values(kinds)).to.deep.equal(["bind", "bind"]);
      const labels = { "skein.placement.binds": join(root, "a%2Cb") };
      expect(service("db")["deploy"]).to.deep.equal({ "x-generated": true, labels });
    }
    expect(existing.service("db")["volumes"]).to.include("/old/checkout/c:/c:ro");
    checkOut();
    expect((await deploy({ db: volumes }, existing.after)).tree).to.deep.equal(existing.tree);
  });

  it("tie the readers of a bind mount and the users of its parts to the same source", async () => {
    const services = { a: ["./data:/data:ro"], b: ["./data/b:/b"], c: ["./data/c:/c:ro"] };
    const { service } = await deploy(services, { isLocal: true });
    const labels = { "skein.placement.binds": join(root, "data") };
    for (const key of ["a", "b", "c"])
      expect(service(key)["deploy"]).to.deep.equal({ "x-generated": true, labels });
  });

  it("stay bind mounts on the nodes that have them", async () => {
    write({ "a.conf": "a" });
    const nodes = [node("n1", ["data", "a.conf"]), node("n2"), node("n3", [], "it is down")];
    const services = { db: ["./data:/data"], web: ["./a.conf:/a.conf:ro"] };
    const { kinds, service } = await deploy(services, { nodes });
    expect(Object.values(kinds)).to.deep.equal(["bind", "bind"]);
    const placement = { constraints: ["node.id not in (n2)"] };
    expect(service("web")["deploy"]).to.deep.equal({ "x-generated": true, placement });
    const forced = await deploy({ db: labelled(["./data:/data"], "volume") }, { nodes });
    expect(forced.warnings.join()).to.include("no longer a bind mount");
    const onNode = await deploy(services, { nodes, hostname: "n1" });
    expect(onNode.kinds).to.deep.equal({ "./a.conf": "config", "./data": "bind" });
  });

  it("get no new volume while a node cannot be asked", async () => {
    const nodes = [node("n1"), node("n2", [], "it is down")];
    expect(await refusal(deploy({ db: ["./data:/d"] }, { nodes }))).to.include("n2 may have data");
    const { after } = await deploy({ db: labelled(["./data:/d"], "./data=volume") }, { nodes });
    const later = await deploy({ db: ["./data:/d"] }, { ...after, nodes });
    expect(later.kinds).to.deep.equal({ "./data": "volume" });
  });

  it("are packed with their modes, links and missing directories", async () => {
    const long = "n".repeat(150);
    write({ [`data/${long}`]: "text", "data/empty": "" });
    fs.chmodSync(join(root, "data"), 0o700);
    // macOS refuses a name that is not UTF-8.
    const latin = process.platform === "linux" ? "caf\xe9" : "cafe";
    fs.writeFileSync(Buffer.from(join(root, "data", latin), "latin1"), "latin");
    fs.symlinkSync("/run/db.sock", join(root, "data/link"));
    const { plan } = await deploy({ a: ["./data:/data"], b: ["./data/new/sub:/sub"] });
    const volume = { createdAs: "data", labels: {} };
    const input = await buffer(packVolumePaths(plan.fills.get(volumeOf("./data")) ?? [], volume));
    execFileSync("tar", ["-C", root, "-xpf", "-"], { input });
    const at = (path: string): string => join(root, "_data", path);
    expect(fs.statSync(at("")).mode & 0o777).to.equal(0o700);
    const names = [long, latin, "empty", "link", "new"];
    expect(fs.readdirSync(at(""), "latin1")).to.have.members(names);
    expect(fs.readFileSync(at(long), "utf8")).to.equal("text");
    expect(fs.readlinkSync(at("link"))).to.equal("/run/db.sock");
    expect(fs.statSync(at("new/sub")).isDirectory()).to.equal(true);
    for (const text of ["longer text", "t"]) {
      write({ [`data/${long}`]: text });
      const packed = buffer(packVolumePaths(plan.fills.get(volumeOf("./data")) ?? [], volume));
      expect(await refusal(packed)).to.include("changed while it was read");
    }
  });
});

describe("the files of --bundle", () => {
  beforeEach(() => checkOut());
  afterEach(() => fs.rmSync(scratch.pop() ?? root, { recursive: true }));

  function list() {
    const warnings: string[] = [];
    const entries = listBundleFiles(root, (text) => warnings.push(text.replaceAll(root, ".")));
    return { entries, paths: entries.map(({ path }) => path), warnings };
  }

  it("are those that a node finds in the unpacked bundle, key files included", async () => {
    write({ ".env": "A=1", "a-b": "x", "a/b": "", "a.js": "", "Z/é": "" });
    fs.chmodSync(join(root, "a.js"), 0o700);
    fs.symlinkSync("a/b", join(root, "link"));
    execFileSync("mkfifo", [join(root, "pipe")]);
    const { entries, warnings } = list();
    const plain = entries.map(({ stamp: _stamp, ...entry }) => entry);
    expect(listBundleDirectory(root)).to.have.deep.nested.property("value.entries", plain);
    expect(warnings[0]).to.equal("Skipping pipe: not a file, directory or link");
  });

  it("leave out .git and the paths that .skeinignore lists", () => {
    write({ ".git/config": "", "a.log": "", "keep/b.log": "", "c.js": "", ".env": "A=1" });
    write({ ".skeinignore": "*.log\n!keep/*.log\n.env" });
    expect(list()).to.deep.include({ paths: ["c.js", "keep", "keep/b.log"], warnings: [] });
  });

  it("follow a .skeinignore that Windows PowerShell wrote, and refuse one in Latin-1", () => {
    write({ ".env": "", "a.js": "", "tmp/x": "" });
    const path = join(root, ".skeinignore");
    fs.writeFileSync(path, "\uFEFF.env\r\ntmp/\r\n", "utf16le");
    expect(list().paths).to.deep.equal(["a.js"]);
    fs.writeFileSync(path, "größe\n", "latin1");
    expect(list).to.throw(/\.skeinignore .*is not UTF-8/);
    fs.rmSync(path);
    fs.mkdirSync(path);
    expect(list).to.throw(/\.skeinignore cannot be read \(EISDIR\)/);
  });

  it("come with one warning for key files, which names those at the top first", () => {
    write({ ".env.example": "A=", "empty.key": "" });
    expect(list().warnings).to.deep.equal([]);
    write({ ".env": "A=1", server: PEM });
    for (const name of "abcde") write({ [`fixtures/${name}/test.key`]: "k" });
    const { warnings } = list();
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.match(/^Warning: \.\/\.env, \.\/server, .* and 2 more .* unencrypted\n/);
    expect(warnings[0]).to.match(/\.\/\.skeinignore.*--secret/);
  });

  it("leave out a virtual environment, unless it can be sent as it is", () => {
    makeEnvironment("env");
    expect(list().paths).to.deep.equal([]);
    expect(list().warnings.join()).to.include("./env is left out");
    write({ ".skeinignore": "env" });
    expect(list()).to.deep.include({ paths: [], warnings: [] });
    write({ ".skeinignore": "env/bin" });
    expect(list()).to.deep.include({ paths: ["env", "env/pyvenv.cfg"], warnings: [] });
    fs.rmSync(join(root, "env/bin/python"));
    write({ ".skeinignore": "", "env/bin/python": "a copy" });
    expect(list().paths).to.include("env/bin/python");
  });

  it("are refused with a remedy for another link that leads outside", () => {
    fs.symlinkSync("..", join(root, "up"));
    expect(list).to.throw(/up is a link that points outside the bundle\n.*\.skeinignore/);
  });
});

describe("files that a checkout lacks", () => {
  const POINTER = `version https://git-lfs.github.com/spec/v1\noid sha256:${"a".repeat(64)}\nsize 9\n`;
  const site = { web: ["./site:/site:ro"] };
  const built = { web: { build: { context: ".", dockerfile_inline: "FROM box" } } };
  const check = async (...args: Parameters<typeof deploy>) => (await deploy(...args)).listMissing();

  function addSubmodule(path: string): void {
    write({ ".gitmodules": `[submodule "a"]\r\n\tpath = ${path}\r\n\turl = ../a\r\n` });
    fs.mkdirSync(join(root, path.replaceAll('"', "")), { recursive: true });
  }

  beforeEach(() => checkOut());
  afterEach(() => {
    for (const path of scratch.splice(0)) fs.rmSync(path, { recursive: true });
  });

  it("include a submodule in, at or around a path, until it is checked out", async () => {
    addSubmodule("site/theme");
    const mounts = ["site", "site/theme", "site/theme/css"].map((at) => ({ web: [`./${at}:/a`] }));
    for (const services of [...mounts, built]) {
      for (const isLocal of [false, true]) {
        expect(await check(services, { isLocal })).to.include("site/theme is a submodule");
      }
    }
    write({ "site/theme/css/a.css": "a" });
    fs.mkdirSync(join(root, "site/empty"));
    for (const services of [...mounts, built]) expect(await check(services)).to.equal("");
  });

  it("include a submodule whose name git quotes", async () => {
    const property = fc.asyncProperty(fc.stringMatching(/^[a-z é#;=*]{1,8}$/), async (name) => {
      checkOut();
      addSubmodule(`"site/${name}"`);
      expect(await check(site)).to.include(`site/${name} is a submodule`);
    });
    await fc.assert(property, { numRuns: 15 });
  });

  it("include an LFS pointer in a directory, a file, a build or a config", async () => {
    write({ "site/a.png": POINTER });
    const configs = { logo: { file: "./site/a.png" } };
    const problems = [
      await check(site),
      await check({ web: ["./site/a.png:/a.png:ro"] }),
      await check(built),
      await check({ web: { configs: ["logo"] } }, {}, { configs }),
    ];
    for (const problem of problems) expect(problem).to.include("site/a.png is a Git LFS pointer");
  });

  it("exclude what is ignored, a package's, or not sent", async () => {
    addSubmodule("site/theme");
    write({
      "site/a.png": POINTER,
      "site/node_modules/a": POINTER,
      "site/a.md": `# A\n${POINTER}`,
    });
    expect(await check(site, { volumes: new Set([volumeOf("./site")]) })).to.equal("");
    write({ "site/.skeinignore": "theme\na.png", ".dockerignore": "site/theme\nsite/a.png" });
    expect([await check(site), await check(built)]).to.deep.equal(["", ""]);
  });

  it("include those of an emptied bundle, until that is deployed", async () => {
    write({ "site/index.html": "hi" });
    const { after } = await deploy(site);
    const stored = new Map([...after.stored].map(([key, { files: _files, ...old }]) => [key, old]));
    expect((await deploy(site, { stored })).plan.record).to.deep.equal(stored);
    checkOut({ "site/css/.gitkeep": "", "site/.skeinignore": "*.map" });
    for (const known of [after, { stored }]) {
      expect(await check(site, known)).to.include("./site is empty, but had files");
    }
    const accepted = await deploy(site, after);
    checkOut({ "site/.gitkeep": "" });
    expect(await check(site, accepted.after)).to.equal("");
  });
});
