/** A stopped server of 0.16.0 uses switches that this checkout lacks. */
import { readFileSync, writeFileSync } from "node:fs";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { expect } from "chai";
import { InstalledMachine } from "../support/installed-machine.ts";
import {
  type BuiltRelease,
  buildRelease,
  needRelease,
  RELEASE_0_16,
} from "../support/last-release.ts";

const CHECKOUT = findPackageRoot();
const OPTION = "--bind-all-virtual-addresses";

describe("a stopped server that uses a removed switch", function () {
  this.timeout(180_000);
  let built: BuiltRelease;
  let machine: InstalledMachine;

  function install(root: string): string {
    const [places] = machine.flags.split(" -- ");
    return `${root}/packages/cli/bin/skein install ${places}`;
  }

  function editStartScript(edit: (text: string) => string): void {
    const { runFile } = machine.installation;
    writeFileSync(runFile, edit(readFileSync(runFile, "utf8")));
  }

  before("the release (needs the repository's history)", function build() {
    needRelease(this, RELEASE_0_16);
    built = buildRelease(RELEASE_0_16);
  });
  beforeEach(() => {
    machine = new InstalledMachine(1);
  });
  afterEach(async function remove() {
    if (this.currentTest?.state === "failed") console.log(machine.log.split("\n").slice(-40));
    await machine.remove();
  });
  after(() => built?.remove());

  it("is installed without a harmless option", async () => {
    await machine.sh(`${install(built.root)} -- ${OPTION} --name a`);
    expect(await machine.sh(install(CHECKOUT))).to.include(`Dropped the worker option ${OPTION}`);
    expect(machine.installation.settings()?.options).to.deep.equal(["--name", "a"]);
  });

  it("is not installed with an option that sent traffic another way", async () => {
    await machine.sh(`${install(built.root)} -- --bypass-host-firewall`);
    // Only for root did it have an effect.
    const isRoot = process.getuid?.() === 0;
    if (isRoot) expect(await machine.shFails(install(CHECKOUT))).to.include(": -- --keep-tasks");
    await machine.sh(`${install(CHECKOUT)} ${isRoot ? "-- --keep-tasks" : ""}`);
    expect(machine.installation.settings()?.options).to.not.include("--bypass-host-firewall");
  });

  it("ignores a harmless option that only the start script has, and says so", async () => {
    await machine.sh(`${CHECKOUT}/packages/cli/bin/skein install ${machine.flags}`);
    editStartScript((text) => `${text.trimEnd()} ${OPTION}\n`);
    await machine.start();
    expect(machine.log).to.match(new RegExp(`an option is ignored.*${OPTION} was removed`));
  });

  it("does not start with a variable that sent traffic another way", async () => {
    await machine.sh(`${CHECKOUT}/packages/cli/bin/skein install ${machine.flags}`);
    const variables = "SKEIN_PROXY=off HTTPS_PROXY=proxy.invalid:3128";
    const text = await machine.shFails(`${variables} ${machine.installation.runFile}`);
    expect(text).to.include("Cannot start worker: SKEIN_PROXY=off was removed");
  });
});
