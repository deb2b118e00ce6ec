/**
 * A marker is planted in each kind of variable, argument, health check, template and key file, in
 * labels and in a command's first word. No printed change, alert or problem may show one, and
 * nothing that a read-only client or link gets. Each field of a real response must have a rule.
 */
import { execFile } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import { createServer, get as getPlain, type IncomingMessage } from "node:http";
import { get } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { serveDashboard } from "@skein/cli/dashboard/serve";
import type { ReadOnlyCall } from "@skein/cli/dashboard/shown-to-link";
import { MACHINE_PARTS } from "@skein/common/api/machine-info";
import type { ApiTask } from "@skein/common/api/objects";
import { SHOWN_RESPONSES } from "@skein/common/api/shown/responses";
import { expect } from "chai";
import { WebSocket } from "ws";
import { findFreePort } from "../support/free-port.ts";
import { Machine } from "../support/machine.ts";
import { expectEveryFieldDecided } from "../support/shown-fields.ts";
import { until } from "../support/wait.ts";

const SKEIN = fileURLToPath(new URL("../../packages/cli/dist/skein.mjs", import.meta.url));
const LIMIT_MS = 60_000;
const API_PORT = 2376;
/** Begins every planted value. Four characters of it would be too many to leave at a cut. */
const MARKER = "ZQXJ";
/** Read-only clients see labels and the names of secrets. No printed change or link does. */
const LABEL_MARKER = "LABELLED";

/** The check fails once there is a file `sick`. Its output is cut in the middle of `LONG`. */
const CHECK =
  "test ! -e $$HOME_DIR/sick && exit; echo refused $$PLAIN $$FROM_FILE $${URL##*:}; " +
  "cat $$SKEIN_SECRETS_DIR/key; echo $$LONG the end; exit 1 # ${CHECK}";
const COMPOSE = `
x-shared: &shared
  PLAIN: \${PLAIN}
services:
  db:
    image: host
    entrypoint: [sh, -c, "echo started; exec sleep 600", "\${ENTRYPOINT}"]
    command: --requirepass \${ARGUMENT}
    env_file: db.env
    environment:
      <<: *shared
      URL: postgres://app:\${URL}@shop_db/shop
      LONG: \${LONG}
      HOME_DIR: \${HOME_DIR}
      OWN_NAME: shop_db.1
    secrets: [key]
    configs: [settings]
    labels: ["token=\${LABEL}"]
    healthcheck: { test: ${JSON.stringify(CHECK)}, interval: 200ms, timeout: 30s, retries: 1 }
    deploy:
      labels: { token: "\${LABEL}" }
      update_config: { monitor: 0s }
secrets:
  key: { file: key.txt }
configs:
  settings: { content: "\${CONFIG}" }
`;

