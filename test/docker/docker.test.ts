/**
 * The unmodified docker CLI against real processes: the commands of Docker's own documentation for
 * services and nodes. The full tier has the last CLI of SKEIN_DOCKER_CLIS, the long one the first.
 */

import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { textAt } from "@skein/cli/api/json-path";
import { killTasks } from "@skein/cli/local/processes";
import { nodeId, taskId } from "@skein/common/ids";
import { killProcess } from "@skein/common/system/process/kill";
import { type CopiedLogLines, readCopiedLines } from "@skein/manager/log-copies/copied-lines";
import { LogCopyFiles } from "@skein/manager/log-copies/copy-files";
import { expect } from "chai";
import { CLIS, DockerCli, type DockerResult, readCliVersion } from "../support/docker-cli.ts";
import { findFreePort } from "../support/free-port.ts";
import { serveRegistry } from "../support/image-registry.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";

describe("docker CLI on real processes", function () {
  this.timeout(120_000);
  const cluster = new LocalCluster("docker");
  before(() => cluster.up(2, 2));
  after(() => cluster.down());

  for (const cli of selectRows({ full: CLIS.slice(-1), long: CLIS.slice(0, 1) })) {
    describe(`${cli} ${readCliVersion(cli)}`, () => {
      const client = new DockerCli(cluster, cli);
      const docker = (...args: readonly string[]): Promise<DockerResult> => client.run(args);
      const ok = (...args: readonly string[]): Promise<string> => client.ok(...args);
      let port = 0;
      before(async () => {
        port = await findFreePort();
      });
      // Clean up even after a failure, so that the next CLI starts with no services.
      after(() => client.removeServices("web", "printer"));

      it("lists four nodes, one of them leader", async () => {
        const out = await ok("node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
        const lines = out.trim().split("\n");
        expect(lines).to.have.length(4);
        expect(lines.filter((line) => line.endsWith("Leader"))).to.have.length(1);
      });

      it("creates a service, shows its progress and waits until it converged", async () => {
        const program = ["host", "node", "examples/hello/server.js"];
        const flags = ["--name", "web", "--replicas", "3", "-p", `${port}:3000`];
        flags.push("--update-monitor", "1s", "--rollback-monitor", "1s");
        const { code, out, err } = await docker("service", "create", ...flags, ...program);
        expect(code, err).to.equal(0);
        expect(out).to.include("3/3").and.include("converged");
      });

      it("lists, shows and inspects it", async () => {
        const ls = await ok("service", "ls", "--format", "{{.Name}} {{.Replicas}} {{.Image}}");
        expect(ls.trim()).to.match(/^web 3\/3 host(:latest)?$/);
        const ps = await ok("service", "ps", "web", "--format", "{{.Name}} {{.CurrentState}}");
        expect(ps.trim().split("\n")).to.have.length(3);
        expect(ps).to.match(/web\.1 Running/);
        const inspect = JSON.parse(await ok("service", "inspect", "web"));
        expect(inspect[0].Spec.TaskTemplate.ContainerSpec.Dir).to.be.a("string");
        expect(inspect[0].Endpoint.Ports[0].PublishedPort).to.equal(port);
        expect(await ok("service", "inspect", "--pretty", "web")).to.include("Replicas");
      });

      it("scales, updates and rolls back, each until it converged", async () => {
        expect(await ok("service", "scale", "web=4")).to.include("converged");
        expect(await ok("service", "update", "--env-add", "A=1", "web")).to.include("converged");
        const env = await ok("service", "inspect", "-f", "{{json .Spec.TaskTemplate}}", "web");
        expect(env).to.include("A=1");
        expect(await ok("service", "rollback", "web")).to.match(/converged|rolled back/);
        const back = await ok("service", "inspect", "-f", "{{json .Spec.TaskTemplate}}", "web");
        expect(back).to.not.include("A=1");
      });

      it("shows what the tasks print, line by line with its task", async () => {
        const print = ["host", "sh", "-c", "echo to-stdout; echo to-stderr >&2; sleep 600"];
        await ok("service", "create", "-d", "--name", "printer", ...print);
        const output = await until(60_000, "both streams", async () => {
          const ran = await docker("service", "logs", "printer");
          return ran.out.includes("to-stdout") && ran.err.includes("to-stderr") ? ran : undefined;
        });
        expect(output.out).to.match(/printer\.1\.\w+@worker-\d\s+\| to-stdout/);
        expect(output.err).to.match(/printer\.1\.\w+@worker-\d\s+\| to-stderr/);
        await ok("service", "rm", "printer");
      });

      it("drains a node and brings it back", async () => {
        await ok("node", "update", "--availability", "drain", "worker-1");
        const inspect = JSON.parse(await ok("node", "inspect", "worker-1"));
        expect(inspect[0].Spec.Availability).to.equal("drain");
        await ok("node", "update", "--availability", "active", "worker-1");
        await client.shows(/web\./, "node", "ps", "worker-2");
      });

      it("keeps configs", async () => {
        const name = `config-${CLIS.indexOf(cli)}`;
        await ok("config", "create", name, "README.md");
        expect(await ok("config", "ls", "--format", "{{.Name}}")).to.include(name);
        expect(await ok("config", "inspect", "--pretty", name)).to.include("Skein");
        await ok("config", "rm", name);
      });

      it("refuses an image, a taken name and an unknown service in words", async () => {
        const registry = await serveRegistry();
        const image = await docker("service", "create", "-d", `${registry.address}/nginx`).finally(
          registry.close,
        );
        expect(image.code).to.equal(1);
        expect(image.err).to.include("Cannot pull image").and.include("docker login");
        const twice = await docker(
          "service",
          "create",
          "-d",
          "--name",
          "web",
          "host",
          "sleep",
          "1",
        );
        expect(twice.err).to.include("name conflicts with an existing object");
        expect((await docker("service", "ps", "nothing")).err).to.include("no such service");
      });

      it("removes the service", async () => {
        await ok("service", "rm", "web");
        expect((await ok("service", "ls", "-q")).trim()).to.equal("");
      });
    });
  }

  describe("a node that is lost and removed", () => {
    const client = new DockerCli(cluster, CLIS[0] ?? "docker");
    const logs = (...args: readonly string[]): Promise<DockerResult> =>
      client.run(["service", "logs", ...args]);
    const lost = "worker-2";
    let directory: string;

    before(async () => {
      directory = mkdtempSync(join(tmpdir(), "skein-lost-"));
      chmodSync(directory, 0o755);
      const at = ["--constraint", `node.hostname==${lost}`, "--restart-condition", "none"];
      const make = (name: string, script: string): Promise<string> =>
        client.ok("service", "create", "-d", "--name", name, ...at, "host", "sh", "-c", script);
      const { pids, id } = cluster.node(lost);
      const waitForCopy = (service: string, has: (copy: CopiedLogLines) => boolean) =>
        until(60_000, `every manager has the lines of ${service}`, async () =>
          (await readCopies(cluster, id, service)).every(has),
        );
      const waitForGo = `until [ -e ${join(directory, "go")} ]; do sleep 0.1; done`;
      await make("done", `echo first; ${waitForGo}; echo second >&2; exit 3`);
      await make("running", "echo began; exec sleep 1000");
      await client.shows(/began/, "service", "logs", "running");
      // Lines of stdout and stderr have no order until the first has its timestamp.
      await waitForCopy("done", ({ lines }) => lines.length > 0);
      writeFileSync(join(directory, "go"), "");
      await client.shows(/Failed/, "service", "ps", "done");
      // Output that the managers have not copied yet would be lost with the machine.
      await waitForCopy("done", ({ isOver }) => isOver);
      await waitForCopy("running", ({ lines }) => lines.length > 0);
      if (pids.worker !== undefined) killProcess(pids.worker, "SIGKILL");
      await killTasks(cluster.stateDir, [{ id, name: lost }]);
      await client.shows(/Down/, "node", "ls", "--filter", `name=${lost}`);
      await client.ok("node", "rm", lost);
    });
    after(async () => {
      await client.removeServices("done", "running");
      rmSync(directory, { recursive: true });
    });

    it("leaves the lines of its tasks, those of an ended one complete", async () => {
      const output = await logs("--raw", "done");
      expect(output).to.deep.equal({ code: 0, out: "first\n", err: "second\n" });
      const last = await logs("--raw", "--tail", "1", "done");
      expect(last).to.deep.equal({ code: 0, out: "", err: "second\n" });
      expect((await logs("done")).out).to.match(/^done\.1\.\w+@\w+ +\| first\n$/);
    });

    it("is named where the last lines may be missing", async () => {
      const output = await logs("--raw", "running");
      expect(output).to.include({ code: 1, out: "began\n" });
      expect(output.err).to.match(/removed from the cluster; missing: the output after \d{4}-/);
    });
  });
});

/** Each manager's copy of the output of the service's one task. */
async function readCopies(
  cluster: LocalCluster,
  node: string,
  service: string,
): Promise<readonly CopiedLogLines[]> {
  const [task] = await cluster.tasks(service);
  const all = { stdout: true, stderr: true, since: undefined, until: undefined, tail: undefined };
  const copies = cluster.managers().map(async ({ name }) => {
    const files = await LogCopyFiles.open(join(cluster.stateDir, name, "manager", "logs"));
    return readCopiedLines(await files.read(nodeId(node), taskId(textAt(task, "ID"))), all);
  });
  return Promise.all(copies);
}
