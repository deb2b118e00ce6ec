/** Commands that get a stack's name in place of a service's, or the reverse. */
import { explainMistakenNames } from "@skein/cli/commands/help/mistaken-name";
import { createProgram } from "@skein/cli/program";
import { expect } from "chai";
import { accepted, LabelCluster } from "./support/label-cluster.ts";

const STACK = "The name app is that of a stack.";
const SERVICES = "Name one of its services: app_db, app_web";
const SERVICE = "The name app_web is that of a service of stack app.";
const WHOLE = "For the whole stack, run: skein stack";

/** Each command, and the lines that follow its cause. */
const REMEDIES: Readonly<Record<string, readonly string[]>> = {
  "rollback app": [STACK, "Run: skein stack rollback app"],
  "service rollback --to 3 app": [STACK, "Run: skein stack rollback app"],
  "update --rollback app": [STACK, "Run: skein stack rollback app"],
  "rm app": [STACK, "Run: skein stack rm app"],
  "service history app": [STACK, "Run: skein stack history app"],
  "restart app": [STACK, SERVICES],
  "scale app=2": [STACK, SERVICES],
  "update --force app": [STACK, SERVICES],
  "exec app ls": [STACK, SERVICES],
  "inspect app": [STACK, SERVICES],
  "service run app ls": [STACK, SERVICES],
  "service top app": [STACK, SERVICES],
  "explain app": [STACK, SERVICES],
  "rebalance app": [STACK, SERVICES],
  "plan --service app": [STACK, SERVICES],
  "stop app": [STACK, SERVICES],
  "stack rollback app_web": [
    SERVICE,
    "Run: skein service rollback app_web",
    `${WHOLE} rollback app`,
  ],
  "stack rm app_web": [SERVICE, "Run: skein service rm app_web", `${WHOLE} rm app`],
  "stack ps app_web": [SERVICE, "Run: skein service ps app_web", `${WHOLE} ps app`],
  "stack history app_web": [SERVICE, "Run: skein service history app_web", `${WHOLE} history app`],
  "stack diff app_web": [SERVICE, `${WHOLE} diff app`],
  "rollback other": ["Run: skein service ls"],
  "stack ps other": ["Run: skein stack ls"],
};

describe("a name of the wrong kind", () => {
  let cluster: LabelCluster;

  before(async () => {
    cluster = await LabelCluster.start();
    await accepted(cluster.deploy({}, { others: { db: { image: "host", command: "x" } } }));
  });
  after(() => cluster.fake.close());

  /** Returns the lines of the error. Each suggested command must have the same `--host`. */
  async function runToFailure(line: string): Promise<readonly string[]> {
    const host = ["--host", `unix://${cluster.fake.managers[0]?.socket}`];
    const words = line.split(" ");
    const program = await createProgram(words);
    let command = program;
    program.hook("preAction", (_program, action) => {
      command = action;
    });

    const error = await program.parseAsync([...host, ...words], { from: "user" }).catch((e) => e);
    expect(error).to.have.property("name", "CommandError");
    const message = await explainMistakenNames(command, error.message);
    if (message !== error.message) expect(message).to.not.match(/skein (?!--host)/);
    return message.replaceAll(` ${host.join(" ")}`, "").split("\n");
  }

  for (const [line, remedies] of Object.entries(REMEDIES)) {
    it(`skein ${line}`, async () => {
      const before = cluster.web.version;
      const [cause, ...rest] = await runToFailure(line);
      expect(cause).to.match(/^Cannot /);
      expect(rest).to.deep.equal(remedies);
      expect(cluster.web.version).to.equal(before);
    });
  }

  it("does not suggest a stack whose name a service has too", async () => {
    const TaskTemplate = { ContainerSpec: { Image: "host", Command: ["x"] } };
    await accepted(cluster.send("POST /services/create", { Name: "app", TaskTemplate }));
    expect((await runToFailure("inspect app other")).at(-1)).to.equal("Run: skein service ls");
  });
});
