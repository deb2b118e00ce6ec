/** With autolock, a manager's disk holds no readable key, and a restart needs the unlock key. */
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { DockerCli, readCliVersion } from "../support/docker-cli.ts";
import { Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 30_000;

describe("autolock", function () {
  this.timeout(90_000);
  const machine = new Machine(1);
  let key = "";

  before(async () => {
    await machine.start();
    expect((await machine.init()).status).to.equal(200);
    await serves(machine);
    await machine.request("POST /secrets/create", { body: { Name: "pw", Data: "aHVudGVyMg==" } });
  });
  after(() => machine.remove());

  it("has no private key on the disk, after docker swarm update --autolock", async function () {
    if (readCliVersion("docker") === "") skip(this, "it needs the docker CLI");
    expect(privateKeys(machine)).not.to.deep.equal([]);
    const docker = DockerCli.at(machine.socket);
    const output = await docker.ok("swarm", "update", "--autolock=true");
    key = /SWMKEY-1-[\w+/]{43}/.exec(output)?.[0] ?? "";
    expect(await docker.ok("swarm", "unlock-key", "-q")).to.equal(`${key}\n`);
    await eventually(
      DEADLINE_MS,
      "no key on the disk",
      () => expect(privateKeys(machine)).to.be.empty,
    );
    expect((await machine.request("GET /nodes")).status).to.equal(200);
  });

  it("needs no key when a process of it was killed", async () => {
    await machine.kill();
    await machine.start();
    await serves(machine);
  });

  it("is locked after it was stopped, and returns Docker's error", async () => {
    await machine.stop();
    await machine.start();
    const { body } = await machine.request("GET /info");
    expect(body).to.have.nested.property("Swarm.LocalNodeState", "locked");
    const refused = await machine.request("GET /nodes");
    expect(refused.status).to.equal(503);
    expect(refused.message).to.include('Please use "docker swarm unlock" to unlock it');
    const wrong = { UnlockKey: `SWMKEY-1-${"A".repeat(43)}` };
    const response = await machine.request("POST /swarm/unlock", { body: wrong });
    expect([response.status, response.message]).to.deep.equal([
      400,
      "swarm could not be unlocked: invalid key provided",
    ]);
  });

  it("resumes after docker swarm unlock, and has its secrets", async () => {
    const docker = DockerCli.at(machine.socket);
    const unlocked = await docker.run(["swarm", "unlock"], `${key}\n`);
    expect(unlocked.code, unlocked.err).to.equal(0);
    await serves(machine);
    expect(await docker.ok("secret", "ls", "--format", "{{.Name}}")).to.equal("pw\n");
    expect(privateKeys(machine)).to.deep.equal([]);
    expect((await docker.run(["swarm", "unlock"], `${key}\n`)).err).to.include("not locked");
  });

  it("rotates the unlock key, and stores plain keys again when turned off", async () => {
    const docker = DockerCli.at(machine.socket);
    const other = await docker.ok("swarm", "unlock-key", "--rotate", "-q");
    expect(other)
      .to.match(/^SWMKEY-1-/)
      .and.not.include(key);
    await docker.ok("swarm", "update", "--autolock=false");
    await until(DEADLINE_MS, "keys in the clear", () => privateKeys(machine).length > 0);
  });

  it("needs no unlock key for a store key that is made after autolock was turned off", async () => {
    const rotated = await machine.request("POST /skein/v1/store-key");
    expect(rotated.status, String(rotated.message)).to.equal(200);
    const { id } = rotated.body as { id: string };
    await until(DEADLINE_MS, "only the new store key", () => {
      const names = readdirSync(join(machine.directory, "identity"));
      return names.filter((name) => name.startsWith("store")).join() === `store-${id}.key`;
    });
    await machine.stop();
    await machine.start();
    const { body } = await machine.request("GET /info");
    expect(body).to.not.have.nested.property("Swarm.LocalNodeState", "locked");
    await serves(machine);
  });

  it("leaves while it is locked, and takes its layers out of the cache", async function () {
    // An ordinary user's layers lie in the state directory.
    needRoot(this);
    await DockerCli.at(machine.socket).ok("swarm", "update", "--autolock=true");
    await eventually(
      DEADLINE_MS,
      "no key on the disk",
      () => expect(privateKeys(machine)).to.be.empty,
    );
    await machine.stop();
    // A power cut leaves a locked node with its cache.
    const cache = resolveBundleDirectory(
      machine.directory,
      must(readNodeConfigFile(machine.directory), "node.json").nodeId,
    );
    mkdirSync(join(cache, "layers"), { recursive: true });
    await machine.start();
    const left = await machine.request("POST /swarm/leave", { query: { force: "1" } });
    expect(left.status, String(left.message)).to.equal(200);
    expect(existsSync(cache)).to.equal(false);
  });
});

function serves(machine: Machine): Promise<unknown> {
  return until(DEADLINE_MS, "the swarm", async () => {
    return (await machine.request("GET /swarm")).status === 200;
  });
}

/** Lists the identity files that contain an unencrypted key. */
function privateKeys({ directory }: Machine): readonly string[] {
  const names = readdirSync(join(directory, "identity"));
  return names.filter((name) => {
    const text = readFileSync(join(directory, "identity", name), "utf8");
    return text.includes("PRIVATE KEY") || /"key":"[\w+/]{43}="/.test(text);
  });
}
