/** Tests what the CLI sends to a builder for a Node.js app and for a Compose file. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect } from "chai";
import { groupEqualBuilds, readStackBuilds, withBuiltImages } from "../stack/builds.ts";
import { loadStack } from "../stack/load.ts";
import { readBuildContext } from "./context.ts";

describe("what is sent to a builder", () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-context-"));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  function write(files: Readonly<Record<string, string | object>>): string[] {
    return Object.entries(files).map(([name, content]) => {
      const path = join(directory, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
      return path;
    });
  }

  function load(files: Readonly<Record<string, string>>) {
    const environment = new Map([["TOKEN", "t"]]);
    const loaded = loadStack({ files: write(files), envFiles: [], profiles: [], environment });
    if (!loaded.ok) throw new Error(loaded.error.join());
    return loaded.value;
  }

  it("leaves out the modules and passwords of a Node.js app", async () => {
    write({ "server.js": "", ".env": "", ".npmrc": "", "node_modules/a/b": "" });
    const input = await buffer(readBuildContext({ directory }).archive());
    expect(execFileSync("tar", ["-tf", "-"], { input }).toString()).to.equal(
      ".skein-dockerfile\nserver.js\n",
    );
  });

  it("reads a Dockerfile and a .dockerignore that Windows saved as UTF-16", async () => {
    write({ "a.txt": "", "key.pem": "" });
    writeFileSync(join(directory, "Dockerfile"), "\ufeffFROM scratch\r\n", "utf16le");
    writeFileSync(join(directory, ".dockerignore"), "\ufeff*.pem\r\n", "utf16le");
    const context = readBuildContext({ directory });
    expect(context.dockerfile).to.match(/^FROM scratch\s+$/);
    const input = await buffer(context.archive());
    const names = execFileSync("tar", ["-tf", "-"], { input }).toString().split("\n");
    expect(names).to.include("a.txt").and.not.include("key.pem");
  });

  it("installs before it copies the sources, builds, and starts without npm", () => {
    const scripts = { build: "tsc", start: "node dist/a.js" };
    write({ "package.json": { scripts, engines: { node: "22.x" } }, "package-lock.json": {} });
    const order =
      /node:22-slim.*npm ci.*COPY \. \..*run build.*prune.*CMD \["node",.*"dist\/a.js"\]/s;
    expect(readBuildContext({ directory }).dockerfile).to.match(order);
  });

  it("keeps the development packages if the start may need one", () => {
    const generate = (scripts: object, files: Record<string, string> = {}): string => {
      write({ "package.json": { scripts, devDependencies: { tsx: "4" } }, ...files });
      return readBuildContext({ directory }).dockerfile;
    };
    const kept = /ARG DEV_PACKAGES=include\n.*npm (install|prune) --\$\{DEV_PACKAGES\}=dev/s;
    for (const start of ["tsx a.ts", "node --import tsx a.ts", "node a.js && b"]) {
      expect(generate({ start })).to.match(kept);
      expect(generate({ start, build: "b" }))
        .to.match(kept)
        .and.not.include("--omit");
    }
    expect(generate({ start: "A=1 node a.js", build: "b" })).to.include("prune --omit=dev");
    expect(generate({ start: "node a.js" }, { Procfile: "web: tsx a.ts" })).to.match(kept);
    expect(generate({ start: "node a.js >log" }, { "yarn.lock": "" })).not.to.include("install");
  });

  for (const [node, nvmrc, version] of [
    [undefined, "", 24],
    [">=18", "lts/*\n", 24],
    [undefined, "lts/iron\n", 20],
    [undefined, "lts/Jod", 22],
    [undefined, "lts/unknown", 24],
    ["latest", "", 24],
    [">=18", "\ufeff# as in CI\r\nv22.11.0\r\n", 22],
    ["^20.11.1", "22", 20],
    ["^18 || ^20", "", 20],
    [">=25", "", 26],
    ["v23.1.0", "", 23],
  ] as const) {
    it(`takes Node.js ${version} for engines ${node} and .nvmrc ${JSON.stringify(nvmrc)}`, () => {
      write({ "package.json": { engines: { node } }, ".nvmrc": nvmrc });
      expect(readBuildContext({ directory }).dockerfile).to.include(`node:${version}-slim`);
    });
  }

  it("ends an app at SIGTERM only if it has no handler of its own", () => {
    write({ "server.js": "" });
    const [, script] =
      /<<END .*?\n(.*)\nEND/s.exec(readBuildContext({ directory }).dockerfile) ?? [];
    const getCode = (app: string) =>
      spawnSync(process.execPath, ["-e", `${script}${app}; process.emit("SIGTERM")`]).status;
    expect(getCode("")).to.equal(143);
    expect(getCode('process.once("SIGTERM", () => process.exit(5))')).to.equal(5);
  });

  it("refuses to ignore another package manager's lock file", () => {
    write({ "package.json": { dependencies: { a: "1" } }, "yarn.lock": "" });
    expect(() => readBuildContext({ directory })).to.throw("yarn.lock is not supported");
  });

  it("merges the builds of two Compose files, and keeps their secrets out of the cluster", () => {
    const stack = load({
      "a.yml": "services: { Web: { build: ./web } }\nsecrets: { s: { environment: TOKEN } }",
      "b.yml": "services: { Web: { build: { args: [TOKEN, UNSET], secrets: [s] } } }",
    });
    expect(readStackBuilds(stack, "shop").builds.get("Web")).to.deep.include({
      directory: join(directory, "web"),
      tags: ["shop-web"],
      args: { TOKEN: "t" },
      secrets: new Map([["s", Buffer.from("t")]]),
    });
    expect(withBuiltImages(stack, new Map([["Web", "built"]]))).to.deep.equal({
      tree: { services: { Web: { image: "built" } }, secrets: {} },
      contents: [],
    });
  });

  it("names a built image by its tag alone for a service that keeps its image", () => {
    const deploy = { labels: { "skein.keep-image": "true" } };
    const tree = { services: { db: { build: ".", deploy }, web: { build: "." } } };
    const built = `app:latest@sha256:${"0".repeat(64)}`;
    const images = new Map(["db", "web"].map((service) => [service, built]));

    expect(withBuiltImages({ tree, contents: [] }, images).tree).to.deep.equal({
      services: { db: { image: "app:latest", deploy }, web: { image: built } },
    });
  });

  it("builds a service after those whose image it uses, else after its depends_on", () => {
    const services = {
      app: {
        build: { dockerfile_inline: "FROM --platform=linux shop-base AS a" },
        depends_on: ["db"],
      },
      base: { build: { dockerfile_inline: "FROM tools:1" }, depends_on: ["app"] },
      db: { build: { dockerfile_inline: "FROM scratch" } },
      tools: { build: { dockerfile_inline: "FROM scratch" }, image: "docker.io/library/tools:1" },
    };
    const { builds } = readStackBuilds(load({ "a.yml": JSON.stringify({ services }) }), "shop");
    expect([...builds.keys()]).to.deep.equal(["db", "tools", "base", "app"]);
  });

  it("builds an image once for the services that share it", () => {
    const app = { image: "app", build: { dockerfile_inline: "FROM scratch", args: { A: 1 } } };
    const other = { ...app, build: { ...app.build, args: { A: 2 } } };
    const services = { web: app, other, queue: app, unnamed: { build: app.build } };
    const { builds } = readStackBuilds(load({ "a.yml": JSON.stringify({ services }) }), "shop");
    const groups = groupEqualBuilds(builds).map((group) => group.services.join());
    expect(groups).to.deep.equal(["web,queue", "other", "unnamed"]);
  });

  it("names the profiles if every service has one", () => {
    const file = "services: { a: { build: ., profiles: [test, dev] } }";
    expect(() => load({ "a.yml": file })).to.throw("--profile: dev, test");
  });

  it("refuses a key of BuildKit with its line", () => {
    const file = "services:\n  web:\n    build:\n      ssh: [default]";
    expect(() => load({ "a.yml": file })).to.throw(/a.yml:4: .*requires BuildKit/);
  });
});
