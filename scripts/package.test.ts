/** What `npm pack` puts into the package, and what the commands in it say to an old Node.js. */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { flattenCommands, getCommandPath } from "@skein/cli/commands/shared/command";
import { createProgram } from "@skein/cli/program";
import { expect } from "chai";
import { transformSync } from "esbuild";

const BIN = "packages/cli/bin";
const BUNDLE = "packages/cli/dist/skein.cjs";
const CACHES = "packages/cli/dist/code-cache";

describe("the npm package", () => {
  it("carries what runs, the page and the licenses, and no sources, types or links", () => {
    const root = mkdtempSync(join(tmpdir(), "skein-package-"));
    try {
      const put = (path: string): void => {
        mkdirSync(join(root, path, ".."), { recursive: true });
        writeFileSync(join(root, path), "");
      };
      const packed = ["skein.cjs", "skein.mjs", "LICENSES.txt", "page/index.html"].map(
        (name) => `packages/cli/dist/${name}`,
      );
      const left = [
        "dist/library.mjs.map",
        "dist/code-cache/help",
        "dist/types/main.d.ts",
        "src/main.ts",
      ].map((name) => `packages/cli/${name}`);
      for (const path of [...packed, ...left]) put(path);
      cpSync(BIN, join(root, BIN), { recursive: true });
      // npm 10 runs `prepare` even where it is told to ignore scripts.
      const { scripts: _, ...rest } = JSON.parse(readFileSync("package.json", "utf8"));
      writeFileSync(join(root, "package.json"), JSON.stringify(rest));
      writeFileSync(join(root, ".gitignore"), readFileSync(".gitignore"));
      const commands = readdirSync(BIN).map((name) => `${BIN}/${name}`);
      expect(listPackage(root)).to.have.members(["package.json", ...commands, ...packed]);
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  it("has a library for tools that know neither ES modules nor the exports field", () => {
    const { main, types, files } = JSON.parse(readFileSync("package.json", "utf8"));
    const script = `[require("skein"), require("${main}")].map(Object.keys).join(" ")`;
    const loaded = spawnSync(process.execPath, ["--no-experimental-require-module", "-p", script]);
    expect(String(loaded.stdout)).to.equal("connect,startCluster connect,startCluster\n");
    expect(readFileSync(types, "utf8")).to.include("function startCluster");
    expect(files).to.include(join(types));
  });

  it("has no dependencies and no install scripts", () => {
    const { dependencies, optionalDependencies, scripts } = JSON.parse(
      readFileSync("package.json", "utf8"),
    );
    expect([dependencies, optionalDependencies]).to.deep.equal([undefined, undefined]);
    expect(scripts).not.to.have.any.keys("preinstall", "install", "postinstall");
  });

  it("states its version once, in the root package.json, and the command prints it", () => {
    const read = (path: string) => JSON.parse(readFileSync(path, "utf8"));
    const { version, workspaces } = read("package.json");
    for (const workspace of workspaces) {
      expect(read(join(workspace, "package.json")), workspace).not.to.have.property("version");
    }
    expect(read("package-lock.json").version, "run npm install").to.equal(version);
    const printed = spawnSync(process.execPath, [join(BIN, "skein"), "--version"]);
    expect(String(printed.stdout)).to.equal(`${version}\n`);
  });

  it("loads no chunk late, since the next build removes it under running daemons", () => {
    const directory = "packages/worker/dist";
    const bundles = readdirSync(directory).filter((file) => /\.[cm]js$/.test(file));
    expect(bundles).to.include("dataplane-process.mjs");
    const late = bundles.flatMap(
      (file) => readFileSync(join(directory, file), "utf8").match(/import\("\.[^"]+/g) ?? [],
    );
    expect(late).to.deep.equal([]);
  });

  describe("the bundle of the list commands", () => {
    const { selectScript } = createRequire(import.meta.url)(`../${BIN}/command.cjs`);
    const isSelected = (...args: string[]) => selectScript(args).script === "skein-list.cjs";

    it("is selected after any global option, and for no other command", async () => {
      const globals = (await createProgram()).options.filter(({ long }) => long !== "--version");
      for (const { long = "", required } of globals) {
        expect(isSelected(long, ...(required ? ["x"] : []), "service", "ls"), long).to.equal(true);
      }
      for (const line of ["status", "ls -q", "ps web", "--cluster=two service ps web"]) {
        expect(isSelected(...line.split(" ")), line).to.equal(true);
      }
      for (const line of ["", "service", "service lsx", "node ls", "--help ls", "--host ls up"]) {
        expect(isSelected(...line.split(" ")), line).to.equal(false);
      }
      expect(isSelected("service", "ls x")).to.equal(false);
    });

    it("has the same help as the whole program", async () => {
      const all = flattenCommands(await createProgram());
      const lists = all.filter((command) =>
        isSelected(...getCommandPath(command).split(" ").slice(1)),
      );
      expect(lists).to.have.length(5);
      for (const command of lists) {
        const [, ...words] = getCommandPath(command).split(" ");
        const { stdout } = spawnSync(process.execPath, [join(BIN, "skein"), ...words, "--help"]);
        expect(String(stdout)).to.include(command.helpInformation());
      }
    });
  });

  describe("the code cache", () => {
    let root = "";
    const cache = (): string => join(root, CACHES, "help");
    const run = (...args: string[]): string =>
      String(spawnSync(process.execPath, [join(root, BIN, "skein"), ...args]).stdout);
    beforeEach(() => {
      root = mkdtempSync(join(tmpdir(), "skein-package-"));
      for (const path of ["package.json", BIN, BUNDLE])
        cpSync(path, join(root, path), { recursive: true });
    });
    afterEach(() => rmSync(root, { recursive: true }));

    it("is written by a command's first successful run, and accepted by the next", () => {
      run("nosuch");
      expect(run("help")).to.include("A cluster orchestrator");
      const { ino } = statSync(cache());
      expect(run("help")).to.include("A cluster orchestrator");
      expect(statSync(cache()).ino).to.equal(ino);
      expect(readdirSync(join(root, CACHES))).to.deep.equal(["help"]);
    });

    it("is replaced if it is truncated, or belongs to another bundle", () => {
      run("help");
      truncateSync(cache(), 1000);
      expect(run("help")).to.include("A cluster orchestrator");
      expect(statSync(cache()).size).to.be.above(1000);
      // The length stays the same, so V8 would accept the old cache.
      const other = readFileSync(BUNDLE, "utf8")
        .replace(/^\/\/ ./, "// x")
        .replaceAll("A cluster orchestrator", "A CLUSTER orchestrator");
      writeFileSync(join(root, BUNDLE), other);
      expect(run("help")).to.include("A CLUSTER orchestrator");
    });

    it("is not needed where it cannot be written", () => {
      writeFileSync(join(root, CACHES), "");
      const { status, stderr } = spawnSync(process.execPath, [join(root, BIN, "skein"), "help"]);
      expect([status, String(stderr)]).to.deep.equal([0, ""]);
    });
  });

  for (const command of ["skein", "skein-worker"]) {
    it(`${command} can be read by any Node.js until the version is checked`, () => {
      for (const file of [command, "node-version.cjs"]) {
        const source = readFileSync(join(BIN, file), "utf8").replace(/^#!.*/, "");
        // esbuild throws on syntax that it cannot convert to ES5.
        expect(() => transformSync(source, { target: "es5", logLevel: "silent" })).not.to.throw();
      }
    });
  }

  it("says that Node.js is too old, and where to get another", () => {
    const remedy = "Get a newer one from https://nodejs.org/en/download\n";
    expect(startOn("20.19.0")).to.deep.equal({ said: "", code: undefined });
    expect(startOn("26.0.0")).to.deep.equal({ said: "", code: undefined });
    for (const version of ["4.9.1", "18.20.5", "20.18.3"]) {
      const output = `Cannot run Skein: it needs Node.js 20.19 or newer, found v${version}\n`;
      expect(startOn(version)).to.deep.equal({ said: output + remedy, code: 1 });
    }
  });
});

function listPackage(directory: string): readonly string[] {
  const args = ["pack", "--dry-run", "--json", "--ignore-scripts"];
  const { stdout } = spawnSync("npm", args, { cwd: directory, encoding: "utf8" });
  const [{ files }] = JSON.parse(stdout);
  return files.map(({ path }: { path: string }) => path);
}

function startOn(version: string): { said: string; code: number | undefined } {
  const result: { said: string; code: number | undefined } = { said: "", code: undefined };
  const process = {
    version: `v${version}`,
    versions: { node: version },
    stderr: { write: (text: string) => (result.said += text) },
    exit: (code: number) => (result.code = code),
  };
  const require = (): unknown => JSON.parse(readFileSync("package.json", "utf8"));
  runInNewContext(readFileSync(join(BIN, "node-version.cjs"), "utf8"), { process, require });
  return result;
}
