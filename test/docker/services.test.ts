/** Creates every kind of service with the unmodified docker CLI, against real processes. */
import { chmodSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { TaskNamespaces } from "@skein/worker/engine/mounts/namespaces";
import { expect } from "chai";
import { DockerCli } from "../support/docker-cli.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { createSelfSigned, requestTls } from "../support/tls.ts";
import { requestUdp } from "../support/udp.ts";
import { timeUntil } from "../support/wait.ts";

const WAIT_MS = 60_000;

describe("docker CLI: kinds of services", function () {
  this.timeout(180_000);
  const cluster = new LocalCluster("docker-services");
  before(() => cluster.up(1, 3));
  after(() => cluster.down());

  const client = new DockerCli(cluster);
  const docker = (...args: readonly string[]): Promise<string> => client.ok(...args);
  const ps = (service: string, format: string): Promise<string> =>
    docker("service", "ps", service, "--no-trunc", "--format", format);

  it("runs a global service on every node that takes tasks", async () => {
    const out = await docker(
      "service",
      "create",
      "--name",
      "agent",
      "--mode",
      "global",
      "host",
      "sleep",
      "600",
    );
    expect(out).to.include("converged");
    const nodes = (await ps("agent", "{{.Node}}")).trim().split("\n");
    expect(nodes.sort()).to.deep.equal(["worker-1", "worker-2", "worker-3"]);
    expect(await docker("service", "ls", "--format", "{{.Mode}} {{.Replicas}}")).to.include(
      "global 3/3",
    );
  });

  it("runs a job to its end", async () => {
    const flags = ["--mode", "replicated-job", "--replicas", "3", "--max-concurrent", "2"];
    const out = await docker("service", "create", "--name", "job", ...flags, "host", "true");
    expect(out).to.include("job complete");
    const listed = await docker("service", "ls", "--format", "{{.Name}} {{.Replicas}}");
    expect(listed).to.include("job 0/2 (3/3 completed)");
    expect((await ps("job", "{{.DesiredState}}")).trim().split("\n")).to.have.length(3);
  });

  it("waits for a health check, and replaces what stops passing it", async () => {
    const directory = taskDirectory("healthy");
    const file = join(directory, "healthy");
    const health = ["--health-cmd", `test -f ${file}`, "--health-interval", "1s"];
    const flags = [...health, "--health-retries", "2", "--health-start-period", "60s"];
    await docker("service", "create", "-d", "--name", "checked", ...flags, "host", "sleep", "600");
    await timeUntil(WAIT_MS, "it starts", async () =>
      (await ps("checked", "{{.CurrentState}}")).startsWith("Starting"),
    );
    writeFileSync(file, "");
    await timeUntil(WAIT_MS, "it runs", async () =>
      (await ps("checked", "{{.CurrentState}}")).startsWith("Running"),
    );
    rmSync(file);
    await timeUntil(WAIT_MS, "it failed", async () =>
      (await ps("checked", "{{.Error}}")).includes("unhealthy: 2 checks failed in a row"),
    );
    await docker("service", "rm", "checked");
    rmSync(directory, { recursive: true });
  });

  it("gives a task files, volumes and names of its own", async function () {
    const { unsupportedReason: missing } = new TaskNamespaces();
    if (missing !== undefined) skip(this, missing);
    writeFileSync(join(cluster.stateDir, "page"), "hello\n");
    chmodSync(join(cluster.stateDir, "page"), 0o666); // Only the mount prevents writes.
    const flags = [
      ...["--mount", `type=bind,src=${join(cluster.stateDir, "page")},dst=/srv/site/page,ro`],
      ...["--mount", "type=volume,src=notes,dst=/srv/notes", "--mount", "type=tmpfs,dst=/srv/tmp"],
      ...["--read-only", "--init", "--host", "db:10.0.0.9", "--dns", "192.0.2.1"],
      ...["--mode", "replicated-job", "--constraint", "node.hostname==worker-1"],
    ];
    const script =
      "cat /srv/site/page; echo x >>/srv/notes/all; wc -l </srv/notes/all; echo x >/srv/tmp/x; " +
      "head -qn 1 /etc/hosts /etc/resolv.conf; touch /srv/site/page 2>&1 || true";
    const seen = async (name: string): Promise<readonly string[]> => {
      await docker("service", "create", "--name", name, ...flags, "host", "sh", "-c", script);
      return (await docker("service", "logs", "--raw", name)).trim().split("\n");
    };
    const names = ["10.0.0.9 db", "nameserver 192.0.2.1"];
    expect(await seen("notes-1")).to.include.members(["hello", "1", ...names]);
    const rejected = "touch: cannot touch '/srv/site/page': Read-only file system";
    expect(await seen("notes-2")).to.include.members(["hello", "2", ...names, rejected]);
    const there = await cluster.request("GET /volumes", { node: cluster.node("worker-1") });
    expect(there.body).to.have.nested.property("Volumes[0].Name", "notes");
    expect(await docker("volume", "create", "kept")).to.equal("kept\n");
    expect(await docker("volume", "ls", "--quiet")).to.equal("kept\n");
    expect(await docker("volume", "rm", "kept")).to.equal("kept\n");
  });

  it("publishes UDP ports, in ingress and host mode", async () => {
    const program = `require("dgram").createSocket("udp4").on("message", function (m, from) {
      this.send(process.env.SKEIN_TASK_SLOT + m, from.port, from.address) }).bind(5300)`;
    const run = ["host", process.execPath, "-e", program];
    const mesh = "5353:5300/udp";
    const own = "published=5354,target=5300,protocol=udp,mode=host";
    await docker("service", "create", "--name", "echo", "--replicas", "2", "-p", mesh, ...run);
    await docker("service", "create", "--name", "own", "--mode", "global", "-p", own, ...run);
    const responses = new Set<string>();
    await timeUntil(WAIT_MS, "both tasks answer", async () => {
      responses.add(await requestUdp("127.0.0.1", 5353, "!"));
      return responses.has("1!") && responses.has("2!");
    });
    const node = await docker("node", "inspect", "worker-2", "--format", "{{.Status.Addr}}");
    await timeUntil(WAIT_MS, "the node's own task answers", async () =>
      (await requestUdp(node.trim(), 5354, "?")).endsWith("?"),
    );
    await docker("service", "rm", "echo", "own");
  });

  it("shows a secret as the certificate of a port, and its new value", async () => {
    const put = async (verb: string): Promise<string> => {
      const file = join(cluster.stateDir, "shop.pem");
      const { key, pem } = await createSelfSigned("shop.example");
      writeFileSync(file, pem);
      if (verb === "create") await docker("secret", "create", "shop.pem", file);
      else await cluster.skein("secret", "update", "shop.pem", file);
      return key;
    };
    const first = await put("create");
    const program = `require("http").createServer((request, response) =>
      response.end(request.headers["x-forwarded-proto"])).listen(8443)`;
    const flags = ["--name", "shop", "--label", "skein.tls=shop.pem", "-p", "8443:8443"];
    await docker("service", "create", ...flags, "host", process.execPath, "-e", program);
    await timeUntil(WAIT_MS, "the certificate is shown", async () => {
      const { key, text } = await requestTls("127.0.0.1", 8443, "shop.example");
      return key === first && text.endsWith("https");
    });
    const second = await put("update");
    await timeUntil(WAIT_MS, "the new one is shown", async () => {
      return (await requestTls("127.0.0.1", 8443, "shop.example")).key === second;
    });
    await docker("service", "rm", "shop");
  });

  it("explains a pending task, plans a service and shows a timeline", async () => {
    const constraint = ["--constraint", "node.labels.zone in (x, y)"];
    await docker(
      "service",
      "create",
      "-d",
      "--name",
      "picky",
      ...constraint,
      "host",
      "sleep",
      "600",
    );
    await timeUntil(WAIT_MS, "the reason is there", async () =>
      (await ps("picky", "{{.Error}}")).includes("scheduling constraints not satisfied on 3 nodes"),
    );
    expect(await cluster.skein("explain", "picky.1")).to.match(
      /worker-1 +does not meet node\.labels\.zone in \(x, y\)/,
    );
    expect(await cluster.skein("plan", "--name", "p", "--replicas", "2", "host", "x")).to.include(
      "create p: 2 tasks added, 0 replaced, 0 removed",
    );
    expect(await cluster.skein("timeline", "picky")).to.include("service picky  create");
    await docker("node", "update", "--label-add", "zone=y", "worker-2");
    await timeUntil(WAIT_MS, "it found its node", async () =>
      (await ps("picky", "{{.Node}} {{.CurrentState}}")).startsWith("worker-2 Running"),
    );
  });
});
