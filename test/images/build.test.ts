/** Builds on a real node, by `skein` and by the docker CLI, as root and as an ordinary user. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer, request as httpRequest } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { killProcess } from "@skein/common/system/process/kill";
import { skip, skipSuite } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { CLIS, DockerCli, readCliVersion } from "../support/docker-cli.ts";
import { findFreePort } from "../support/free-port.ts";
import { computeDigest } from "../support/image.ts";
import { until } from "../support/wait.ts";
import { BuildBench, checkBuildSupport } from "./support/build-bench.ts";
import { tinyLayer } from "./support/tiny-image.ts";

const IS_ROOT = process.getuid?.() === 0;
const NAME_SERVER = "127.0.53.53";
let bench: BuildBench;

function useBench(uid?: number, nameServer?: string): void {
  before(() => {
    bench = new BuildBench(uid, nameServer);
    return bench.up();
  });
  after(() => bench.down());
}

const from = (steps: string, files = {}) =>
  bench.context({ Dockerfile: `FROM base\n${steps}\n`, ...files });

const unsupported = checkBuildSupport();
describe("a build", function () {
  this.timeout(120_000);
  before(function () {
    if (unsupported !== undefined) skip(this, `it needs ${unsupported}`);
  });

  describe("as the user of the tests", () => {
    useBench();
    it("stores deletions, links and the work of another user", storesChanges);
    it("mounts secrets, caches and the context, and keeps none in the image", mounts);
    it("lists, exports and commits a container's files", commitsContainer);
    it("reaches the machine's loopback only in the host's network", isolatesSteps);
    it("reaches a proxy on loopback at its address and port only", reachesProxy);

    it("copies by Docker's rules, and follows links as the image sees them", async () => {
      const context = from(
        `RUN mkdir /real && ln -s /real /link
        WORKDIR /link
        COPY src dir
        COPY *.txt none* glob/
        COPY --chown=app --chmod=u+x,go= a.txt renamed
        COPY --parents --exclude=c src/./deep kept/
        ADD pack.tgz unpacked
        COPY pack.tgz .
        RUN find /real -type f | cut -c7- | sort | xargs; stat -c '%a %u:%g' renamed`,
        {
          "a.txt": "",
          "no.txt": "",
          ".dockerignore": "no.*",
          "src/deep/b": "",
          "src/deep/c": "",
        },
      );
      execFileSync("tar", ["-czf", "pack.tgz", "a.txt"], { cwd: context });
      const [files, owner] = (await bench.build(context)).printed;
      expect(files).to.equal(
        "dir/deep/b dir/deep/c glob/a.txt kept/deep/b pack.tgz renamed unpacked/a.txt",
      );
      expect(owner).to.match(IS_ROOT ? /^700 1000:1001$/ : /^700 /);
    });

    it("copies and unpacks as BuildKit does", copiesAsBuildKit);

    it("needs the directory before a wildcard", async () => {
      const context = from("COPY target/*.jar a.jar", {
        "target/a.jar": "",
        ".dockerignore": "target",
      });
      const { err } = await bench.cluster.attempt("build", context);
      expect(err).to.include("line 2: target is not in the build context");
    });

    it("builds a BuildKit request that carries its context, inside a session", async () => {
      const post = (path: string, headers = {}) =>
        httpRequest({
          socketPath: join(bench.cluster.stateDir, "skein.sock"),
          method: "POST",
          path,
          headers,
        });
      const opening = post("/session", { Connection: "Upgrade", Upgrade: "h2c" }).end();
      const [, session] = await once(opening, "upgrade");
      const context = await tinyLayer({ name: "Dockerfile", data: "FROM base\nEXPOSE 80" });
      const [response] = await once(post("/build?version=2").end(context), "response");
      expect(await text(response)).to.include('{"id":"moby.image.id","aux":{"ID":"sha256:');
      await once(session.resume().end(), "close");
    });

    it("does not follow a link of the context to the node's files", async () => {
      const context = from("COPY link/file /");
      fs.symlinkSync(bench.context({ file: "" }), join(context, "link"));
      const { err } = await bench.cluster.attempt("build", context);
      expect(err).to.include("line 2: link/file is not in the build context");
    });

    it("runs a step again exactly when something that it depends on changed", async () => {
      const context = from(
        `COPY a /
        RUN echo one; head -c 1 a >first
        FROM base AS unused
        RUN false
        FROM base
        COPY --from=0 first /
        RUN echo two
        ARG V
        RUN --mount=source=b,target=/b echo three`,
        { a: "x1", b: "1" },
      );
      const ran = async (files = {}, ...flags: string[]) =>
        (await bench.build(bench.context(files, context), ...flags)).printed.join();
      const { image } = await bench.build(context);
      bench.context({ a: "x1", other: "" }, context);
      expect(await bench.build(context, "--build-arg", "no_proxy=a")).to.deep.equal({
        image,
        printed: [],
      });
      expect(await ran({}, "--build-arg", "V=1")).to.equal("three");
      expect(await ran({ b: "2" })).to.equal("three");
      expect(await ran({ a: "y1" })).to.equal("one,two,three");
      fs.chmodSync(join(context, "a"), 0o755);
      expect(await ran()).to.equal("one");
      expect(await ran({}, "--no-cache")).to.equal("one,two,three");
    });

    it("downloads for ADD every time, and checks the checksum", async () => {
      let body = "first\n";
      const port = await findFreePort();
      const login = `Basic ${Buffer.from("ada:p@ss").toString("base64")}`;
      const server = createServer(({ headers }, response) =>
        response.end(headers.authorization === login ? body : ""),
      ).listen(port, "127.0.0.1");
      const sum = computeDigest(Buffer.from(body));
      const context = from(
        `ADD --checksum=${sum} http://ada:p%40ss@127.0.0.1:${port}/f%20g?x /\nRUN cat "f g"`,
      );
      try {
        expect((await bench.build(context)).printed).to.deep.equal(["first"]);
        body = "second";
        const { err } = await bench.cluster.attempt("build", context);
        expect(err).to.include(`not ${sum}`).and.include("line 2: http://127.0.0.1");
      } finally {
        server.close();
      }
    });

    for (const cli of CLIS) {
      it(`serves ${cli} build, which ends with the code of a failing step`, async function () {
        if (readCliVersion(cli) === "") skip(this, "it needs the docker CLI");
        const docker = new DockerCli(bench.cluster, cli);
        const build = (...args: string[]) =>
          docker.runIn({ env: { DOCKER_BUILDKIT: "0" } }, ["build", ...args]);
        const outside = join(
          from("COPY . /c\nRUN echo has $(ls -A /c) >/dev/stderr; exit 7"),
          "Dockerfile",
        );
        const failed = await build("-f", outside, bench.context({ a: "" }));
        expect(failed.out).to.include("\nhas a\n");
        expect(failed.code, failed.err).to.equal(7);
        const { out } = await build("-q", "--compress", "-t", "quiet", from("EXPOSE 80"));
        expect(await docker.ok("image", "inspect", "-f", "{{.Id}}", "quiet")).to.equal(out);
      });
    }

    it("tells buildx users how to build without BuildKit", async () => {
      const { message } = await bench.cluster.request(
        "POST /images/create?fromImage=moby/buildkit&tag=buildx-stable-1",
      );
      expect(message).to.include("DOCKER_BUILDKIT=0");
    });

    it("runs as part of skein run --build and skein stack deploy", async () => {
      const { cluster } = bench;
      const context = from(
        "ARG WORD=plain\nENV WORD=$WORD\nSTOPSIGNAL KILL\nCMD echo $WORD; sleep 999",
        {
          "compose.yml": "services: { web: { build: { args: [WORD=composed] } } }",
        },
      );
      await cluster.skein("run", "-d", "--name", "Solo", "--build", context);
      const deploy = (flag = "-d") =>
        cluster.skein("stack", "deploy", flag, "-c", join(context, "compose.yml"), "shop");
      await deploy();
      for (const [service, word] of Object.entries({ Solo: "plain", shop_web: "composed" })) {
        await until(60_000, `${service} prints`, async () =>
          (await cluster.skein("service", "logs", service)).includes(word),
        );
      }
      expect(await deploy("--plan")).not.to.include("service shop_web");
      expect(await deploy()).not.to.include("service shop_web");
      const diff = JSON.parse(await cluster.skein("stack", "diff", "--json", "shop", "1", "1"));
      expect([diff.From.Number, diff.To.Number, diff.Lines]).to.deep.equal([1, 1, []]);
    });

    it("prints a generated Dockerfile although the shell has created an empty one", async () => {
      const context = bench.context({ Dockerfile: "", "server.js": "" });
      expect(await bench.cluster.skein("build", "--print", context)).to.match(/^FROM /m);
    });

    it("runs a directory by its Dockerfile, and warns of a key file in it", async () => {
      const context = from("EXPOSE 81\nSTOPSIGNAL KILL\nCMD sleep 999", { ".env": "A=1" });
      const { code, err } = await bench.cluster.attempt("run", context, "-dq", "--name", "own");
      expect(code, err).to.equal(0);
      expect(err).to.match(/^Running: skein .* --name own -p 127.0.0.1::81 --build \S+$/m);
      expect(err).to.match(/\.env may hold secrets.* unencrypted\n.*\.dockerignore/);
      await bench.cluster.skein("service", "rm", "own");
    });

    // The worker is killed last, because no build can run afterwards.
    for (const victim of ["client", "builder", "worker"] as const) {
      it(`leaves no process when its ${victim} is killed`, async () => {
        const { cluster } = bench;
        const seconds = `9${process.pid}`;
        const context = from(
          `RUN echo ${victim} | tee f\nARG S=0\nRUN sleep $S & wait; echo slept`,
        );
        const building = cluster.attempt("build", "--build-arg", `S=${seconds}`, context);
        const step = await until(60_000, "the step runs", () => pidWith(`sleep\0${seconds}\0`));
        const pids = {
          client: pidWith(`\0${context}\0`),
          builder: builderAbove(step),
          worker: cluster.node("manager-1").pids.worker,
        };
        killProcess(pids[victim] ?? expect.fail(`no ${victim} runs`), "SIGKILL");
        const { err } = await building;
        await until(30_000, "the step ends", () => pidWith(`sleep\0${seconds}\0`) === undefined);
        if (victim !== "client") expect(err).to.include("Build again: finished steps are cached");
        if (victim === "builder")
          expect((await bench.build(context)).printed).to.deep.equal(["slept"]);
      });
    }
  });

  describe("as an ordinary user (needs root to become one)", function () {
    if (!IS_ROOT) skipSuite(this, "it needs root");
    useBench(18_419, NAME_SERVER);
    it("stores deletions, links and the work of another user", storesChanges);
    it("mounts secrets, caches and the context, and keeps none in the image", mounts);
    it("lists, exports and commits a container's files", commitsContainer);
    it("reaches the machine's loopback only in the host's network", isolatesSteps);
    it("reaches a proxy on loopback at its address and port only", reachesProxy);

    it("resolves names through a server on the machine's loopback", async () => {
      const server = createSocket("udp4").bind(53, NAME_SERVER);
      // The reply repeats the question, and adds one record for it: 192.0.2.7.
      server.on("message", (query, from) => {
        const header = Buffer.from("81800001000100000000", "hex");
        const question = query.subarray(12, query.indexOf(0, 12) + 5);
        const record = Buffer.from("c00c000100010000003c0004c0000207", "hex");
        server.send([query.subarray(0, 2), header, question, record], from.port, from.address);
      });
      await once(server, "listening");
      const context = from("RUN nslookup -type=a mirror.example");
      const { printed } = await bench.build(context).finally(() => server.close());
      expect(printed.join("\n")).to.include("192.0.2.7");
    });

    it("counts its cache in the disk usage, and leaves nothing in a pruned one", async () => {
      const usage = async () => (await bench.cluster.request("GET /system/df")).body;
      const before = await usage();
      expect(before).to.have.property("BuilderSize").above(0);
      expect(JSON.stringify(before)).to.include('"Type":"exec.cachemount"');
      await bench.cluster.skein("build", "--prune");
      expect(await usage()).to.deep.include({ BuilderSize: 0, BuildCache: [] });
      const left = fs.readdirSync(join(bench.cluster.stateDir, "manager-1/build"), {
        recursive: true,
      });
      expect(left.filter((path) => /^(layers|mounts|steps)\//.test(String(path)))).to.deep.equal(
        [],
      );
    });
  });
});

/** Checks the stored layers: the second build unpacks them and does not use the first's cache. */
async function storesChanges(): Promise<void> {
  const steps = `WORKDIR /w
    RUN mkdir anew moved && touch gone anew/old moved/file && echo text >one && ln one two
    RUN rm -r gone anew && mkdir anew && touch anew/new && mv moved there
    USER app
    RUN <<END\n#!/bin/sh\necho $(id -u) $HOME >/tmp/who\nEND
    ONBUILD RUN find * | sort | xargs; stat -c %h two; cat /tmp/who`;
  await bench.build(from(steps), "-t", "changed");
  const { printed } = await bench.build(bench.context({ Dockerfile: "FROM changed" }));
  expect(printed).to.deep.equal(["anew anew/new one there there/file two", "2", "1000 /home/app"]);
}

