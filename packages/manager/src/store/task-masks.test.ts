import { configId, nodeId, secretId } from "@skein/common/ids";
import type { ProcessSpec } from "@skein/common/model/service";
import type { TaskStatus } from "@skein/common/model/task";
import { expect } from "chai";
import { SmallCluster } from "../leader/orchestrator/small-cluster.testing.ts";
import { maskTaskReports } from "./task-masks.ts";

describe("masking the statuses that a worker reports", () => {
  const UNHEALTHY = "unhealthy: 3 checks failed in a row: ";
  const toSpec = (process: Partial<ProcessSpec>) => ({
    task: { process: { image: "host", command: [], args: ["a"], env: [], labels: {}, ...process } },
  });

  /** The task runs `process`, and its service already has another version. */
  function start(process: Partial<ProcessSpec>) {
    const cluster = new SmallCluster();
    cluster.join("database-host");
    const data = { key: "k1", box: Buffer.from("first-line\nsecond-line\n") };
    const spec = { name: "key", labels: {}, data };
    cluster.apply({ kind: "create-secret", secretId: secretId("s1"), spec });
    const template = {
      name: "page",
      labels: {},
      data: Buffer.from('{{ .hunter2 }}{{secret "db"}}'),
    };
    const config = { ...template, templating: "golang" };
    cluster.apply({ kind: "create-config", configId: configId("c1"), spec: config });
    cluster.create("postgres", { replicas: 1, ...toSpec(process) });
    cluster.converge();
    const taskId = cluster.task("postgres", 1).id;
    cluster.change("postgres", toSpec({ env: ["PASSWORD=another-one"] }));

    return (fields: Partial<TaskStatus>): TaskStatus | undefined => {
      const status = { state: "failed", at: 1, message: "", ...fields } as const;
      const masked = maskTaskReports(
        { view: cluster.view, openSecret: (_id, { box }) => box },
        { kind: "report-tasks", nodeId: nodeId("n1"), items: [{ taskId, status }] },
      );
      return masked.kind === "report-tasks" ? masked.items[0]?.status : undefined;
    };
  }

  it("masks the values of the task's own version in a check's output", () => {
    const file = { id: "s1", name: "key", target: "key", uid: "0", gid: "0", mode: 0o444 };
    const report = start({
      env: ["PASSWORD=sesame-42", "STATE=unhealthy"],
      args: ["app", "--url=redis://:in-argument@cache"],
      files: [{ kind: "secret", ...file }],
    });
    const output = "sesame-42, in-argument, first-line second-line, and sesam…ond-line";
    const masked = "********, ********, ********, and ********…********";
    expect(report({ output, error: UNHEALTHY + output })).to.include({
      output: masked,
      error: UNHEALTHY + masked,
    });
  });

  it("keeps Skein's names, words and addresses", () => {
    const values = ["postgres", "database-host", "directory", "/srv/data", "127.0.0.1:5432"];
    const env = values.map((value, at) => `V${at}=${value}`);
    const report = start({ env, directory: "/srv/data/pg" });
    const error =
      "/srv/data/pg is not on database-host: no such directory; postgres 127.0.0.1:5432";
    const warning = "postgres.1 listens on 127.0.0.1:5432";
    expect(report({ error, warning })).to.include({ error, warning });
  });

  it("masks what Skein's own error quotes from the spec", () => {
    const report = start({
      env: ["=nameless", "A=sesame-42"],
      args: ["node", "app/server.js", "--token=in-option", "in-argument", "container"],
    });
    const errors = {
      "app/server.js is not on a": "app/server.js is not on a",
      "runtime: in-option in-argument": "runtime: ******** ********",
      'invalid environment variable: "=nameless"': 'invalid environment variable: "=********"',
      "starting container failed: sesame-42": "starting container failed: ********",
    };
    for (const [error, masked] of Object.entries(errors)) {
      expect(report({ error })?.error).to.equal(masked);
    }
  });

  it("replaces an error that quotes a value from the first word, however short", () => {
    const remedies = { "PIN=12": "with environment", "redis 12": "a separate word" };
    for (const [program, remedy] of Object.entries(remedies)) {
      const report = start({ env: [`A=${program}`], args: [program, "node"] });
      const { error } = report({ error: `${program} is not on a: no such program` }) ?? {};
      expect(error).to.include(remedy).and.not.include("12");
    }
  });

  it("masks the arguments of a health check in its output", () => {
    const times = { intervalMs: 1, timeoutMs: 1, startPeriodMs: 0, retries: 1 };
    const test = ["AUTH=in-program", "--password", "in-argument"];
    const report = start({ health: { test, ...times } });
    expect(report({ output: test.join(" ") })?.output).to.equal(
      "AUTH=******** --password ********",
    );
  });

  it("names a secret or config by its id, and quotes nothing of a template", () => {
    const file = { target: "t", uid: "0", gid: "0", mode: 0o444 };
    const report = start({
      files: [
        { kind: "secret", id: "s1", name: "key", ...file },
        { kind: "config", id: "c1", name: "page", ...file },
      ],
    });
    const errors = {
      "expanding secret key failed: line 1": "expanding secret s1 failed: line 1",
      "variable A cannot hold secret key: a NUL": "variable A cannot hold secret s1: a NUL",
      "secret target db not found": "secret ******** not found",
      'expanding config page failed: "{{.hunter2}}"': 'expanding config c1 failed: "********"',
    };
    for (const [error, masked] of Object.entries(errors)) {
      expect(report({ error })?.error).to.equal(masked);
    }
  });

  it("stays within the length that the store takes", () => {
    const output = "sesa…".repeat(204);
    expect(start({ env: ["A=sesame-42"] })({ output })?.output).to.have.lengthOf(1024);
  });
});
