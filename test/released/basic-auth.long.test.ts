/** Basic authentication and an allow list in a cluster whose worker runs the last release. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ApiTask } from "@skein/common/api/objects";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import type { BuiltRelease } from "../support/last-release.ts";
import { buildRelease, LAST_RELEASE, needRelease } from "../support/last-release.ts";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 120_000;
const HASH = "$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";
const LABEL = "skein.http.basic-auth=users";
const ALLOW = "service update --detach --label-add skein.lb.allow=/staff=192.0.2.0/24 web";
const SERVER = `require("http").createServer((q, s) => s.end(process.env.SKEIN_SERVICE_NAME))
  .listen(3000)`;

describe("restricted access with a worker of the last release", function () {
  this.timeout(300_000);
  this.bail(true);
  let built: BuiltRelease | undefined;
  let manager: Machine;
  let worker: Machine;
  let scratch: string;
  let port: number;

  before("a cluster with such a worker (needs the repository's history)", async function start() {
    needRelease(this, LAST_RELEASE);
    built = buildRelease(LAST_RELEASE);
    scratch = mkdtempSync(join(tmpdir(), "skein-basic-auth-"));
    [manager, worker] = [new Machine(1), new Machine(2)];
    worker.root = built.root;
    await Promise.all([manager.start(), worker.start()]);
    await manager.init();
    const tokens = await until(DEADLINE_MS, "tokens", () => manager.tokens());
    expect((await worker.join(manager, tokens.Worker)).status).to.equal(200);
    port = await findFreePort();
    const user = process.getuid?.() === 0 ? " --user root" : "";
    const common = `--constraint node.role==worker -p ${port}:3000${user} --`;
    const run = (flags: string) => skein(`run ${flags} ${common}`, process.execPath, "-e", SERVER);
    await run("--name web --label skein.http.path=/");
    await run("--name admin --label skein.http.path=/admin");
    await waitFor(worker, "/admin", "200 admin");
  });
  after(async () => {
    if (built === undefined) return;
    await Promise.all([manager.remove(), worker.remove()]);
    rmSync(scratch, { recursive: true });
    built.remove();
  });

  async function skein(words: string, ...more: readonly string[]): Promise<string> {
    return (await manager.skein(...words.split(" "), ...more)).text;
  }

  function writeUsers(verb: "create" | "update", text: string): Promise<string> {
    writeFileSync(join(scratch, "users"), text);
    return skein(`secret ${verb} users`, join(scratch, "users"));
  }

  async function ask({ address }: Machine, path: string, user?: string): Promise<string> {
    const headers = user === undefined ? {} : { authorization: `Basic ${btoa(`${user}:secret`)}` };
    const response = await fetch(`http://${address}:${port}${path}`, { headers });
    const body = await response.text();
    return response.ok ? `${response.status} ${body}` : `${response.status}`;
  }

  function waitFor(machine: Machine, path: string, wanted: string, user?: string) {
    return until(DEADLINE_MS, `${machine.name} answers ${path} with ${wanted}`, async () => {
      const got = await ask(machine, path, user);
      if (got !== wanted) throw new Error(`it answered ${got}`);
      return true;
    });
  }

  async function listTasks(): Promise<readonly string[]> {
    const tasks = (await manager.request("GET /tasks")).body as readonly ApiTask[];
    return tasks.map(({ ID, DesiredState }) => `${ID} ${DesiredState}`);
  }

  it("needs a secret with an htpasswd file", async () => {
    const add = () => skein(`service update --label-add ${LABEL} admin`);
    expect(await add()).to.include("secret not found: users");
    await writeUsers("create", "ann:secret");
    expect(await add()).to.match(/line 1 has no complete .*hash\n.*htpasswd -nB/);
  });

  it("is served by both nodes, from the same task", async () => {
    const tasks = await listTasks();
    await writeUsers("update", `ann:${HASH}`);
    await skein(`service update --detach --label-add ${LABEL} admin`);
    for (const machine of [manager, worker]) {
      await waitFor(machine, "/admin", "401");
      await waitFor(machine, "/admin", "200 admin", "ann");
      expect(await ask(machine, "/")).to.equal("200 web");
    }
    expect(await listTasks()).to.deep.equal(tasks);
  });

  it("keeps its secret valid, and follows an update", async () => {
    expect(await skein("secret rm users")).to.include("is in use");
    expect(await writeUsers("update", "bob")).to.include("line 1 is not USER:HASH");
    await writeUsers("update", `bob:${HASH}`);
    for (const machine of [manager, worker]) {
      await waitFor(machine, "/admin", "200 admin", "bob");
      expect(await ask(machine, "/admin", "ann")).to.equal("401");
    }
  });

  it("covers only the listed paths", async () => {
    const paths = "skein.http.basic-auth.paths=/private";
    await skein(`service update --detach --label-add ${LABEL} --label-add ${paths} web`);
    for (const machine of [manager, worker]) {
      await waitFor(machine, "/private.json", "401");
      expect(await ask(machine, "/private", "bob")).to.equal("200 web");
      expect(await ask(machine, "/")).to.equal("200 web");
    }
  });

  it("has an allow list on both nodes", async () => {
    await skein(ALLOW);
    for (const machine of [manager, worker]) await waitFor(machine, "/staff", "403");
  });

  it("has an error page on both nodes", async () => {
    writeFileSync(join(scratch, "page"), "<h1>Sorry</h1>");
    await skein("config create sorry", join(scratch, "page"));
    const labels = "--label skein.http.path=/empty --label skein.http.error-page=sorry";
    await skein(`run --name empty --replicas 0 ${labels} -p ${port}:3000 -- sleep 600`);
    for (const { address } of [manager, worker]) {
      await until(DEADLINE_MS, "the page", async () => {
        const headers = { accept: "text/html" };
        const response = await fetch(`http://${address}:${port}/empty`, { headers });
        return (await response.text()) === "<h1>Sorry</h1>" && response.status === 503;
      });
    }
  });

  it("stays closed while the worker is upgraded without a manager", async () => {
    await manager.stop();
    await worker.stopWorker();
    worker.root = manager.root;
    await worker.start();
    await waitFor(worker, "/", "200 web");
    expect(await ask(worker, "/admin")).to.be.oneOf(["401", "503"]);
    expect(await ask(worker, "/staff")).to.equal("403");
    await manager.start();
    await waitFor(worker, "/admin", "200 admin", "bob");
    expect(await ask(worker, "/admin")).to.equal("401");
  });
});