/** Uses the image `changed` of `storesChanges`. */
async function commitsContainer(this: Mocha.Context): Promise<void> {
  const [program] = CLIS;
  if (program === undefined) skip(this, "it needs the docker CLI");
  const docker = new DockerCli(bench.cluster, program);
  const ok = (line: string, ...rest: string[]) => docker.ok(...line.split(" "), ...rest);
  const script =
    "rm -r one there && mkdir there && echo new >there/new && ln -s /etc link && echo up";
  const run = "run -d --network host -u 0 -e KEPT=1 --name edited changed sh -c";
  await ok(run, `${script}; exec sleep 600`);
  await docker.shows(/up/, "logs", "edited");
  const changes = "A /w/link,A /w/there/new,C /w,C /w/there,D /w/one,D /w/there/file";
  expect((await ok("diff edited")).trim().split("\n").toSorted().join()).to.equal(changes);

  const archive = join(bench.context({}), "files.tar");
  await ok(`export -o ${archive} edited`);
  const listed = execFileSync("tar", ["-tf", archive, "w"], { encoding: "utf8" });
  expect(listed).to.equal("w/\nw/anew/\nw/anew/new\nw/link\nw/there/\nw/there/new\nw/two\n");
  await ok("import -c", 'CMD ["/bin/cat", "/w/there/new"]', archive, "flat");
  expect(await ok("run --network host flat")).to.equal("new\n");

  await ok("commit -a ada -m why -c", "CMD echo $KEPT * there/*", "edited", "saved:v1");
  expect(await ok("run --network host saved:v1")).to.equal("1 anew link there two there/new\n");
  expect(await ok("inspect -f {{.Author}},{{.Comment}} saved:v1")).to.equal("ada,why\n");
  expect(await ok("inspect -f {{.State.Status}} edited")).to.equal("running\n");
  await ok("kill edited");
  expect(await ok("container prune -f")).to.match(/reclaimed space: [1-9]/);
}

