/** The audit trail logs every write, omits reads, and never holds a request body. */
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { silentLog } from "../../io/log.ts";
import { AUDIT_BYTES_MAX } from "../../limits.ts";
import { AuditTrail, readAuditLog } from "./audit-trail.ts";
import { setApiCaller } from "./caller.ts";

describe("the audit trail", () => {
  const stateDir = mkdtempSync(join(tmpdir(), "skein-audit-"));
  const trail = new AuditTrail({ stateDir, log: silentLog });
  const respond: RequestListener = (incoming, response) => {
    incoming.resume();
    response.writeHead(incoming.url?.includes("bad") === true ? 400 : 201).end();
  };
  const socketPath = join(stateDir, "sock");
  const server = createServer(trail.around(respond));
  before((done) => void server.listen(socketPath, done));
  after(() => {
    server.close();
    rmSync(stateDir, { recursive: true, force: true });
  });

  function send(method: string, path: string, body = ""): Promise<void> {
    return new Promise((resolve, reject) => {
      const call = request({ socketPath, method, path, agent: false }, (response) => {
        response.resume();
        response.on("end", resolve);
      });
      call.on("error", reject);
      call.end(body);
    });
  }
  const body = async () =>
    (await readAuditLog(stateDir, 100)).map(({ who, action, name, status }) =>
      [who, action, name, status].join(" | "),
    );
  const uid = process.getuid?.() ?? 0;

  it("logs every write with its caller and status, and omits reads", async () => {
    await send("POST", "/v1.50/secrets/create", '{"Data":"aHVudGVyMg=="}');
    await send("GET", "/services");
    await send("DELETE", "/services/web");
    await send("POST", "/nodes/bad/update?version=1");
    await send("POST", "/skein/v1/plan");
    await send("GET", "/swarm/unlockkey");
    expect(await body()).to.deep.equal([
      `socket of uid ${uid} | secret-create |  | 201`,
      `socket of uid ${uid} | service-remove | web | 201`,
      `socket of uid ${uid} | node-update | bad | 400`,
      `socket of uid ${uid} | swarm-unlock-key |  | 201`,
    ]);
    expect(statSync(join(stateDir, "audit.log")).mode & 0o777).to.equal(0o600);
  });

  it("names a TCP client, and omits requests forwarded by a manager", async () => {
    server.once("connection", (socket) => setApiCaller(socket, { kind: "client", name: "ann" }));
    await send("DELETE", "/services/api");
    server.once("connection", (socket) => setApiCaller(socket, { kind: "manager" }));
    await send("DELETE", "/services/forwarded");
    expect((await body()).at(-1)).to.equal("client ann | service-remove | api | 201");
  });

  it("rotates a full file and keeps one old file", async () => {
    writeFileSync(join(stateDir, "audit.log"), `${"x".repeat(AUDIT_BYTES_MAX)}\n`);
    const next = new AuditTrail({ stateDir, log: silentLog });
    server.removeAllListeners("request").on("request", next.around(respond));
    await send("DELETE", "/services/last");
    await body();
    await send("DELETE", "/services/first");
    await body();
    expect(statSync(join(stateDir, "audit.log")).size).to.be.below(1000);
    expect((await body()).slice(-2)).to.deep.equal([
      `socket of uid ${uid} | service-remove | last | 201`,
      `socket of uid ${uid} | service-remove | first | 201`,
    ]);
  });
});
