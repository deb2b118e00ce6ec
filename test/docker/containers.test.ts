/**
 * Runs the container commands of the unmodified docker CLI on tasks of a real cluster. Each command
 * goes through a manager that does not run the task.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { CLIS, DockerCli, type DockerResult, readCliVersion } from "../support/docker-cli.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";

const PROGRAM =
  'echo "up $GREETING"; echo warn >&2; trap "exit 4" TERM; while :; do sleep 0.1; done';

describe("docker CLI on tasks as containers", function () {
  this.timeout(120_000);
  const cluster = new LocalCluster("ctr");
  const directory = taskDirectory("cp");
  before(() => cluster.up(1, 2));
  after(async () => {
    await cluster.down();
    rmSync(directory, { recursive: true });
  });

  for (const cli of selectRows({ full: CLIS.slice(0, 1), long: CLIS })) {
    describe(`${cli} ${readCliVersion(cli)}`, () => {
      const client = new DockerCli(cluster, cli);
      const docker = (...args: readonly string[]): Promise<DockerResult> => client.run(args);
      const ok = (...args: readonly string[]): Promise<string> => client.ok(...args);
      const name = `box${CLIS.indexOf(cli)}`;
      const task = `${name}.1`;

      before(async () => {
        const flags = [
          "--name",
          name,
          "--env",
          "GREETING=hello",
          "--container-label",
          "tier=front",
        ];
        const where = ["--workdir", directory, "--restart-max-attempts", "3"];
        await ok("service", "create", "-d", ...flags, ...where, "host", "sh", "-c", PROGRAM);
        await client.shows(/./, "ps", "-q", "--filter", `name=${name}`);
      });
      after(() => client.removeServices(name));

      it("lists them with Docker's names and labels", async () => {
        const format = "{{.Names}} {{.Image}} {{.Status}} {{.Labels}}";
        const filter = "label=tier=front";
        const out = await ok("ps", "--no-trunc", "--filter", filter, "--format", format);
        expect(out).to.match(new RegExp(`^${name}\\.1\\.[0-9a-z]{25} host(:latest)? Up `));
        expect(out).to.include(`com.docker.swarm.service.name=${name}`);
        expect(await ok("ps", "-q", "--filter", `name=${name}`)).to.match(/^[0-9a-f]{12}\n$/);
      });

      it("lists only a manager's own with the label skein.containers=local", async () => {
        const listed = ["ps", "-q", "--filter", `name=${name}`];
        await ok("node", "update", "--label-add", "skein.containers=local", "manager-1");
        try {
          await client.shows(/^$/, ...listed);
          expect(await ok("inspect", "-f", "{{.State.Running}}", task)).to.equal("true\n");
          const now = String(Date.now() / 1000);
          const events = ["events", "--since", "1", "--until", now, "--format", "{{.Type}}"];
          const types = (await ok(...events)).split("\n");
          expect(types).to.include("service");
          if (cli === CLIS[0]) expect(types).not.to.include("container");
        } finally {
          await ok("node", "update", "--label-rm", "skein.containers", "manager-1");
        }
        await client.shows(/./, ...listed);
      });

      it("inspects one, and reports unknown names", async () => {
        const id = (await ok("ps", "-q", "--no-trunc", "--filter", `name=${name}`)).trim();
        const [shown] = JSON.parse(await ok("inspect", id));
        expect(shown).to.include({ Id: id, Path: "sh" });
        expect(shown.State).to.include({ Status: "running", Running: true });
        const none = await docker("inspect", "nosuch");
        expect(none.err).to.match(/Error: No such object: nosuch/);
        expect((await docker("exec", "nosuch", "ls")).err).to.match(/No such container: nosuch/);
      });

      it("shows its output and its processes", async () => {
        // stdout and stderr go to two files, which the node reads one after the other.
        const output = await until(60_000, "both streams", async () => {
          const ran = await docker("logs", task);
          return ran.out !== "" && ran.err !== "" ? ran : undefined;
        });
        expect(output).to.include({ out: "up hello\n", err: "warn\n" });
        const last = await docker("logs", "--tail", "1", "-t", task);
        expect(last.out + last.err).to.match(/^\d{4}-\S+Z (up hello|warn)\n$/);
        expect(await ok("top", task)).to.match(/UID +PID +PPID[^]*sh -c echo/);
        expect(await ok("stats", "--no-stream", task)).to.match(/\d+%.*MiB \/ /);
      });

      it("executes programs: both streams, standard input, exit code", async () => {
        const ran = await docker("exec", task, "sh", "-c", "pwd; echo $GREETING >&2; exit 5");
        expect(ran).to.deep.equal({ code: 5, out: `${directory}\n`, err: "hello\n" });
        const piped = await client.run(["exec", "-i", task, "wc", "-c"], "x".repeat(100_000));
        expect(piped).to.deep.equal({ code: 0, out: "100000\n", err: "" });
        expect((await docker("exec", "-e", "A=1", task, "sh", "-c", "echo $A")).out).to.equal(
          "1\n",
        );
        expect((await docker("exec", task, "no-such-program")).code).to.equal(127);
      });

      it("gives a program a terminal", async () => {
        expect(await ok("exec", "-t", task, "tty")).to.match(/^\/dev\/pts\/\d+\r\n$/);
      });

      it("copies files into its directory and out of it, and no others", async () => {
        const from = join(directory, "from");
        writeFileSync(from, "copied\n");
        await ok("cp", from, `${task}:there`);
        expect(readFileSync(join(directory, "there"), "utf8")).to.equal("copied\n");
        await ok("cp", `${task}:there`, join(directory, "back"));
        expect(readFileSync(join(directory, "back"), "utf8")).to.equal("copied\n");
        expect((await docker("cp", `${task}:/etc/passwd`, directory)).err).to.match(/outside of/);
      });

      it("pauses and unpauses one, and the cluster does not replace it", async () => {
        const shown = ["ps", "--filter", `name=${name}`, "--format", "{{.Status}}"];
        expect(await ok("pause", task)).to.equal(`${task}\n`);
        await client.shows(/^Up .* \(Paused\)\n$/, ...shown);
        expect((await docker("pause", task)).err).to.match(/is already paused/);
        expect((await docker("exec", task, "true")).err).to.match(/is paused, unpause .* before/);
        await client.shows(/Running .* "?paused, health/, "service", "ps", "--no-trunc", name);
        await ok("unpause", task);
        await client.shows(/^Up [^(]*\n$/, ...shown);
        expect((await docker("unpause", task)).err).to.match(/is not paused/);
        expect(await ok("exec", task, "echo", "again")).to.equal("again\n");
      });

      it("gives tasks of a service a terminal, or an input to type into", async () => {
        const shown = `shown${CLIS.indexOf(cli)}`;
        const typed = `typed${CLIS.indexOf(cli)}`;
        const where = ["-d", "--restart-condition", "none"];
        const program = ["host", "sh", "-c", "tty; sleep 1000"];
        await ok("service", "create", ...where, "--name", shown, "--tty", ...program);
        await client.shows(/^\/dev\/pts\/\d+\r\n$/, "service", "logs", "--raw", shown);
        expect((await docker("service", "logs", shown)).err).to.match(/only supported with --raw/);
        const read = "echo ready; read -r line; echo got $$line";
        const service = { image: "host", command: ["sh", "-c", read], stdin_open: true };
        const once = { ...service, deploy: { restart_policy: { condition: "none" } } };
        const file = join(directory, "typed.json");
        writeFileSync(file, JSON.stringify({ version: "3.8", services: { it: once } }));
        await ok("stack", "deploy", "-c", file, typed);
        await client.shows(/ready/, "service", "logs", `${typed}_it`);
        const output = await client.run(["attach", `${typed}_it.1`], "hello\n");
        expect(output.out).to.equal("got hello\n");
        await ok("stack", "rm", typed);
        await ok("service", "rm", shown);
      });

      it("stops one, tells its exit code, and the cluster replaces it", async () => {
        const id = (await ok("ps", "-q", "--filter", `name=${name}`)).trim();
        const waiting = docker("wait", id);
        await ok("stop", "-t", "5", id);
        expect((await waiting).out).to.equal("4\n");
        const own = ["--filter", `id=${id}`, "--format", "{{.Status}}"];
        await client.shows(/^Exited \(4\)/, "ps", "-a", ...own);
        const next = await client.shows(/./, "ps", "-q", "--filter", `name=${name}`);
        expect(next.trim())
          .to.match(/^[0-9a-f]{12}$/)
          .and.not.equal(id);
      });

      it("runs a single container: output, input, exit code and --rm", async () => {
        const output = await docker(
          "run",
          "--rm",
          "-e",
          "A=1",
          "host",
          "sh",
          "-c",
          "echo $A; exit 3",
        );
        expect(output).to.deep.equal({ code: 3, out: "1\n", err: "" });
        const piped = await client.run(
          ["run", "--rm", "-i", "host", "wc", "-c"],
          "x".repeat(100_000),
        );
        expect(piped).to.deep.equal({ code: 0, out: "100000\n", err: "" });
        expect(await ok("run", "--rm", "-t", "host", "tty")).to.match(/^\/dev\/pts\/\d+\r\n$/);
        const missing = await docker("run", "--rm", "host", "no-such-program");
        expect(missing).to.include({ code: 127 });
        expect(await ok("ps", "-aq", "--filter", "name=wc_")).to.equal("");
      });

      it("gives a single container mounts, volumes and a read-only root", async () => {
        const volume = `kept-${name}`;
        const mounts = ["-v", `${directory}:/data:ro`, "-v", `${volume}:/kept`, "--read-only"];
        const program = "echo kept > /kept/it; touch /data/x || touch /usr/x || cat /kept/it";
        const ran = await docker("run", "--rm", ...mounts, "host", "sh", "-c", program);
        expect(ran).to.include({ code: 0, out: "kept\n" });
        expect(ran.err).to.match(/\/data\/x.*Read-only[^]*\/usr\/x.*Read-only/);
        await ok("volume", "rm", volume);
      });

      it("finds, stops, restarts and removes a detached container by name", async () => {
        const item = `one-${name}`;
        const program = "echo began; exec sleep 1000";
        await ok("run", "-d", "--name", item, "host", "sh", "-c", program);
        expect(await ok("ps", "--filter", `name=${item}`, "--format", "{{.Names}}")).to.equal(
          `${item}\n`,
        );
        const again = await docker("run", "-d", "--name", item, "host", "true");
        expect(again.err).to.match(/name "\/one-box\d" is already in use/);
        expect(await ok("exec", item, "echo", "in it")).to.equal("in it\n");
        await ok("stop", "-t", "5", item);
        await ok("start", item);
        await client.shows(/^began\nbegan\n$/, "logs", item);
        await ok("rm", "-f", item);
        expect((await docker("logs", item)).err).to.match(/No such container/);
      });

      it("refuses rm of a running task, with the reason", async () => {
        expect((await docker("rm", task)).err).to.match(/container is running/);
      });
    });
  }
});
