/** Paths beside a Compose file, deployed to two nodes that do not have the project's directory. */

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect } from "chai";
import { needContainerNetworks } from "../images/busybox.ts";
import { makeImage } from "../support/image.ts";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { eventually } from "../support/wait.ts";
import { BridgedHosts } from "./network.ts";

const DEADLINE_MS = 60_000;
const COMPOSE = `
x-box: &box
  image: tools:v1
  user: app
  command: [sleep, "999"]
  stop_grace_period: 1ms
  deploy: { update_config: { monitor: 1ms } }
services:
  web:
    <<: *box
    environment: [RELEASE]
    volumes: [./site.conf:/etc/site.conf, "./app:/app:ro", ./data:/data, ./db.sqlite:/db.sqlite]
    depends_on: [web.1]
  # It is named like a task of web.
  web.1:
    <<: *box
    user: root
    volumes: [./data/inbox:/inbox]
`;

describe("paths beside a Compose file, on remote nodes", function projectPaths() {
  this.timeout(180_000);
  const hosts = new BridgedHosts(2);
  const scratch = mkdtempSync(join(tmpdir(), "skein-project-"));
  const checkouts = join(scratch, "checkouts");
  const hide = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none "$0" && exec "$@"'];
  const on = (at: number) => ({
    address: hosts.address(at),
    inside: [...hosts.inside(at), ...hide, checkouts],
  });
  const manager = new Machine(1, on(1));
  const worker = new Machine(2, on(2));

  before("a cluster with an image, and a project", async function start() {
    needContainerNetworks(this);
    write({ "compose.yml": COMPOSE, ".env": "RELEASE=1", "site.conf": "one {{.Node}}\n" });
    write({ "app/main.sh": "code-1\n", "app/.env": "key-1\n", "data/seed": "seed\n" });
    write({ "db.sqlite": "rows\n" });
    for (const name of ["app", "data"]) {
      const file = Buffer.from(join(checkouts, "first", name, "caf\xe9"), "latin1");
      writeFileSync(file, `latin-${name}\n`, { mode: name === "app" ? 0o600 : 0o644 });
    }
    await hosts.make();
    await Promise.all([manager.start(), worker.start()]);
    expect((await manager.init()).status).to.equal(200);
    expect((await worker.join(manager, (await manager.tokens()).Worker)).status).to.equal(200);
    await skein(
      "image",
      "load",
      makeImage(join(scratch, "image"), { programs: ["getent"] }).archive,
    );
  });
  after("no trace", async () => {
    await worker.remove();
    await manager.remove();
    await hosts.remove();
    removeScratch(scratch);
  });

  it("are only listed by a plan", async () => {
    expect(await deploy("first", "--plan")).to.match(/^\.\/data: volume app_data-\w+, filled on/m);
    for (const noun of ["volume", "bundle", "config", "service"]) {
      expect(await skein(noun, "ls")).not.to.include("app_");
    }
  });

  it("fill no volume if the store refuses the stack", async () => {
    const taken = "x-: &port { ports: ['8471:80'] }\n";
    const compose = COMPOSE.replaceAll("<<: *box", "<<: [*box, *port]");
    write({ "refused.yml": `${taken}${compose}` });
    const file = join(checkouts, "first/refused.yml");
    const { code, text } = await manager.skein(
      "deploy",
      "--resolve-image",
      "never",
      "-c",
      file,
      "app",
    );
    expect([code, text.includes("8471")], text).to.deep.equal([1, true]);
    expect(await skein("volume", "ls")).not.to.include("app_");
  });

  it("reach the tasks, which share the data", async () => {
    const output = await deploy("first");
    expect(output).to.include("./site.conf: config").and.include("1 key file");
    await inside("web.1", "echo marker > /inbox/marker");
    expect(await readAll()).to.equal("one {{.Node}} code-1 key-1 seed marker rows");
  });

  it("keep names that are not UTF-8, and hide a bundle from the node's users", async () => {
    const script = 'name=$(printf "caf\\351"); cat /app/$name /data/$name /proc/self/mountinfo';
    const output = await inside("web", script);
    expect(output).to.include("latin-app\nlatin-data");
    const [mounted = ""] = /\/skein\/\w+\/mounted(?=\/[0-9a-f]{64})/.exec(output) ?? [];
    expect(statSync(`/var/cache${mounted}`).mode & 0o777, output).to.equal(0o700);
  });

  it("belong to a service with a dot in its name, which others can resolve", async () => {
    expect(await inside("web", "getent hosts web.1")).to.match(/^[\d.]+\s+web\.1$/m);
    expect(await skein("ps", "app_web.1")).to.include("app_web.1.1");
    await skein("logs", "app_web.1");
  });

  it("change nothing when another checkout deploys them", async () => {
    execFileSync("cp", ["-R", join(checkouts, "first"), join(checkouts, "second")]);
    expect(JSON.parse(await deploy("second", "--json"))).to.include({ Changed: false });
  });

  it("stop a checkout in which a directory is empty, unless a flag accepts that", async () => {
    execFileSync("find", [join(checkouts, "second/app"), "-type", "f", "-delete"]);
    const file = join(checkouts, "second/compose.yml");
    const { code, text } = await manager.skein("deploy", "-c", file, "app");
    expect([code, text.includes("./app is empty")], text).to.deep.equal([1, true]);
    expect(await deploy("second", "--plan", "--allow-missing-files"))
      .to.include("0 files instead of 3")
      .and.include("~ service app_web\n    mount /app changed\n    secret /app/.env removed");
  });

  it("take changed configuration and code, and keep the data", async () => {
    write({ ".env": "RELEASE=2", "site.conf": "two\n", "data/seed": "local\n" });
    write({ "app/main.sh": "code-2\n", "app/.env": "key-2\n" });
    expect(await deploy("first")).to.include("./data has local changes that were not sent");
    expect(await readAll()).to.equal("two code-2 key-2 seed marker rows");
    const diff = await skein("stack", "diff", "app", "-c", join(checkouts, "first/compose.yml"));
    expect(diff).to.include("~ path ./site.conf: config").and.include("./data has local changes");
  });

  it("roll back with the revision", async () => {
    await skein("stack", "rollback", "app");
    expect(await readAll()).to.equal("one {{.Node}} code-1 key-1 seed marker rows");
  });

  it("find their volumes again after the stack was removed", async () => {
    await skein("stack", "rm", "app");
    await eventually(DEADLINE_MS, "no bundle is left", async () => {
      expect(await skein("bundle", "ls")).not.to.include("app_");
    });
    expect(await deploy("first")).to.include("./data was not sent");
    expect(await readAll()).to.equal("two code-2 key-2 seed marker rows");
  });

  it("give their label when a task cannot write to them", async () => {
    const web = {
      image: "tools:v1",
      command: ["sh", "-c", "echo > /site.conf"],
      // Without a check, the task could count as running before it fails.
      healthcheck: { test: ["CMD", "cat", "/missing"] },
      volumes: ["./site.conf:/site.conf"],
    };
    write({ "writer.yml": JSON.stringify({ services: { web } }) });
    const file = join(checkouts, "first/writer.yml");
    const { code, text } = await manager.skein(
      "deploy",
      "--resolve-image",
      "never",
      "-c",
      file,
      "w",
    );
    expect([code, text.includes("skein.paths=./site.conf=volume")], text).to.deep.equal([1, true]);
  });

  function write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      const path = join(checkouts, "first", name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
  }

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, text } = await manager.skein(...args);
    expect(code, text).to.equal(0);
    return text;
  }

  function deploy(checkout: string, ...flags: readonly string[]): Promise<string> {
    const file = join(checkouts, checkout, "compose.yml");
    return skein("deploy", "--resolve-image", "never", "-c", file, ...flags, "app");
  }

  function inside(service: string, script: string): Promise<string> {
    return skein("exec", `app_${service}`, "sh", "-c", script);
  }

  async function readAll(): Promise<string> {
    const files = "/etc/site.conf /app/main.sh /app/.env /data/seed /data/inbox/marker /db.sqlite";
    return (await inside("web", `cat ${files}`)).trim().replaceAll("\n", " ");
  }
});