describe("confidential values", function () {
  this.timeout(180_000);
  const machine = new Machine(1);
  const home = fs.mkdtempSync(join(tmpdir(), "skein-home-"));
  const alerts: string[] = [];
  const receiver = createServer((request, response) => {
    void text(request)
      .then((body) => alerts.push(body))
      .finally(() => response.end());
  });

  function write(files: Readonly<Record<string, string>>): void {
    for (const [path, data] of Object.entries(files)) {
      fs.mkdirSync(dirname(join(home, path)), { recursive: true });
      fs.writeFileSync(join(home, path), data);
    }
  }

  function writeVersion(version: number): void {
    const names = ["PLAIN", "ENTRYPOINT", "ARGUMENT", "URL", "CHECK", "CONFIG"];
    const lines = names.map((name) => `${name}=${MARKER}-${name.toLowerCase()}-${version}`);
    lines.push(`LONG=${MARKER.repeat(200)}`, `LABEL=${LABEL_MARKER}-${version}`);
    write({
      "compose.yml": COMPOSE,
      ".env": `${lines.join("\n")}\nHOME_DIR=${home}\n`,
      "db.env": `FROM_FILE=${MARKER}-file-${version}\n`,
      "key.txt": `${MARKER}-first-${version}\n${MARKER}-second-${version}\n`,
    });
  }

  /** Returns all that the command printed. `line` has no word with a space. */
  function skein(line: string, ...more: readonly string[]): Promise<string> {
    const host = `unix://${machine.socket}`;
    const env = { ...process.env, XDG_CONFIG_HOME: home, SKEIN_HOST: host, NO_COLOR: "1" };
    const args = [SKEIN, ...line.split(" "), ...more];
    return new Promise((resolve) => {
      execFile(process.execPath, args, { env, cwd: home }, (_, out, err) => resolve(out + err));
    });
  }

  /** `evidence` shows that the output was produced, and has reached the place of a marker. */
  function expectClean(what: string, output: string, ...evidence: readonly string[]): void {
    expect(evidence, what).not.to.deep.equal([]);
    for (const part of evidence)
      expect(output, `${what}: ${output.slice(0, 2000)}`).to.include(part);
    const at = output.search(`${MARKER}|${btoa(MARKER).slice(0, 5)}`);
    expect(at, `${what}: ${output.slice(Math.max(0, at - 200), at + 100)}`).to.equal(-1);
  }

  async function expectCleanChange(line: string, ...evidence: readonly string[]): Promise<void> {
    const output = await skein(line);
    expectClean(line, output, ...evidence);
    expect(output, line).not.to.include(LABEL_MARKER);
  }

  async function listTasks(service: string): Promise<readonly ApiTask[]> {
    const query = { filters: JSON.stringify({ service: [service] }) };
    return JSON.parse(String((await machine.request("GET /tasks", { query })).bytes));
  }

  before(async () => {
    fs.chmodSync(home, 0o755);
    await Promise.all([machine.start(), once(receiver.listen(0, "127.0.0.1"), "listening")]);
    const body = { AdvertiseAddr: machine.address, ApiPort: API_PORT };
    expect((await machine.request("POST /swarm/init", { body })).status).to.equal(200);
    await until(
      LIMIT_MS,
      "a cluster",
      async () => (await machine.request("GET /swarm")).status === 200,
    );
    const { port } = receiver.address() as AddressInfo;
    await skein(`alert add --delay 1s http://127.0.0.1:${port}/${MARKER}`);
    expect(await skein("context create viewer --read-only")).to.include("tcp://");
  });
  after(async () => {
    receiver.close();
    await machine.remove();
    fs.rmSync(home, { recursive: true, force: true });
  });

  it("are in no printed change of a stack", async () => {
    writeVersion(1);
    await expectCleanChange("deploy shop", "shop_db");
    writeVersion(2);
    await expectCleanChange("deploy --plan shop", "variable PLAIN changed", "command changed");
    await expectCleanChange("deploy shop", "variable FROM_FILE changed");
    const diff = ["+      PLAIN: (changed)", "+    command: (changed)", "+      test: (changed)"];
    await expectCleanChange("stack diff shop", ...diff, "+      token: (changed)", "image: host");
    await expectCleanChange("stack diff --json shop", '"LONG":"(hidden)"');
    await expectCleanChange("stack history --json shop", '"PLAIN":"(hidden)"');
    const changes = ["PLAIN changed", "Args: changed", "Test: changed", "Labels.token: changed"];
    await expectCleanChange("service history shop_db", ...changes);
    await expectCleanChange("service history --json shop_db", "PLAIN changed");
    await expectCleanChange("stack rollback shop", "variable URL changed");
    expect(await skein("service inspect shop_db")).to.include(`PLAIN=${MARKER}-plain-1`);
  });

  it("are in no printed change of a service", async () => {
    const run = (version: number): string =>
      `run --update --detach --name tick --workdir / --env-file db.env -e A=${MARKER}-${version} ` +
      `--label b=${LABEL_MARKER}${version} --health-cmd true;#${MARKER}${version} ` +
      `--limit-pids ${version}00 -- tail -f /dev/null ${MARKER}${version}`;
    await skein(run(1));
    const changes = ["Env: A changed\n", "Args: changed", "Test: changed", "Pids: 100 -> 200"];
    await expectCleanChange(run(2), ...changes);
    await expectCleanChange(`plan --service tick -e B=${MARKER}-new`, "B added");
    await expectCleanChange(`plan --json --service tick -e B=${MARKER}-new`, "B added");
    await machine.request("DELETE /services/tick");
  });

  it("are masked in the output that a failure quotes, but not in the logs", async () => {
    const Data = btoa(`${MARKER}-secret\n`);
    await machine.request("POST /secrets/create", { body: { Name: "token", Data } });
    const run = `run --name crash --workdir / --secret token -e A=${MARKER}-variable -- sh -c`;
    const script = 'echo "Error: $A $(cat $SKEIN_SECRETS_DIR/token)!"; exit 1';
    expectClean("run", await skein(run, script), "Error: ******** ********!");
    const status = await until(LIMIT_MS, "the problem", async () => {
      const printed = await skein("status");
      return printed.includes("Error:") && printed;
    });
    expectClean("status", status, "Error: ******** ********!");
    expectClean("a reader's status", await skein("--context viewer status"), "crash");
    expect(await skein("logs crash")).to.include(`Error: ${MARKER}-variable ${MARKER}-secret!`);
    await machine.request("DELETE /services/crash");
  });

  it("are masked in a check's output if only the node knows them", async () => {
    write({ "app/.env": `A=${MARKER}-dotenv\n` });
    await skein(
      "run --detach --name app --bundle app --container-label skein.dotenv=true " +
        "--health-interval 200ms --health-retries 1 --health-cmd",
      ...["echo refused $A; exit 1", "--", "sleep", "600"],
    );
    const error = await until(LIMIT_MS, "the error", async () => {
      return (await listTasks("app")).find(({ Status }) => Status.Err?.includes("refused"));
    });
    expectClean("the error", error.Status.Err ?? "", "refused ********");
    await machine.request("DELETE /services/app");
  });

  it("are masked in alerts, problems and task errors", async () => {
    write({ sick: "" });
    const masked =
      "refused ******** ******** ********@shop_db/shop ******** ********…******** the end";
    const alert = await until(LIMIT_MS, "the alert", () => {
      return alerts.find((body) => body.includes("refused") && body.includes("shop_db"));
    });
    expectClean("alerts", alerts.join(), "refused ********");
    expect(alert).to.include("skein logs shop_db");
    for (const line of ["ps --no-trunc shop_db", "timeline"]) {
      expectClean(line, await skein(line), masked);
    }
    for (const line of ["status", "explain shop_db"])
      expectClean(line, await skein(line), "shop_db");
  });

  it("are in no error about a command's first word or a template", async () => {
    const createTemplate = async (kind: "Secret" | "Config", data: string) => {
      const body = { Name: LABEL_MARKER, Data: btoa(data), Templating: { Name: "golang" } };
      const created = await machine.request(`POST /${kind.toLowerCase()}s/create`, { body });
      const { ID } = Object(created.body);
      const File = { Name: "file", UID: "0", GID: "0", Mode: 0o444 };
      const reference = { File, [`${kind}ID`]: ID, [`${kind}Name`]: LABEL_MARKER };
      return { Args: ["true"], [`${kind}s`]: [reference] };
    };
    const remedy = "set variables with environment";
    const cases = [
      ["url", { Args: [`URL=https://${MARKER}@db`] }, remedy],
      ["quoted", { Args: [`redis-server ${MARKER}`] }, "each argument as a separate word"],
      ["secret", await createTemplate("Secret", `{{secret "${MARKER}"}}`), "names a secret that"],
      ["config", await createTemplate("Config", `{{.${MARKER}}}`), "has an unknown template"],
    ] as const;
    // The services stay, so that the next tests look for their markers too.
    for (const [Name, process, expected] of cases) {
      const ContainerSpec = { Image: "host", Dir: "/", ...process };
      const TaskTemplate = { ContainerSpec, RestartPolicy: { Condition: "none" } };
      await machine.request("POST /services/create", { body: { Name, TaskTemplate } });
      const error = await until(LIMIT_MS, Name, async () => (await listTasks(Name))[0]?.Status.Err);
      expectClean(Name, error, expected);
    }
    const run = "run --name assigned --workdir / --restart-condition none --";
    expectClean("run", await skein(run, `API_TOKEN=${MARKER}`, "node", "app.js"), remedy);
    expectClean("status", await skein("status"), "API_TOKEN=********", remedy);
  });

  it("are in no response to a read-only client", async () => {
    fs.rmSync(join(home, "sick"));
    write({
      "image/Dockerfile":
        `FROM scratch\nCOPY Dockerfile /\nENV A=${MARKER}\nENTRYPOINT ["a", "${MARKER}"]\n` +
        `CMD ["${MARKER}"]\nHEALTHCHECK CMD ${MARKER}\n`,
    });
    expect(await skein("build -t picture image")).to.include("picture");
    const DriverOpts = { type: "cifs", device: "//files/a", o: `password=${MARKER}` };
    await machine.request("POST /volumes/create", { body: { Name: "files", DriverOpts } });
    const alone = { Image: "host", Cmd: ["true", MARKER], Env: [`A=${MARKER}`] };
    await machine.request("POST /containers/create", { query: { name: "alone" }, body: alone });
    const tasks = await listTasks("shop_db");
    const task = tasks.find(({ Status }) => Status.Err?.includes("refused"));
    const container = await until(LIMIT_MS, "a running task", async () => {
      const running = (await listTasks("shop_db")).find(({ Status }) => Status.State === "running");
      return running?.Status.ContainerStatus?.ContainerID;
    });
    const configs = JSON.parse(String((await machine.request("GET /configs")).bytes));
    const subjects: Readonly<Record<string, string | undefined>> = {
      services: "shop_db",
      history: "shop_db",
      explain: "shop_db",
      tasks: task?.ID,
      containers: container,
      nodes: task?.NodeID,
      machines: task?.NodeID,
      configs: configs[0].ID,
      networks: "shop_default",
      images: "picture",
      volumes: "files",
      at: "tasks",
    };

    const check = async (route: ReadOnlyRoute, url: string, evidence: readonly string[]) => {
      const [method = ""] = route.split(" ");
      const shown = await readResponse(await requestAsViewer(method, url), evidence);
      expectClean(route, `status ${shown.status}: ${shown.body}`, ...evidence);

      const rule = SHOWN_RESPONSES[route];
      if (rule === "unfiltered") return;
      const full = await readResponse(await requestAsAdministrator(url), ['"traffic"']);
      expect(full.status, url).to.equal(shown.status);
      if (full.status !== 200) return;
      for (const line of full.body.trim().split("\n")) expectEveryFieldDecided(url, line, rule);
    };
    for (const route of Object.keys(SHOWN_RESPONSES) as ReadOnlyRoute[]) {
      const [, path = ""] = route.split(" ");
      const url = path.replace(/(\w+)\/\{\w+\}/, (_, kind) => `${kind}/${subjects[kind]}`);
      await check(route, url + chooseQuery(path), EVIDENCE[route]);
    }
    for (const [route, url] of listOtherForms()) await check(route, url, OK);
  });

  function requestAsViewer(method: string, path: string): Promise<IncomingMessage> {
    const read = (name: string) => fs.readFileSync(join(home, `skein/contexts/viewer/${name}.pem`));
    const tls = { cert: read("cert"), key: read("key"), rejectUnauthorized: false, agent: false };
    return new Promise((resolve, reject) => {
      const options = { ...tls, host: machine.address, port: API_PORT, method, path };
      get(options, resolve).on("error", reject);
    });
  }

  function requestAsAdministrator(path: string): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      getPlain({ socketPath: machine.socket, path, agent: false }, resolve).on("error", reject);
    });
  }

  it("are in no message to a read-only link", async () => {
    const cluster = { name: "one", endpoints: () => [machine.socket] };
    const served = await serveDashboard(cluster, { port: 0, index: 0, files: new Map() });
    if (!served.ok) throw new Error(served.error);
    const { origin, hash } = new URL(served.value.lookUrl);
    const socket = new WebSocket(origin, { origin });
    const messages: string[] = [];
    socket.on("message", (data) => messages.push(String(data)));
    const receive = (...parts: readonly string[]) =>
      until(LIMIT_MS, parts.join(), () =>
        messages.find((one) => parts.every((part) => one.includes(part))),
      );
    try {
      await once(socket, "open");
      socket.send(JSON.stringify({ token: hash.replace("#t=", "") }));
      await receive('"kind":"welcome"');
      await receive('"command":"sh"');
      await skein(`run --detach --name late --workdir / -- tail -f /dev/null ${MARKER}`);
      await receive('"kind":"change"', '"command":"tail"');

      const node = (await listTasks("shop_db"))[0]?.NodeID ?? "";
      for (const [id, [name, call]] of Object.entries(listDashboardCalls(node)).entries()) {
        const [params, evidence] = call;
        socket.send(JSON.stringify({ id, do: name, ...params }));
        const kind = name === "logs" ? "output" : "answer";
        expectClean(name, await receive(`"kind":"${kind}","id":${id},`), evidence);
      }
      for (const [at, object] of ["assigned", "secret", "config"].entries()) {
        socket.send(JSON.stringify({ id: 100 + at, do: "explain", object }));
        expectClean(object, await receive(`"kind":"answer","id":${100 + at},`), '"ok":true');
      }
      await receive('"problems":[{', "set variables with environment");
      expectClean("all messages", messages.join(), "shop_db", '"command":"API_TOKEN"');
      expect(messages.filter((one) => one.includes(LABEL_MARKER))).to.deep.equal([]);
    } finally {
      socket.terminate();
      served.value.close();
    }
  });

  it("are not served by a static site, also after an update", async () => {
    const { privateKey } = generateKeyPairSync("ed25519");
    const key = `${MARKER}\n${privateKey.export({ type: "pkcs8", format: "pem" })}`;
    const pages = ["index.html", "api-key.html", "secret-santa.jpg", ".well-known/security.txt"];
    write(Object.fromEntries(pages.map((page) => [`site/${page}`, "public"])));
    const port = await findFreePort();
    const steps = [
      [`run -p ${port}:3000 --update-monitor 0s ./site`, { "ci-key": key, ".npmrc": MARKER }],
      [`run -p ${port}:3000 --update-monitor 0s ./site --update`, { "s3.env": MARKER }],
      ["service update --bundle ./site site", { "a/notes.txt": key }],
    ] as const;
    const hidden: string[] = [];
    for (const [line, files] of steps) {
      write(
        Object.fromEntries(Object.entries(files).map(([path, data]) => [`site/${path}`, data])),
      );
      hidden.push(...Object.keys(files));
      await expectCleanChange(line, "site is running", ...hidden.map((path) => `./site/${path} (`));
      for (const path of [...pages, ...hidden]) {
        const response = await fetch(`http://${machine.address}:${port}/${path}`);
        expect(await response.text(), path).to.equal(
          pages.includes(path) ? "public" : "Not found\n",
        );
      }
    }
  });
});

