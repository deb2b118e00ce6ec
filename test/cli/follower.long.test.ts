/** Every route of the API gives the same response at a follower as at the leader. */

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import http from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { fieldAt, textAt } from "@skein/cli/api/json-path";
import { API_ROUTES } from "@skein/common/api/routes";
import { must } from "@skein/common/assert";
import { packDirectory } from "@skein/common/system/bundle/pack";
import {
  createSealedFileKey,
  deriveSealedFileKey,
  SEALED_FILE_HEADER_BYTES,
  StreamDecryptor,
} from "@skein/common/system/crypto/sealed-file";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import { LocalCluster, type LocalClusterNode } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { type Known, ROUTE_REQUESTS, type RouteRequest, TASK } from "./support/route-requests.ts";
import { Shell } from "./support/shell.ts";

interface Compared {
  readonly status: number;
  readonly type?: string | undefined;
  readonly body?: unknown;
}

const ENTRY = { kind: "file", path: "a", bytes: 0, isExecutable: false } as const;

describe("the API at a follower", function () {
  this.timeout(180_000);
  const shell = new Shell();
  let cluster: LocalCluster;
  let leader: LocalClusterNode;
  let follower: LocalClusterNode;
  let known: Known;

  before(async () => {
    cluster = new LocalCluster("follower");
    await cluster.skein(
      "up",
      "--detach",
      "--managers",
      "2",
      "--workers",
      "1",
      "--api-port",
      String(await findFreePort()),
    );
    const Placement = { Constraints: ["node.role==worker"] };
    const body = { Name: "web", TaskTemplate: { ...TASK, Placement } };
    await cluster.request("POST /services/create", { body });
    const task = await until(60_000, "web runs", async () => (await cluster.running("web"))[0]);
    const container = textAt(task, "Status", "ContainerStatus", "ContainerID");
    const exec = await cluster.request(`POST /containers/${container}/exec`, {
      body: { Cmd: ["true"] },
    });
    const { header, key } = await createSealedFileKey("passphrase");
    const archive = await buffer(packDirectory("/", [ENTRY]));
    known = {
      ids: {
        NODE: textAt(task, "NodeID"),
        TASK: textAt(task, "ID"),
        CONTAINER: container,
        EXEC: textAt(exec.body, "Id"),
      },
      archive,
      backupKey: {
        header: Buffer.from(header).toString("base64"),
        key: Buffer.from(key).toString("base64"),
      },
      digest: `sha256:${createHash("sha256").update(archive).digest("hex")}`,
    };
    leader = await cluster.leader();
    follower = must(
      cluster.managers().find(({ id }) => id !== leader.id),
      "a follower",
    );
  });
  after(() => Promise.all([cluster.down(), shell.close()]));

  it("saves a backup that decrypts to its end", async () => {
    const file = join(cluster.stateDir, "saved.backup");
    const env = { SKEIN_BACKUP_PASSPHRASE: "a long passphrase" };
    const { code, err } = await shell.skein(["--host", follower.api, "backup", file], { env });
    expect(code, err).to.equal(0);
    const bytes = readFileSync(file);
    const key = await deriveSealedFileKey(
      bytes.subarray(0, SEALED_FILE_HEADER_BYTES),
      env.SKEIN_BACKUP_PASSPHRASE,
    );
    if (!key.ok) throw new Error(key.error.reason);
    const unsealer = new StreamDecryptor(key.value);
    expect(unsealer.push(bytes.subarray(SEALED_FILE_HEADER_BYTES)).ok).to.equal(true);
    expect(unsealer.end().ok).to.equal(true);
  });

  it("answers every route as the leader does", async () => {
    const rows = Object.entries(ROUTE_REQUESTS);
    const routes = API_ROUTES.map(({ method, path }) => `${method} ${path}`);
    expect(rows.map(([route]) => route)).to.have.members(routes);
    for (const [route, [status, request = {}]] of rows) {
      const first = await send(leader, route, request);
      const second = await until(60_000, route, async () => {
        const response = await send(follower, route, request);
        return request.isRetried && response.status === 503 ? undefined : response;
      });
      expect(first.status, `${route}: ${JSON.stringify(first.body)}`).to.equal(status);
      expect(second, route).to.deep.equal(first);
    }
  });

  it("refuses a command that cannot be stored, before it reaches the log", async () => {
    const Labels = Object.fromEntries(Array.from({ length: 70_000 }, (_, n) => [`k${n}`, ""]));
    const body = { Name: "many", Data: "eA==", Labels };
    const { status, message } = await cluster.request("POST /configs/create", {
      body,
      node: follower,
    });
    expect(status).to.equal(400);
    expect(message).to.match(/^Cannot store create-config: /);
  });

  async function send(
    node: LocalClusterNode,
    route: string,
    request: RouteRequest,
  ): Promise<Compared> {
    const named = (text: string): string => text.replaceAll("NAME", `at-${node.name}`);
    const { id = "" } = request;
    const [method, pattern = ""] = route.split(" ");
    const path = named(pattern.replace(/\{\w+\}/, known.ids[id] ?? id));
    let query = request.query?.replace("NOW", String(Date.now())) ?? "";
    if (query === "version=0") {
      const object = path.replace(/^\/skein\/v1|\/update(\/dry-run)?$/g, "");
      const current = await cluster.request(`GET ${object}`);
      query = `version=${fieldAt(current.body, "Version", "Index")}`;
    }
    const body: unknown = typeof request.body === "function" ? request.body(known) : request.body;
    const sent =
      body === undefined || body instanceof Uint8Array ? body : named(JSON.stringify(body));
    const headers = typeof sent === "string" ? { "Content-Type": "application/json" } : {};
    const socketPath = node.api.replace("unix://", "");
    const options = { socketPath, method, path: `${path}?${query}`, headers, agent: false };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      http.request(options, resolve).on("error", reject).end(sent);
    });
    const head = { status: response.statusCode ?? 0, type: response.headers["content-type"] };
    if (request.isEndless) {
      response.destroy();
      return head;
    }
    const text = (await buffer(response)).toString().replaceAll(`at-${node.name}`, "NAME");
    if (request.isLocal) return head;
    if (head.type !== "application/json" || text === "") return { ...head, body: text !== "" };
    return { ...head, body: head.status < 400 ? shapeOf(JSON.parse(text)) : text };
  }
});

/** The keys and types of a value. Ids, times and counters differ between two responses. */
function shapeOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.length > 0 ? "list" : "empty list";
  if (typeof value !== "object" || value === null) return typeof value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, shapeOf(item)]));
}
