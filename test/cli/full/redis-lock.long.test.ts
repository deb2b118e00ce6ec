/**
 * A cut reaches the machine's Redis, but not the test's recorder. So a lock's holder loses its
 * lease, and its last writes arrive after its successor's, unless Redis checks a fencing token.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { findFreePort } from "../../support/free-port.ts";
import { REPOSITORY } from "../../support/local-cluster.ts";

const PROGRAMS = { node: [process.execPath, "lock.mjs"], python: ["python3", "lock.py"] };

describe("a lock in the machine's Redis, whose holder is cut off", function () {
  this.timeout(120_000);
  let cluster: TestCluster;
  let redis: ChildProcess | undefined;
  let port: number;
  const events: string[] = [];
  const recorder = createServer((request, response) => {
    events.push(request.url ?? "");
    response.end();
  });
  const callRedis = (...args: readonly string[]): string =>
    execFileSync("redis-cli", ["-p", String(port), ...args], { encoding: "utf8", stdio: "pipe" });

  before(async function () {
    const missing = ["redis-server", "python3", "nft"].filter((name) => !findHostTool(name));
    if (missing.length > 0) skip(this, `not installed: ${missing.join(", ")}`);
    port = await findFreePort();
    const options = ["--port", String(port), "--bind", "127.0.0.1", "--save", ""];
    redis = spawn("redis-server", options, { cwd: tmpdir(), stdio: "ignore" });
    await once(recorder.listen(0, "127.0.0.1"), "listening");
    cluster = await startCluster({ workers: 2 });
    await cluster.until(() => callRedis("ping"));
  });
  after(async () => {
    await cluster?.stop();
    redis?.kill();
    recorder.close();
  });

  /** Returns the writes that Redis accepted after one with a newer token. */
  async function listStaleWrites(name: string, command: readonly string[], fencing: string) {
    const listNodes = (event: string): string[] =>
      events.flatMap((path) => new RegExp(`^/${name}/${event}/(.+)`).exec(path)?.[1] ?? []);
    const listWrites = (): number[] =>
      callRedis("lrange", `${name}:writes`, "0", "-1").trim().split("\n").map(Number);
    const listClients = (): string => callRedis("client", "list");
    await cluster.run({
      name,
      command,
      replicas: 2,
      cwd: join(REPOSITORY, "test/fixtures/links"),
      env: {
        REDIS_PORT: String(port),
        RECORDER: `http://127.0.0.1:${(recorder.address() as AddressInfo).port}`,
        FENCING: fencing,
      },
    });
    await cluster.until(() => listWrites().includes(1));
    const [holder = ""] = listNodes("leads");

    await cluster.cut(holder);
    await cluster.until(() => listNodes("resigns").includes(holder));
    await cluster.until(() => listWrites().includes(2));
    await cluster.heal();

    // The old holder's connections have delivered everything once they are closed.
    await cluster.removeService(name);
    await cluster.until(() => !listClients().includes("cmd=eval"));
    const writes = listWrites();
    return writes.slice(writes.indexOf(2)).filter((token) => token < 2);
  }

  for (const [language, command] of Object.entries(PROGRAMS)) {
    it(`lets a stale write through without fencing, in ${language}`, async () => {
      expect(await listStaleWrites(`${language}-unfenced`, command, "")).not.to.be.empty;
    });

    it(`lets none through with fencing, in ${language}`, async () => {
      expect(await listStaleWrites(`${language}-fenced`, command, "yes")).to.be.empty;
    });
  }
});