/** A stream is read until it has shown all the evidence. */
async function readResponse(response: IncomingMessage, evidence: readonly string[]) {
  let body = "";
  for await (const chunk of response.setEncoding("utf8")) {
    body += chunk;
    const isLive = body.includes('"whole":true') && body.endsWith("\n");
    if (isLive && evidence.every((part) => body.includes(part))) break;
  }
  return { status: response.statusCode, body };
}

/** Requests whose responses have other fields than the first request of their route. */
function listOtherForms(): readonly (readonly [ReadOnlyRoute, string])[] {
  return [
    ["GET /services", "/services?status=true&codes=1"],
    ["GET /services/{id}", "/services/shop_db?insertDefaults=true"],
    ["GET /tasks", "/tasks?brief=1"],
    ["GET /networks/{id}", "/networks/shop_default?verbose=true"],
    ["GET /containers/{id}/json", "/containers/alone/json?size=1"],
    ["GET /skein/v1/explain/{name}", "/skein/v1/explain/assigned"],
    ["GET /skein/v1/explain/{name}", "/skein/v1/explain/host-1"],
    ["GET /skein/v1/at/{id}", `/skein/v1/at/nodes?time=${Date.now()}`],
    ["GET /skein/v1/at/{id}", `/skein/v1/at/services?time=${Date.now()}`],
  ];
}

