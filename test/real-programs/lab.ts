/** Installed servers with images of Debian's programs, and a laptop whose files no server sees. */
import { execFile, execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { CLI_SCRIPT_PATH, findPackageRoot } from "@skein/common/system/install/program-package";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { BridgedHosts } from "../hosts/network.ts";
import { needContainerNetworks } from "../images/busybox.ts";
import { Server } from "../support/server.ts";
import { buildStackImages } from "./stack-images.ts";

const COMMAND_MS_MAX = 180_000;
const OS_RELEASE = "/etc/os-release";
const SKEIN = join(findPackageRoot(), CLI_SCRIPT_PATH);
const PROJECTS = join(findPackageRoot(), "test/real-programs/projects");

export class Lab {
  readonly hosts: BridgedHosts;
  readonly servers: Server[] = [];
  readonly #count: number;
  #scratch: string | undefined;

  constructor(count: number) {
    this.#count = count;
    this.hosts = new BridgedHosts(count);
  }

  get manager(): Server {
    return must(this.servers[0], "the first server");
  }

  /** The laptop's home directory, which holds the checkouts. */
  get laptop(): string {
    return join(must(this.#scratch, "the scratch directory"), "laptop");
  }

  async open(imageNames: readonly string[]): Promise<void> {
    this.#scratch = fs.mkdtempSync(join(tmpdir(), "skein-stacks-"));
    fs.mkdirSync(this.laptop);
    const images = buildStackImages(this.#scratch, imageNames);

    await this.hosts.make();
    for (let at = 1; at <= this.#count; at += 1) {
      this.servers.push(new Server(`server-${at}`, this.hosts, at));
    }
    for (const server of this.servers) {
      await server.sh(`mount -t tmpfs none ${this.laptop}; ${SKEIN} install`);
    }

    const { manager } = this;
    await manager.sh(`docker swarm init --advertise-addr ${manager.address}`);
    const token = (await manager.sh("docker swarm join-token -q worker")).trim();
    for (const worker of this.servers.slice(1)) {
      await worker.sh(`docker swarm join --token ${token} ${manager.address}:2377`);
    }

    for (const { name, root, changes } of images) {
      const options = changes.map((change) => `--change '${change}'`).join(" ");
      await manager.sh(`tar -c -C ${root} . | docker import ${options} - ${name}`);
    }
  }

  async close(): Promise<void> {
    for (const server of this.servers.toReversed()) await server.remove();
    await this.hosts.remove();
    if (this.#scratch !== undefined) fs.rmSync(this.#scratch, { recursive: true, force: true });
  }

  /** Makes a git checkout of a folder in `projects`. */
  checkOut(project: string, checkout: string): void {
    const cwd = join(this.laptop, checkout);
    fs.cpSync(join(PROJECTS, project), cwd, { recursive: true });
    const commit = "git -c user.name=test -c user.email=test@example.com commit -m first";
    const env = { PATH: process.env["PATH"], HOME: this.laptop };
    execFileSync("sh", ["-ec", `git init -b main; git add .; ${commit}`], { cwd, env });
  }

  /** `file` is relative to the laptop's home directory. */
  edit(file: string, from: string | RegExp, to: string): void {
    const path = join(this.laptop, file);
    const before = fs.readFileSync(path, "utf8");
    expect(before.replace(from, to), `the edit of ${file}`).not.to.equal(before);
    fs.writeFileSync(path, before.replace(from, to));
  }

  /** Runs `skein` in a checkout. */
  run(checkout: string, ...args: readonly string[]): Promise<{ code: unknown; output: string }> {
    const { laptop, manager } = this;
    const env = { PATH: process.env["PATH"], HOME: laptop, SKEIN_HOST: `unix://${manager.socket}` };
    const options = { env, cwd: join(laptop, checkout), timeout: COMMAND_MS_MAX };
    return new Promise((resolve) => {
      execFile(SKEIN, args, options, (error, out, err) => {
        resolve({ code: error === null ? 0 : (error.code ?? error.signal), output: out + err });
      });
    });
  }
}

/** Adds the hooks that open and close a lab with `count` servers. */
export function useLab(count: number, imageNames: readonly string[]): Lab {
  const lab = new Lab(count);
  before("servers with the images", async function () {
    needContainerNetworks(this);
    const system = fs.existsSync(OS_RELEASE) ? fs.readFileSync(OS_RELEASE, "utf8") : "";
    if (!system.includes("VERSION_CODENAME=bookworm") || findHostTool("git") === "") {
      skip(this, "it needs git, and Debian 12 for the names of its packages");
    }
    await lab.open(imageNames);
  });
  after(() => lab.close());
  return lab;
}
