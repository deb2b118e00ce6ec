/**
 * The leader's wall clock jumps two hours forward, and later four hours back. No request fails.
 *
 * A preload shifts `Date`, which dates certificates but does not check them. To shift OpenSSL's
 * clock too, set SKEIN_TEST_FAKETIME to the path of libfaketimeMT.so.1.
 */

import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { fieldAt, listAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { failures, Load } from "../failures/support/load.ts";
import type { ApiRequestOptions } from "../support/api-client.ts";
import { findFreePort } from "../support/free-port.ts";
import { Machine } from "../support/machine.ts";
import { waitForRoutes } from "../support/routes.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 60_000;
const HOUR_MS = 3_600_000;
const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

function shiftedBy(file: string): readonly string[] {
  const library = process.env["SKEIN_TEST_FAKETIME"];
  if (library === undefined) {
    const preload = JSON.stringify(pathOf("../support/shifted-clock.cjs"));
    return ["env", `NODE_OPTIONS=--require ${preload}`, `SKEIN_TEST_CLOCK=${file}`];
  }
  const options = ["FAKETIME_NO_CACHE=1", "FAKETIME_DONT_FAKE_MONOTONIC=1"];
  return ["env", `LD_PRELOAD=${library}`, `FAKETIME_TIMESTAMP_FILE=${file}`, ...options];
}

describe("a leader whose wall clock jumps", function () {
  this.timeout(240_000);
  const directory = mkdtempSync(join(tmpdir(), "skein-clock-"));
  const file = join(directory, "offset");
  const [first, second] = [new Machine(42), new Machine(43)] as const;
  const leader = new Machine(41, {
    address: first.address.replace(/42$/, "41"),
    inside: shiftedBy(file),
  });
  const serving = [leader];
  let port = 0;

  function setClock(hours: number): void {
    writeFileSync(`${file}.next`, `${hours < 0 ? "" : "+"}${hours * 3600}`);
    renameSync(`${file}.next`, file);
  }

  async function request(what: string, options: ApiRequestOptions = {}): Promise<unknown> {
    const { status, body, message } = await leader.request(what, options);
    expect(status, `${what}: ${message}`).to.be.below(300);
    return body;
  }

  function serves(machine: Machine): Promise<void> {
    return waitForRoutes([machine], { port, limitMs: DEADLINE_MS });
  }

  async function replaceTasks(): Promise<void> {
    const service = await request("GET /services/web");
    const body = Object(fieldAt(service, "Spec"));
    body.TaskTemplate.ForceUpdate += 1;
    await request("POST /services/web/update", {
      body,
      query: { version: fieldAt(service, "Version", "Index") },
    });
    await until(DEADLINE_MS, "the update is complete", async () => {
      return textAt(await request("GET /services/web"), "UpdateStatus", "State") === "completed";
    });
  }

  before(async () => {
    setClock(0);
    await Promise.all([leader, first, second].map((machine) => machine.start()));
    expect((await leader.init()).status).to.equal(200);
    await until(DEADLINE_MS, "an authority", async () => {
      return (await leader.request("GET /swarm")).status === 200;
    });
    port = await findFreePort();
    const Command = [process.execPath, pathOf("../../examples/hello/server.js")];
    const body = {
      Name: "web",
      TaskTemplate: { ContainerSpec: { Image: "host", Command, User: String(process.getuid?.()) } },
      Mode: { Replicated: { Replicas: 2 } },
      UpdateConfig: { Parallelism: 0, Order: "start-first", Monitor: 1e8 },
      EndpointSpec: { Ports: [{ TargetPort: 3000, PublishedPort: port }] },
    };
    await request("POST /services/create", { body });
    await serves(leader);
  });
  after(async () => {
    await Promise.all([first.remove(), second.remove()]);
    await leader.remove();
    rmSync(directory, { recursive: true, force: true });
  });

  for (const [hours, joining] of [
    [2, first],
    [-2, second],
  ] as const) {
    it(`admits a node and updates a service under load, at ${hours} hours`, async () => {
      const addresses = (): readonly string[] => serving.map(({ address }) => address);
      const load = new Load({ port, perSecond: 20, addresses });
      try {
        const before = Date.now();
        setClock(hours);
        const { Worker } = await leader.tokens();
        const joined = await joining.join(leader, Worker);
        expect(joined.status, String(joined.message)).to.equal(200);
        await serves(joining);
        serving.push(joining);
        await replaceTasks();
        const updatedAt = Date.parse(textAt(await request("GET /services/web"), "UpdatedAt"));
        expect(updatedAt - Date.now(), "the leader's offset").to.be.closeTo(
          hours * HOUR_MS,
          HOUR_MS / 4,
        );
        await request("GET /skein/v1/at/services", { query: { time: before } });
        const nodes = listAt({ nodes: await request("GET /nodes") }, "nodes");
        expect(nodes.map((node) => textAt(node, "Status", "State"))).to.deep.equal(
          serving.map(() => "ready"),
        );
      } finally {
        await load.atLeast(20);
      }
      expect(failures(await load.atLeast(20))).to.deep.equal([]);
    });
  }
});