function chooseQuery(path: string): string {
  if (path === "/skein/v1/live") return "?traffic=500&gossip=500";
  if (path.includes("/machines/")) return `?${MACHINE_PARTS.map((part) => `${part}=1`).join("&")}`;
  if (path === "/skein/v1/logs") return "?names=shop";
  if (path.endsWith("/logs")) return "?stdout=1&details=1";
  if (path.endsWith("/stats")) return "?stream=0";
  if (path === "/events") return `?since=1&until=${Date.now() / 1000}`;
  if (path === "/containers/json") return "?all=1";
  return path.includes("/at/") ? `?time=${Date.now()}` : "";
}

type ReadOnlyRoute = keyof typeof SHOWN_RESPONSES;

const SPEC = ['"PLAIN="', '"Command":["sh","","",""]', '"Args":["",""]', '"Test":["",'];
const OK = ["status 200"];

/** What each read-only route must show. A new route fails until it has a row. */
const EVIDENCE: Readonly<Record<ReadOnlyRoute, readonly string[]>> = {
  "GET /_ping": ["OK"],
  "HEAD /_ping": OK,
  "GET /version": ["ApiVersion"],
  "GET /info": ["host-1"],
  "GET /metrics": ["shop_db"],
  "GET /events": ["shop_db", "health_status"],
  "GET /system/df": ['"Command":"sh"'],
  "GET /swarm": ['"Worker":""'],
  "GET /nodes": ["host-1"],
  "GET /nodes/{id}": ["host-1"],
  "GET /services": [...SPEC, "PreviousSpec", `"token":"${LABEL_MARKER}-1"`],
  "GET /services/{id}": [...SPEC, "PreviousSpec"],
  "GET /services/{id}/logs": ["started"],
  "GET /tasks": [...SPEC, "refused ********"],
  "GET /tasks/{id}": [...SPEC, "refused ********"],
  "GET /tasks/{id}/logs": ["started"],
  "GET /configs": ['"Data":""'],
  "GET /configs/{id}": ['"Data":""'],
  "GET /networks": ["shop_default"],
  "GET /networks/{id}": ["shop_default"],
  "GET /containers/json": ['"Command":"sh"'],
  "GET /containers/{id}/json": ['"PLAIN="', '"Path":"sh"', '"Cmd":["",""]', '"Output":""'],
  "GET /containers/{id}/logs": ["started"],
  "GET /containers/{id}/stats": ["memory_stats"],
  "GET /images/json": ["picture"],
  "GET /images/{name}/json": ['"A="', '"Entrypoint":["a",""]', '"Test":["",""]'],
  "GET /volumes": ['"o":""'],
  "GET /volumes/{name}": ['"o":""'],
  "GET /plugins": OK,
  "GET /skein/v1/status": ["shop_db"],
  "GET /skein/v1/live": ['"command":"sh"', '"traffic"', '"verdicts"'],
  "GET /skein/v1/gossip": ["host-1"],
  "GET /skein/v1/traffic": OK,
  "GET /skein/v1/audit": ["service-create"],
  "GET /skein/v1/machines/{id}": OK,
  "GET /skein/v1/explain/{name}": ["shop_db"],
  "GET /skein/v1/history/{id}": ['Args","before":"","after":""'],
  "GET /skein/v1/services/{id}/deleted-tasks": OK,
  "GET /skein/v1/logs": ["started"],
  "GET /skein/v1/timeline": ["refused ********"],
  "GET /skein/v1/at/{id}": SPEC,
  "GET /skein/v1/nodes/{id}/drain": OK,
  "GET /skein/v1/volumes": OK,
  "GET /skein/v1/volume-sets": OK,
  "GET /skein/v1/volumes/{id}/history": ["files has no snapshots"],
  "GET /skein/v1/clients": ["viewer"],
  "GET /skein/v1/alerts": ["webhook"],
  "GET /skein/v1/clock": OK,
  "GET /skein/v1/stacks": ["shop"],
  "GET /skein/v1/bundles": OK,
  "GET /skein/v1/images": OK,
  "GET /skein/v1/networks/audit": OK,
};

/** The parameters of each call, and what its answer must show. A new call needs a row. */
function listDashboardCalls(node: string): Record<ReadOnlyCall, readonly [object, string]> {
  const service = { service: "shop_db" };
  const answered = '"ok":true';
  return {
    gossip: [{}, answered],
    flows: [service, answered],
    vitals: [{ node }, '"ok":'],
    read: [{ node }, answered],
    explain: [{ object: "shop_db" }, "of 1 task"],
    versions: [service, "ContainerSpec.Args"],
    config: [service, '"com.docker.stack.namespace=shop","token"]'],
    endedTasks: [service, "refused ********"],
    usage: [service, answered],
    resources: [{ kind: "volumes" }, answered],
    webhooks: [{}, "webhook"],
    revisions: [{ stack: "shop" }, "rolled back"],
    drift: [{ stack: "shop", revision: 1 }, answered],
    story: [{ object: "shop_db.1" }, "steps"],
    past: [{ time: Date.now() }, "shop_db"],
    logs: [{ object: "shop_db", once: true }, "started"],
  };
}
