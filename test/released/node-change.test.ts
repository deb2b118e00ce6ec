/**
 * A package manager replaces Node.js under a running node, by one without `process.binding`. A file
 * in NODE_OPTIONS stands for that: like a new program, it affects only processes that start later.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeApiName } from "@skein/common/preflight/node-apis";
import { CLI_SCRIPT_PATH, findPackageRoot } from "@skein/common/system/install/program-package";
import { checkNodeRestart } from "@skein/common/system/preflight/node-probe";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { buildTarball } from "../support/builds.ts";
import { InstalledMachine } from "../support/installed-machine.ts";
import {
  type BuiltRelease,
  buildRelease,
  LAST_RELEASE,
  needRelease,
} from "../support/last-release.ts";
import { until } from "../support/wait.ts";

const DEADLINE_MS = 90_000;
const CHECKOUT = findPackageRoot();
const NO_BINDING = "delete process.binding";
const LOSS = /Node\.js [\d.]+ cannot pass raw sockets between processes, so containers/;
const REMEDY = "Use Node.js 20.19 to 26.";
const PORT = 18_432;
const SERVER = `node -e 'require("http").createServer((q, s) => s.end("up")).listen(3000)'`;

describe("a node whose Node.js loses a private API", function () {
  this.timeout(240_000);
  let release: BuiltRelease | undefined;
  let machine: InstalledMachine;

  const changeNode = (change: string): void =>
    writeFileSync(join(machine.prefix, "change.cjs"), change);
  /** Whether the node would be refused a Node.js that lacks only this API. */
  const needs = async (name: NodeApiName): Promise<boolean> => {
    const probed = { version: "27.0.0", failures: [{ name, kind: "missing", error: "" }] } as const;
    return (await checkNodeRestart(probed, join(machine.prefix, "data"))) !== undefined;
  };
  const visit = (): Promise<string> =>
    until(DEADLINE_MS, "the port answers", async () =>
      (await fetch(`http://${machine.address}:${PORT}`)).text(),
    );

  before(async function () {
    needContainerNetworks(this);
    needRelease(this, LAST_RELEASE);
    release = buildRelease(LAST_RELEASE);
    machine = new InstalledMachine(1);
    machine.env["NODE_OPTIONS"] = `--require=${machine.prefix}/change.cjs`;
    changeNode("");
    await machine.sh(`${join(release.root, CLI_SCRIPT_PATH)} install ${machine.flags}`);
    await machine.start();
    const socket = machine.installation.settings()?.socket;
    const mount = `type=bind,source=${socket},target=/run/api.sock`;
    await machine.sh(`skein swarm init --advertise-addr ${machine.address} &&
      skein run --name web -p ${PORT}:3000 -- ${SERVER} &&
      skein run --name own --own-network --mount ${mount} -- sleep 999`);
    changeNode(NO_BINDING);
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") console.log(machine.log);
  });
  after(async () => {
    await machine?.remove();
    release?.remove();
  });

  it("is not restarted by the previous release while a task has its own network", async () => {
    const pid = machine.installation.worker();
    const refusal = await machine.shFails(`skein upgrade ${CHECKOUT}`);
    expect(refusal).to.match(LOSS).and.include(REMEDY);
    expect(machine.installation.worker()).to.equal(pid);
    expect(machine.installation.upgrade()).to.equal(undefined);
    expect([await needs("server-descriptor"), await needs("tls")]).to.deep.equal([true, true]);
  });

  it("is shown by doctor, and refused by install before a file changes", async () => {
    changeNode("");
    await machine.sh(`skein upgrade ${CHECKOUT}`);
    changeNode(NO_BINDING);
    for (const doctor of ["skein doctor --strict", "skein doctor --machine"])
      expect(await machine.shFails(doctor)).to.match(LOSS);

    const refusal = await machine.shFails(`skein install ${machine.flags} --data-port 4790`);
    expect(refusal).to.match(LOSS).and.include(`The node was left as it is. ${REMEDY}`);
    expect(machine.installation.settings()?.options).to.not.include("--data-port");
  });

  it("is installed and upgraded with a warning once no task needs the API", async () => {
    await machine.sh("skein service rm own");
    const install = () => machine.sh(`skein install ${machine.flags}`);
    expect(await until(DEADLINE_MS, "the task has ended", install)).to.match(LOSS);

    writeFileSync(join(machine.prefix, "next.tgz"), await buildTarball("9.0.0"));
    const output = await machine.sh("skein upgrade next.tgz");
    expect(output).to.match(new RegExp(`Warning: host-1: ${LOSS.source}`));
    expect(output).to.include("Upgraded 1 machine to 9.0.0-");
    expect(await visit()).to.equal("up");
    await until(
      DEADLINE_MS,
      "no task has the socket",
      async () => !(await needs("server-descriptor")),
    );
  });
});
