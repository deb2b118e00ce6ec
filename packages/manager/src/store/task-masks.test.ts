import { nodeId, secretId } from "@skein/common/ids";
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
    const report = start({ env: ["=nameless", "A=sesame-42"], args: ["redis --requirepass pw"] });
    const errors = {
      "redis --requirepass pw is not on a": "redis ******** is not on a",
      'invalid environment variable: "=nameless"': 'invalid environment variable: "=********"',
      "starting container failed: sesame-42": "starting container failed: ********",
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