async function copiesAsBuildKit(): Promise<void> {
  const context = from(
    `COPY libs/*.jar app.jar
    COPY --chown=root private /site
    ADD new.tar v7.tar sparse.tar /
    RUN --mount=type=ssh cat app.jar site/caf* real/x was-dir v7; wc -c <holes/file
    RUN stat -c %a site tmp was-file holes | xargs; cd site; echo * | od -An -tx1`,
    {
      "libs/a-plain.jar": "plain\n",
      "libs/a.jar": "jar\n",
      "private/.keep": "",
      v7: "v7\n",
      "holes/file": "",
    },
  );
  fs.writeFileSync(Buffer.from(`${context}/private/caf\xe9`, "latin1"), "latin\n");
  for (const name of ["private", "holes"]) fs.chmodSync(join(context, name), 0o700);
  fs.truncateSync(join(context, "holes/file"), 100_000);
  const archive = await tinyLayer(
    { name: "tmp/a" },
    { name: "real", type: "directory" },
    { name: "link", type: "symlink", linkname: "/real" },
    { name: "link/x", data: "linked\n" },
    { name: "was-dir/below" },
    { name: "was-dir", data: "file\n" },
    { name: "was-file" },
    { name: "was-file", type: "directory", mode: 0o750 },
  );
  fs.writeFileSync(join(context, "new.tar"), archive);
  execFileSync("tar", ["--format=v7", "-cf", "v7.tar", "v7"], { cwd: context });
  execFileSync("tar", ["--sparse", "-cf", "sparse.tar", "holes"], { cwd: context });
  const [warning, ...printed] = (await bench.build(context)).printed;
  expect(warning).to.include("a-plain.jar, a.jar are all copied to the file /app.jar");
  expect(printed.join()).to.equal(
    "jar,latin,linked,file,v7,100000,755 1777 750 700, 63 61 66 e9 0a",
  );
}

