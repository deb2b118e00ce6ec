/** Alerts and metrics while a job fails, the leader dies and the majority is lost. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import { eventually, until } from "../support/wait.ts";
import { useCluster } from "./support/suite.ts";

const LIMIT_MS = 60_000;
const TOKEN = "token-in-the-url";

interface Message {
  readonly status: string;
  readonly problems: readonly { kind: string; subject: string; remedy: string }[];
}

describe("alerts", function alerts() {
  this.timeout(180_000);
  const cluster = useCluster(3, 0);
  const messages: Message[] = [];
  let rejectsNext = false;
  const receiver = createServer((request, response) => {
    void text(request).then(
      (body) => {
        if (!rejectsNext) messages.push(JSON.parse(body));
        response.writeHead(rejectsNext ? 500 : 204).end();
        rejectsNext = false;
      },
      () => response.destroy(),
    );
  });
  before(() => once(receiver.listen(0, "127.0.0.1"), "listening"));
  after(() => receiver.close());

  const find = (status: string, kind: string, subject: string) =>
    messages
      .filter((message) => message.status === status)
      .flatMap(({ problems }) => problems)
      .filter((problem) => problem.kind === kind && problem.subject === subject);
  const receives = (status: string, kind: string, subject: string) =>
    until(LIMIT_MS, `${status} ${kind} ${subject}`, () => find(status, kind, subject)[0]);

  it("adds and tests a webhook", async () => {
    const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/${TOKEN}`;
    await cluster().skein("alert", "add", "--delay", "1s", url);
    expect(await cluster().skein("alert", "test")).to.contain("webhook: delivered");
    expect(messages.map(({ status }) => status)).to.include("test");
  });

  it("reports a failed job with its remedy, although the first attempt is rejected", async () => {
    rejectsNext = true;
    const body = {
      Name: "nightly",
      Mode: { ReplicatedJob: {} },
      TaskTemplate: {
        ContainerSpec: { Image: "host", Command: ["false"] },
        RestartPolicy: { Condition: "none" },
      },
    };
    expect((await cluster().request("POST /services/create", { body })).status).to.equal(201);
    const { remedy } = await receives("firing", "job-failed", "nightly");
    expect(remedy).to.equal("skein logs nightly");
    await until(LIMIT_MS, "the alert is recorded", async () => {
      const { bytes } = await cluster().request("GET /skein/v1/alerts");
      return bytes.includes("job-failed");
    });
  });

  it("serves the worker's and the cluster's metrics on a manager", async () => {
    await eventually(LIMIT_MS, "the metrics", async () => {
      const { bytes } = await cluster().request("GET /metrics", { node: await cluster().leader() });
      expect(bytes.toString())
        .to.match(/^skein_raft_term\{.*process="manager"/m)
        .and.match(/^skein_gossip_members\{.*process="worker"/m)
        .and.match(/^skein_disk_free_bytes\{.*\} \d+$/m)
        .and.match(/^skein_job_last_success_timestamp_seconds\{.*service="nightly"\} 0$/m)
        .and.match(/^skein_problem\{.*kind="job-failed"/m);
    });
  });

  it("reports a service whose requests fail", async () => {
    const program = `require("http").createServer((_, response) => response.writeHead(500).end())
      .listen(process.env.PORT, process.env.HOST)`;
    const port = await findFreePort();
    const flags = ["--name", "shop", "--publish", `${port}:3000`];
    await cluster().skein("service", "create", ...flags, "host", process.execPath, "-e", program);
    const { address } = await cluster().leader();
    await until(LIMIT_MS, "the alert", async () => {
      await fetch(`http://${address}:${port}`, { method: "HEAD" }).catch(() => undefined);
      await setTimeout(500);
      return find("firing", "requests-failing", "shop")[0];
    });
    expect(await cluster().skein("explain", "shop")).to.contain("get a 5xx status or no response");
    await cluster().skein("service", "rm", "shop");
    await receives("resolved", "requests-failing", "shop");
  });

  it("does not repeat an alert under a new leader, and reports a lost majority", async () => {
    const sent = find("firing", "job-failed", "nightly").length;
    const first = (await cluster().leader()).name;
    await cluster().skein("kill", first);
    await receives("firing", "node-down", first);
    const second = (await cluster().leader()).name;
    await cluster().skein("kill", second);
    await receives("firing", "no-majority", "cluster");
    await cluster().skein("start", first, second);
    await receives("resolved", "no-majority", "cluster");
    expect(find("firing", "job-failed", "nightly")).to.have.length(sent);
    await cluster().skein("service", "rm", "nightly");
    await receives("resolved", "job-failed", "nightly");
  });

  it("shows the URL nowhere", async () => {
    const paths = ["/skein/v1/alerts", "/secrets", "/skein/v1/audit", "/skein/v1/timeline"];
    for (const path of [...paths, "/skein/v1/status", "/metrics"]) {
      expect((await cluster().request(`GET ${path}`)).bytes.toString()).to.not.contain(TOKEN);
    }
    const logs = cluster()
      .nodes()
      .map(({ log }) => readFileSync(log, "utf8"));
    expect(logs.join()).to.contain("alert not delivered").and.not.contain(TOKEN);
  });
});
