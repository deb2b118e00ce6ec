import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { ApiClient, parseErrorMessage, simplifyErrorMessage } from "@skein/cli/api/client";
import { retryDelayMs } from "@skein/cli/api/retry-after";
import { ERROR_CODE_HEADER } from "@skein/common/api/api-error";
import { expect } from "chai";

describe("the API client", () => {
  const directory = mkdtempSync(join(tmpdir(), "skein-client-"));
  const servers: Server[] = [];
  let keys: string[] = [];
  after(() => {
    for (const server of servers) {
      server.closeAllConnections();
      server.close();
    }
    rmSync(directory, { recursive: true });
  });

  /** Starts a mock manager that behaves as `how` says, and returns its socket. */
  async function manager(
    name: string,
    how: "answers" | "hangs" | "cuts" | "is cut off",
  ): Promise<string> {
    const socket = join(directory, name);
    const server = createServer((request, response) => {
      keys.push(`${name} ${String(request.headers["idempotency-key"])}`);
      if (how === "answers") response.end(JSON.stringify({ from: name }));
      if (how === "cuts") request.socket.destroy();
      if (how !== "is cut off") return;
      response.writeHead(503, { [ERROR_CODE_HEADER]: "no-leader" });
      response.end(JSON.stringify({ message: "The swarm does not have a leader." }));
    });
    servers.push(server);
    await new Promise<void>((resolve) => {
      server.listen(socket, resolve);
    });
    return socket;
  }

  async function from(
    sockets: readonly string[],
    method: "GET" | "POST" = "GET",
  ): Promise<unknown> {
    keys = [];
    const response = await new ApiClient(sockets).call({ method, path: "/", timeoutMs: 10_000 });
    return response.ok ? Reflect.get(Object(response.value), "from") : response.error.message;
  }

  it("tries the next manager when one is missing, disconnects or hangs", async function () {
    this.timeout(20_000);
    const good = await manager("good", "answers");
    const silent = await manager("silent", "hangs");
    const cutting = await manager("cutting", "cuts");
    expect(await from([join(directory, "none"), good])).to.equal("good");
    expect(await from([cutting, good])).to.equal("good");
    expect(await from([silent, good])).to.equal("good");
  });

  it("reports no leader only if no manager has one", async () => {
    const cut = await manager("c", "is cut off");
    const also = await manager("d", "is cut off");
    const good = await manager("e", "answers");
    expect(await from([cut, also, good])).to.equal("e");
    expect(await from([cut, also])).to.match(/does not have a leader/);
  });

  it("prints no warning of Node.js when many requests share a signal", async () => {
    const api = new ApiClient([await manager("shared", "answers")]);
    const { signal } = new AbortController();
    const warnings: string[] = [];
    const note = ({ name }: Error) => warnings.push(name);
    process.on("warning", note);
    const call = () => api.call({ method: "GET", path: "/", signal });
    const responses = await Promise.all(Array.from({ length: 30 }, call));
    process.off("warning", note);
    expect(responses.filter(({ ok }) => ok)).to.have.length(30);
    expect(warnings).to.deep.equal([]);
  });

  it("contacts only the first if it responds", async () => {
    const a = await manager("a", "answers");
    const b = await manager("b", "answers");
    expect(await from([a, b])).to.equal("a");
    expect(keys).to.have.length(1);
  });

  it("retries a write with the same idempotency key", async () => {
    const cutting = await manager("cutting2", "cuts");
    const good = await manager("good2", "answers");
    expect(await from([cutting, good], "POST")).to.equal("good2");
    const ids = keys.map((entry) => entry.split(" ")[1]);
    expect(ids).to.have.length(2);
    expect(ids[0]).to.match(/^[0-9a-f-]{36}$/);
    expect(ids[1]).to.equal(ids[0]);
  });

  /** Starts a mock manager that rejects its first requests, one for each `Retry-After` value. */
  async function overloaded(name: string, ...delays: string[]): Promise<ApiClient> {
    keys = [];
    const server = createServer((request, response) => {
      keys.push(String(request.headers["idempotency-key"]));
      const delay = delays.shift();
      if (delay !== undefined) response.writeHead(503, { "Retry-After": delay });
      request.resume().on("end", () => response.end('{"message":"text"}'));
    });
    servers.push(server);
    await new Promise<void>((resolve) => {
      server.listen(join(directory, name), resolve);
    });
    return new ApiClient([join(directory, name)]);
  }

  it("repeats a write after Retry-After, with the same idempotency key", async () => {
    const client = await overloaded("busy", "0", "0");
    expect((await client.call({ method: "POST", path: "/" })).ok).to.equal(true);
    expect([keys.length, new Set(keys).size]).to.deep.equal([3, 1]);
  });

  it("returns the 503 if Retry-After is beyond the bound, or with `once`", async () => {
    const client = await overloaded("busier", "3600", "0");
    const rejected = { ok: false, error: { status: 503, message: "text" } };
    expect(await client.call({ method: "GET", path: "/" })).to.deep.equal(rejected);
    expect(await client.call({ method: "GET", path: "/", once: true })).to.deep.equal(rejected);
    expect(keys).to.have.length(2);
  });

  it("repeats an upload only if its content can be read again", async () => {
    const client = await overloaded("busy-upload", "0", "0");
    const body = { type: "text/plain", content: () => Readable.from([Buffer.from("x")]) };
    expect((await client.upload("/", body)).ok).to.equal(false);
    expect((await client.upload("/", { ...body, isRepeatable: true })).ok).to.equal(true);
  });

  it("waits between once and twice as long as Retry-After says", () => {
    expect([retryDelayMs("2", 0), retryDelayMs("2", 1)]).to.deep.equal([2000, 4000]);
    for (const header of [undefined, "", "-1", "soon"]) {
      expect(retryDelayMs(header, 0)).to.equal(undefined);
    }
  });

  it("gives a readable reason when all managers fail", async function () {
    this.timeout(10_000);
    const none = join(directory, "none");
    expect(await from([none, none])).to.equal("socket not found");
  });

  it("extracts the message from Docker errors and from other bodies", () => {
    expect(parseErrorMessage('{"message":"no such node"}', 404)).to.equal("no such node");
    expect(parseErrorMessage("plain\n", 500)).to.equal("plain");
    expect(parseErrorMessage("", 500)).to.equal("status 500");
    const message = "rpc error: code = NotFound desc = node x not found";
    expect(simplifyErrorMessage({ status: 404, message })).to.equal("node x not found");
  });

  it("sends no user to docker for what skein does", () => {
    const message = 'Use "docker swarm init" or "docker swarm join" to connect this node';
    expect(simplifyErrorMessage({ status: 503, message })).to.equal(
      'Use "skein swarm init" or "skein swarm join" to connect this node',
    );
  });
});