async function mounts(): Promise<void> {
  const context = from(
    `RUN --mount=type=secret,id=key --mount=type=secret,id=key,env=KEY \\
      echo $KEY | cat /run/secrets/key -
    RUN --mount=type=cache,target=/c,sharing=locked --mount=target=/s,rw mv /s/file /c
    RUN --network=none --mount=type=cache,target=/c --mount=target=/s cat /c/file /s/file
    FROM base
    COPY --from=0 / /all
    RUN cd /all && echo * etc/*`,
    { file: "f\n", key: "k" },
  );
  const { printed } = await bench.build(context, "--secret", `id=key,src=${context}/key`);
  expect(printed).to.deep.equal(["kk", "f", "f", "bin etc tmp etc/group etc/passwd"]);
}

function procFile(pid: number, name: string): string {
  try {
    return fs.readFileSync(`/proc/${pid}/${name}`, "utf8");
  } catch {
    return "";
  }
}

/** Finds a process by its command line. `words` must be unique to this test. */
function pidWith(words: string): number | undefined {
  return fs
    .readdirSync("/proc")
    .map(Number)
    .find((pid) => procFile(pid, "cmdline").includes(words));
}

function builderAbove(pid: number): number | undefined {
  if (procFile(pid, "cmdline").includes("builder.mjs")) return pid;
  const parent = Number(/^PPid:\s+(\d+)/m.exec(procFile(pid, "status"))?.[1]);
  return parent > 1 ? builderAbove(parent) : undefined;
}

