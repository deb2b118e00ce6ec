/** Commands stop before a change that takes something away. The cluster runs in this process. */
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { FakeCluster } from "../support/fake-cluster.ts";
import { until } from "../support/wait.ts";
import { Shell, SKEIN } from "./support/shell.ts";

type Variables = Readonly<Record<string, string>>;

describe("a change that takes something away", function () {
  this.timeout(120_000);
  const shell = new Shell();
  let cluster: FakeCluster;
  before(async () => {
    cluster = await FakeCluster.start();
  });
  after(() => Promise.all([cluster.close(), shell.close()]));

  function project(path: string, files: Variables): string {
    const directory = join(shell.home, path);
    mkdirSync(directory, { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    return directory;
  }
  const compose = (keys = "", more = "") =>
    `services: {web: {image: host, command: [run], working_dir: /, ${keys}}${more}}`;

  const options = (cwd: string, env: Variables = {}) => ({
    cwd,
    env: { SKEIN_HOST: `unix://${cluster.managers[0]?.socket}`, ...env },
  });
  async function succeeds(cwd: string, line: string, env?: Variables): Promise<string> {
    const { code, out, err } = await shell.skein(line.split(" "), options(cwd, env));
    expect(code, `${line}: ${err}`).to.equal(0);
    return out + err;
  }
  /** Returns the error, after checking that no service or stack has changed. */
  async function stops(cwd: string, line: string, env?: Variables): Promise<string> {
    const { view } = cluster.store;
    // The row of a service that an earlier command removed may go at any time.
    const read = () => [
      view.services.list().flatMap(({ spec, removed }) => (removed ? [] : spec)),
      view.stacks.list().map(({ revisions }) => revisions.length),
    ];
    const before = read();
    const { code, err } = await shell.skein(line.split(" "), options(cwd, env));
    expect(code, `${line}: ${err}`).to.equal(1);
    expect(read()).to.deep.equal(before);
    return err;
  }
  const find = (name: string) => cluster.store.view.serviceByName(name);
  const runs = (name: string) =>
    until(60_000, `${name} runs`, async () => {
      const tasks = cluster.store.view.tasks
        .list()
        .filter(({ serviceName }) => serviceName === name);
      return tasks.find(({ status }) => status.state === "running");
    });

  it("keeps a token without .env, until a terminal or the flag accepts its loss", async () => {
    const files = { "compose.yml": compose('environment: {TOKEN: "${TOKEN}"}') };
    const directory = project("token", { ...files, ".env": "TOKEN=sesame-42" });
    const environment = () => find("token_web")?.spec.task.process.env;
    await succeeds(directory, "deploy -d");
    rmSync(join(directory, ".env"));

    const error = await stops(directory, "deploy -d --accept no-node");
    expect(error).to.include("variable TOKEN is unset or empty").and.not.include("sesame");
    expect(error).to.include("add --accept empty-variable.");
    expect(await succeeds(directory, "deploy --plan")).to.include(
      "Without --accept empty-variable",
    );

    const answer = (reply: string) => {
      const script = `echo ${reply} | script -qec "$0" /dev/null`;
      return shell.run(["sh", "-c", script, `${SKEIN} deploy -d`], options(directory));
    };
    expect(await answer("")).to.include({ code: 1 });
    expect(environment()).to.deep.equal(["TOKEN=sesame-42"]);
    expect(await answer("y")).to.include({ code: 0 });
    expect(environment()).to.deep.equal(["TOKEN="]);
  });

  it("tells another repository from a colleague's and CI's checkout", async () => {
    const git = (cwd: string, line: string) =>
      execFileSync("git", ["-c", "user.name=a", "-c", "user.email=a@b", ...line.split(" ")], {
        cwd,
        stdio: "ignore",
      });
    const [blog = "", crm = ""] = ["blog", "crm"].map((name) => {
      const directory = project(`${name}/deploy`, { "compose.yml": compose() });
      const remote = `remote add origin https://ada:token-42@git.example/team/${name}.git`;
      for (const line of ["init", "add .", `commit -m ${name}`, remote])
        git(join(directory, ".."), line);
      return directory;
    });
    await succeeds(blog, "deploy -d");
    expect(await stops(crm, "deploy -d")).to.match(/another project.*\(repository blog\)/);

    git(shell.home, `clone --depth 1 file://${shell.home}/blog ci`);
    await succeeds(join(shell.home, "ci/deploy"), "deploy -d");
    const revisions = () =>
      cluster.store.view.stacks.list().find(({ name }) => name === "deploy")?.revisions;
    expect(revisions(), "another checkout is no change").to.have.length(1);
    expect(revisions()?.[0]?.compose).not.to.include("token-42");

    git(shell.home, "clone blog colleague");
    const rewritten = "services: {site: {image: host, command: [other], working_dir: /}}";
    await succeeds(project("colleague/deploy", { "compose.yml": rewritten }), "deploy -d");
    await succeeds(crm, "deploy -d --accept other-project");
  });

  it("applies an override file to a server only if it is named", async () => {
    const override = "services: {debug: {image: host, command: [run]}}";
    const directory = project("over", {
      "compose.yml": compose(),
      "compose.override.yml": override,
    });
    const both = "-c compose.yml -c compose.override.yml";
    expect(await stops(directory, "deploy -d")).to.include(
      `add: -c compose.yml\nTo apply it, add: ${both}`,
    );
    await succeeds(directory, `deploy -d ${both}`);
    expect(await stops(directory, "deploy -d -c compose.yml")).to.include(
      "over_debug would be removed",
    );
  });

  it("takes its name from COMPOSE_PROJECT_NAME, unless another name is as likely", async () => {
    const directory = project("shop", { "compose.yml": compose() });
    const live = { COMPOSE_PROJECT_NAME: "live", COMPOSE_ENV_FILES: "a.env" };
    const said = await succeeds(directory, "deploy -d", live);
    expect(said).to.include("Using the name live, from COMPOSE_PROJECT_NAME");
    expect(said).to.include("COMPOSE_ENV_FILES has no effect");
    expect(find("live_web")).not.to.equal(undefined);

    await succeeds(directory, "deploy -d");
    await succeeds(directory, "deploy -d", live);
    const second = await stops(directory, "deploy -d", { COMPOSE_PROJECT_NAME: "shop-2" });
    expect(second).to.include(
      "run: skein deploy shop\nTo start a second one, run: skein deploy shop-2",
    );

    project("shop", { "compose.yml": `name: store\n${compose()}` });
    expect(await stops(directory, "deploy -d", live)).to.include("but the file's name is store");
    await succeeds(directory, "deploy -d live", live);
  });

  it("does not rename the volume of an older stack after the stack", async () => {
    const volumes = 'volumes: {data: {name: "${COMPOSE_PROJECT_NAME:-app}_data"}}';
    const directory = project("old", {
      "compose.yml": `${compose("volumes: [data:/d]")}\n${volumes}`,
    });
    const label = "--label com.docker.stack.namespace=old";
    await succeeds(directory, `service create -d --name old_web ${label} -v app_data:/d host run`);
    expect(await stops(directory, "deploy -d")).to.include("named after COMPOSE_PROJECT_NAME");
    for (const _time of [1, 2]) await succeeds(directory, "deploy -d new");
    expect(find("new_web")?.spec.task.process.mounts?.[0]?.source).to.equal("new_data");
  });

  it("leaves a running service a node", async () => {
    await succeeds(project("typo", { "compose.yml": compose() }), "deploy -d");
    await runs("typo_web");
    const placed = compose("deploy: {placement: {constraints: [node.labels.zome==a]}}");
    const directory = project("typo", { "compose.yml": placed });
    expect(await stops(directory, "deploy -d")).to.include("constraints: node.labels.zome==a");
    await succeeds(directory, "deploy -d --accept no-node");
  });

  it("stops run --update without its volume, and scales no service if one would lose", async () => {
    const run = (flags: string) => `run -d --update --name db --workdir / ${flags}-- sleep 1`;
    await succeeds("/", run("-v data:/data "));
    expect(await stops("/", run(""))).to.include("Repeat -v data:/data,");

    await succeeds("/", "service create -d --name front host run");
    await runs("db");
    expect(await stops("/", "scale -d front=2 db=2")).to.include("add --accept empty-replica");
    await succeeds("/", "update -d --label-add skein.update.volumes=exclusive db");
    await succeeds("/", "scale -d front=2 db=2");
    await succeeds("/", run("--accept missing-flag "));
    expect(find("db")?.spec.task.process.mounts).to.equal(undefined);
  });
});
