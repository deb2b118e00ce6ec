/**
 * The API over TCP. Only holders of a client certificate can administer the cluster, with skein or
 * an unmodified docker. Every write is recorded in the audit log.
 */
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { type RequestOptions, request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { API_ROUTES } from "@skein/common/api/routes";
import { SHOWN_RESPONSES } from "@skein/common/api/shown/responses";
import { skip } from "@skein/common/system/skip.testing";
import { requestJoinCertificate } from "@skein/common/system/tls/ca-client";
import { expect } from "chai";
import { readCliVersion } from "../support/docker-cli.ts";
import { Machine } from "../support/machine.ts";
import { until } from "../support/wait.ts";

const SKEIN = fileURLToPath(new URL("../../packages/cli/dist/skein.mjs", import.meta.url));
const PORT = 2376;

describe("the API over TCP", function () {
  this.timeout(90_000);
  const machine = new Machine(1);
  const home = mkdtempSync(join(tmpdir(), "skein-home-"));
  const certificates = join(home, "skein", "contexts", "laptop");
  const host = `${machine.address}:${PORT}`;
  const env = { ...process.env, HOME: home, XDG_CONFIG_HOME: home, DOCKER_CONFIG: home };
  const skein = (...args: readonly string[]) => run(process.execPath, [SKEIN, ...args], env);

  before(async () => {
    await machine.start();
    const body = { AdvertiseAddr: machine.address, ApiPort: PORT };
    const created = await machine.request("POST /swarm/init", { body });
    expect(created.status, String(created.message)).to.equal(200);
    await until(30_000, "an authority", async () => {
      return (await machine.request("GET /swarm")).status === 200;
    });
  });
  after(async () => {
    await machine.remove();
    rmSync(home, { recursive: true, force: true });
  });

  it("creates a context whose key only its user can read", async () => {
    const created = await skein("--host", machine.socket, "context", "create", "laptop");
    expect(created.code, created.text).to.equal(0);
    expect(created.text).to.include(`tcp://${host}`);
    expect(statSync(join(certificates, "key.pem")).mode & 0o777).to.equal(0o600);
  });

  it("serves skein, by the certificate that it finds for the address", async () => {
    const listed = await skein("--host", `tcp://${host}`, "node", "ls");
    expect(listed.text).to.include(machine.name);
  });

  it("serves docker --tlsverify and a docker context, as create says", async function () {
    if (readCliVersion("docker") === "") skip(this, "it needs the docker CLI");
    const docker = (...args: readonly string[]) => {
      return run("docker", args, { ...env, DOCKER_CERT_PATH: certificates });
    };
    const listed = await docker("--tlsverify", "-H", `tcp://${host}`, "node", "ls");
    expect(listed.text).to.include(machine.name);
    const file = (kind: string) => `${kind}=${join(certificates, `${kind}.pem`)}`;
    const where = `host=tcp://${host},${["ca", "cert", "key"].map(file).join(",")}`;
    const created = await docker("context", "create", "far", "--docker", where);
    expect(created.code, created.text).to.equal(0);
    const written = await docker("--context", "far", "config", "create", "motd", "/etc/hostname");
    expect(written.code, written.text).to.equal(0);
  });

  it("rejects a node's certificate, a missing certificate, and plain HTTP", async () => {
    const read = (name: string) => readFileSync(join(machine.directory, "identity", name));
    const node = { cert: read("node.crt"), key: read("node.key") };
    expect(await get(host, node)).to.match(/^403 .*client/);
    expect(await get(host, {})).to.match(/^403 .*certificate/);
    const plain = await run("curl", ["-sS", "--max-time", "5", `http://${host}/info`], env);
    expect(plain.code).not.to.equal(0);
    const { bytes } = await machine.request("GET /metrics");
    const refused = /skein_api_clients_refused_total\{[^}]*\} (\d+)/.exec(bytes.toString());
    expect(Number(refused?.[1])).to.be.at.least(2);
  });

  it("issues no node's certificate to a client", async () => {
    const read = (name: string) => readFileSync(join(certificates, name));
    const asked = { method: "POST", path: "/skein/v1/ca" };
    const response = await get(host, { cert: read("cert.pem"), key: read("key.pem"), ...asked });
    expect(response).to.match(/^403 .*only managers may request one/);
  });

  it("records each write and its author in the audit log", async () => {
    await skein("--host", `tcp://${host}`, "config", "create", "greeting", "/etc/hostname");
    const shown = await skein("--host", machine.socket, "audit", "--json");
    const lines = JSON.parse(shown.text) as { who: string; action: string; status: number }[];
    const output = lines.map(({ who, action, status }) => `${who} ${action} ${status}`);
    expect(output).to.include("client laptop config-create 201");
    expect(output).to.include(`socket of uid ${process.getuid?.()} client-create 201`);
  });

  it("connects to the current context, unless a flag names another cluster", async () => {
    expect((await skein("context", "use", "nope")).text).to.include("context not found");
    expect((await skein("context", "use", "laptop")).code).to.equal(0);
    expect((await skein("context", "ls", "--local")).text).to.match(/laptop \* +tcp:/);
    expect((await skein("swarm", "update", "--name", "shop")).text).to.include("updated");
    expect((await skein("status")).text).to.match(/^Cluster shop\b/);
    expect((await skein("down")).text).to.match(/context laptop .* not a local cluster/);
    expect((await skein("--cluster", "default", "ls")).code).to.equal(1);
    await skein("context", "use", "default");
    expect((await skein("context", "show")).text).to.equal("default\n");
  });

  describe("with a read-only certificate", () => {
    const PASSWORD = "hunter2-hunter2";
    const read = (name: string) => readFileSync(join(certificates, "../viewer", name));
    const send = (options: RequestOptions) => {
      return get(host, { cert: read("cert.pem"), key: read("key.pem"), ...options });
    };
    const subjects: Record<string, string> = { services: "web", configs: "web", at: "services" };

    before(async () => {
      const created = await skein(
        "--context",
        "laptop",
        "context",
        "create",
        "viewer",
        "--read-only",
      );
      expect(created.code, created.text).to.equal(0);
      const Data = Buffer.from(PASSWORD).toString("base64");
      await machine.request("POST /configs/create", { body: { Name: "web", Data } });
      const admin = ["--context", "laptop", "service"];
      const flags = ["--detach", "--name", "web", "--log-opt", "env=DB", "-e", `DB=${PASSWORD}`];
      await skein(
        ...admin,
        "create",
        ...flags,
        "host",
        "sh",
        "-c",
        "printf 'hello\\n\\033[2Jbye\\n'; exec sleep 600",
      );
      await skein(...admin, "update", "--detach", "--env-add", `OTHER=${PASSWORD}`, "web");
      const task = await until(60_000, "the updated task runs", async () => {
        const { bytes } = await machine.request("GET /tasks");
        const tasks: ReturnType<typeof JSON.parse>[] = JSON.parse(bytes.toString());
        return tasks.find((found) => {
          return found.Status.State === "running" && found.Spec.ContainerSpec.Env.length === 2;
        });
      });
      const container = task.Status.ContainerStatus.ContainerID;
      Object.assign(subjects, { tasks: task.ID, containers: container, nodes: task.NodeID });
    });

    it("is told why it gets no join token", async () => {
      const { code, text } = await skein("--context", "viewer", "swarm", "join-token", "worker");
      expect(code, text).to.equal(1);
      expect(text).to.include("hidden from read-only clients").and.not.include("--token");
    });

    it("denies every route that is not listed, and shows no confidential value", async () => {
      const shown = new Map<string, string>();
      for (const { method, path } of API_ROUTES) {
        const endpoint = `${method} ${path}`;
        const subject = subjects[/(\w+)\/\{/.exec(path)?.[1] ?? ""] ?? "web";
        const now = Date.now();
        const query =
          {
            logs: path.startsWith("/skein/") ? "?names=web" : "?stdout=1&details=1",
            stats: "?stream=0",
            events: `?since=1&until=${now / 1000}`,
          }[path.split("/").at(-1) ?? ""] ?? (path.includes("/at/") ? `?time=${now}` : "");
        const url = `${path.replace(/\{\w+\}/, subject)}${query}`;
        // This stream never ends.
        if (path === "/skein/v1/live") continue;
        const response = await send({ method, path: url });
        if (endpoint in SHOWN_RESPONSES) shown.set(endpoint, response);
        else expect(response, endpoint).to.match(/^403 /);
      }
      for (const [endpoint, response] of shown) {
        expect(response, endpoint).to.match(/^(200|404) /);
        for (const text of [PASSWORD, Buffer.from(PASSWORD).toString("base64"), "SWMTKN"]) {
          expect(response, endpoint).not.to.include(text);
        }
      }
      for (const path of ["/services", "/tasks/{id}", "/containers/{id}/json"]) {
        expect(shown.get(`GET ${path}`), path).to.include('"OTHER="');
      }
      expect(shown.get("GET /configs/{id}")).to.include('"Data":""');
      expect(shown.get("GET /skein/v1/history/{id}")).to.include("Env");
      const upgrade = { connection: "Upgrade", upgrade: "tcp" };
      const attach = { method: "POST", path: `/containers/${subjects["containers"]}/attach` };
      expect(await send({ ...attach, headers: upgrade })).to.match(/^403 /);
    });

    it("serves the commands that read, and explains and audits a denied write", async () => {
      const viewer = (...args: string[]) => skein("--context", "viewer", ...args);
      expect((await viewer("status")).text).to.include("web");
      expect((await viewer("logs", "web")).text).to.include("hello");
      expect((await viewer("context", "ls")).text).to.match(/viewer .* read-only/);
      expect((await viewer("scale", "web=2")).text).to.include("certificate is read-only");
      expect((await viewer("audit", "--json")).text).to.match(
        /"who":"client viewer","method":"POST","action":"service-update","name":"\w+","status":403/,
      );
    });

    it("filters logs and names their tasks, and passes a program's bytes to a pipe", async () => {
      const logs = (...args: string[]) => skein("--context", "viewer", "logs", ...args, "web");
      expect((await logs("--grep", "^hel")).text).to.match(/^(web\.1\S*@host-1 +\| hello\n)+$/);
      expect((await logs("--raw", "--grep", "bye")).text).to.include("\u001b[2Jbye\n");
    });

    it("cannot forge a line of the audit log, nor can a node's name forge one", async () => {
      const forged = "x\nFORGED\u001b[31m\u009b\u202e";
      const path = `/configs/${encodeURIComponent(forged)}`;
      expect(await send({ method: "DELETE", path })).to.match(/^403 /);
      const { Worker: token } = await machine.tokens();
      const remote = `${machine.address}:2377`;
      const joined = await requestJoinCertificate({
        remote,
        token,
        name: forged,
        addresses: [],
        availability: "drain",
      });
      expect(joined.ok, JSON.stringify(joined)).to.equal(true);
      const commands = ["audit", "audit --json", "status", "node ls"];
      const shown = await Promise.all(commands.map((one) => machine.skein(...one.split(" "))));
      shown.push(await run("docker", ["-H", `unix://${machine.socket}`, "node", "ls"], env));
      expect(shown[0]?.text).to.include("x\\nFORGED\\x1b[31m\\x9b\\u202e");
      for (const table of shown.slice(2)) expect(table.text).to.include("x\\nFORGED");
      const file = readFileSync(join(machine.directory, "audit.log"), "utf8");
      for (const text of [...shown.map((one) => one.text), file, machine.output()]) {
        expect(text).not.to.match(/^FORGED|[^\P{Cc}\n]|\p{Bidi_Control}/mu);
      }
    });

    it("has a subject that releases without read-only clients refuse", () => {
      expect(new X509Certificate(read("cert.pem")).subject).not.to.include("OU=skein-client");
    });
  });

  it("rejects a revoked certificate", async () => {
    await skein("--context", "laptop", "context", "create", "lost");
    const file = (kind: string) => readFileSync(join(certificates, "../lost", `${kind}.pem`));
    const pair = { cert: file("cert"), key: file("key") };
    expect(await get(host, pair)).to.match(/^200 /);
    const removed = await skein("--host", machine.socket, "context", "rm", "lost");
    expect(removed.code, removed.text).to.equal(0);
    expect(await get(host, pair)).to.match(/^403 .*revoked/);
  });
});

interface Ran {
  readonly code: number;
  readonly text: string;
}

function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<Ran> {
  return new Promise((resolve) => {
    execFile(program, [...args], { env }, (error, out, err) => {
      resolve({ code: error === null ? 0 : Number(error.code ?? 1), text: `${out}${err}` });
    });
  });
}

/** Returns the status and body of a request (`GET /info` by default), or the connection error. */
function get(host: string, asked: RequestOptions) {
  return new Promise<string>((resolve) => {
    const options = { ...asked, rejectUnauthorized: false, agent: false };
    const outgoing = request(`https://${host}/info`, options, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve(`${response.statusCode} ${text}`));
    });
    outgoing.on("error", (error) => resolve(error.message));
    outgoing.end();
  });
}