/** Serves "reached" at each address, on one port, while `use` runs. */
async function withServers(addresses: readonly string[], use: (port: number) => Promise<void>) {
  const port = await findFreePort();
  const servers = addresses.map((address) =>
    createServer((_request, response) => response.end("reached\n")).listen(port, address),
  );
  await Promise.all(servers.map((server) => once(server, "listening")));
  await use(port).finally(() => servers.map((server) => server.close()));
}

const tryGet = (host: string, port: number) =>
  `wget -Y off -qO- http://${host}:${port}/ 2>/dev/null || echo refused`;

async function isolatesSteps(): Promise<void> {
  await withServers(["127.0.0.1"], async (port) => {
    const get = tryGet("127.0.0.1", port);
    const context = from(`RUN ${get}\nRUN --network=none ${get}`);
    for (const [mode, expected] of [
      ["default", "refused refused"],
      ["host", "reached refused"],
      ["none", "refused refused"],
    ] as const) {
      const { printed } = await bench.build(context, "--no-cache", "--network", mode);
      expect(printed.join(" "), mode).to.equal(expected);
    }

    const fail = async (step: string) => (await bench.cluster.attempt("build", from(step))).err;
    expect(await fail(`RUN wget http://localhost:${port}/`)).to.include("--network host");
    expect(await fail(`RUN --network=host ${get}`)).to.include("is not allowed");
    expect(await fail("RUN false")).to.not.include("--network");
  });
  await withServers(["0.0.0.0"], async (port) => {
    const context = from(`RUN ${tryGet("machine", port)}`);
    const { printed } = await bench.build(context, "--add-host", "machine:host-gateway");
    expect(printed).to.deep.equal(["reached"]);
  });
}

async function reachesProxy(): Promise<void> {
  await withServers(["127.0.0.1", "127.0.0.2"], (port) =>
    withServers(["127.0.0.1"], async (other) => {
      const context = from(`ENV https_proxy=http://127.0.0.1:${other}
        RUN wget -qO- http://outside.example/
        RUN ${tryGet("127.0.0.2", port)}; ${tryGet("127.0.0.1", other)}
        RUN --network=none ${tryGet("127.0.0.1", port)}`);
      const args = [`http_proxy=http://localhost:${port}`, `NO_PROXY=127.0.0.1:${other}`];
      const { printed } = await bench.build(
        context,
        ...args.flatMap((arg) => ["--build-arg", arg]),
      );
      expect(printed.join(" ")).to.equal("reached refused refused refused");
    }),
  );
}
