/** A rollback after a command that changed nothing, against in-process clusters. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { FakeCluster } from "../support/fake-cluster.ts";
import { makeDirectory, Shell, SKEIN, waitForExit } from "./support/shell.ts";

describe("a rollback without --to", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const project = makeDirectory(shell.home, "shop");
  let cluster: FakeCluster;
  let other: FakeCluster;
  /** Each test has its own records, as a fresh machine has. */
  let machines = 0;
  let machine: Record<string, string> = {};

  const hostOf = ({ managers }: FakeCluster) => `unix://${managers[0]?.socket}`;
  const options = () => ({ cwd: project, env: { SKEIN_HOST: hostOf(cluster), ...machine } });
  const skein = (line: string) => shell.skein(line.split(" "), options());
  const readVersion = () => cluster.store.view.serviceByName("shop_web")?.spec.task.process.args[0];

  function useNewMachine(): void {
    machines += 1;
    const directory = join(shell.home, `machine-${machines}`);
    machine = { XDG_STATE_HOME: directory, TMPDIR: directory };
  }

  function write(version: string, file = "compose.yml", more = ""): void {
    const web = `{image: host, command: [${version}], deploy: {replicas: 0${more}}}`;
    writeFileSync(join(project, file), `services: {web: ${web}}`);
  }

  async function deploy(version: string): Promise<void> {
    write(version);
    const { code, err } = await skein("deploy");
    expect([code, readVersion()], err).to.deep.equal([0, version]);
  }

  /** Returns the command that the error suggests. */
  async function expectStop(line = "stack rollback shop"): Promise<string> {
    const before = readVersion();
    const { code, err } = await skein(line);
    expect([code, readVersion()], err).to.deep.equal([1, before]);
    const [, suggested = ""] = /anyway, run: skein (.* --to \d+ \w+)\n$/.exec(err) ?? [];
    expect(suggested, err).to.not.equal("");
    return suggested;
  }

  before(async () => {
    [cluster, other] = await Promise.all([FakeCluster.start(), FakeCluster.start()]);
    write("v3", "refused.yml", ", mode: global");
    writeFileSync(join(project, "broken.yml"), "services: {");
    useNewMachine();
    for (const version of ["v1", "v2"]) await deploy(version);
  });
  beforeEach(useNewMachine);
  after(() => Promise.all([cluster.close(), other.close(), shell.close()]));

  const FAILURES = {
    "a syntax error, which hides the name": "deploy -c broken.yml",
    "an invalid flag": "stack deploy --timeout soon shop",
    "an unreachable cluster": `deploy --host unix://${shell.home}/none.sock`,
  };
  for (const [name, line] of Object.entries(FAILURES)) {
    it(`stops after ${name}`, async () => {
      expect((await skein(line)).code).to.be.above(0);
      expect(await expectStop()).to.equal("stack rollback --to 1 shop");
    });
  }

  it("stops after a killed deployment", async () => {
    const socket = join(shell.home, "silent.sock");
    const silent = createServer((connection) => connection.resume()).listen(socket);
    const child = shell.start([SKEIN, "deploy", "--host", `unix://${socket}`], options());
    await once(silent, "connection");
    child.kill("SIGKILL");
    await waitForExit(child);
    silent.close();
    await expectStop();
  });

  it("stops after unchanged files, unless this machine has just deployed them", async () => {
    await deploy("v2");
    await expectStop();
    for (const version of ["v3", "v3"]) await deploy(version);
    expect([(await skein("stack rollback shop")).code, readVersion()]).to.deep.equal([0, "v2"]);
  });

  it("ignores a plan, the help, and another cluster", async () => {
    await deploy("v4");
    await skein("deploy --plan -c refused.yml");
    await skein("deploy --help");
    await skein(`deploy --host ${hostOf(other)} -c broken.yml`);
    expect([(await skein("stack rollback shop")).code, readVersion()]).to.deep.equal([0, "v2"]);
  });

  it("spares another machine's later deployment, also without a home", async () => {
    const homeless = { ...machine, XDG_STATE_HOME: join(project, "compose.yml") };
    machine = homeless;
    expect((await skein("deploy -c refused.yml")).code).to.equal(1);
    useNewMachine();
    await deploy("v5");
    machine = homeless;
    await expectStop();
    await expectStop("rollback shop_web");

    const script = 'echo y | script -qec "$0" /dev/null';
    const asked = await shell.run(["sh", "-c", script, `${SKEIN} stack rollback shop`], options());
    expect([asked.code, readVersion()], asked.out).to.deep.equal([0, "v2"]);
  });

  it("warns if it cannot record a failure", async () => {
    const file = join(project, "compose.yml");
    machine = { XDG_STATE_HOME: file, TMPDIR: file };
    expect((await skein("deploy -c refused.yml")).err).to.include("set XDG_STATE_HOME");
    await deploy("v6");
  });

  it("stops after a refused update of a service, and its advice works", async () => {
    expect((await skein("update -d --args v7 shop_web")).code).to.equal(0);
    expect((await skein("run --update --name shop_web --secret none -- v8")).code).to.equal(1);
    const suggested = await expectStop("service update --rollback shop_web");
    expect([(await skein(suggested)).code, readVersion()]).to.deep.equal([0, "v6"]);
  });
});
