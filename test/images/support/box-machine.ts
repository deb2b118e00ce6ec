/** A machine of root outside a cluster, with the docker CLI and a busybox image named `box`. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";
import { DockerCli } from "../../support/docker-cli.ts";
import { Machine } from "../../support/machine.ts";
import { BUSYBOX, needContainerNetworks } from "../busybox.ts";

const TOOLS = "sh cat cp chmod head ls mknod sleep stat wc".split(" ");

export class BoxMachine {
  readonly machine = new Machine(1);
  readonly docker = DockerCli.at(this.machine.socket);
  readonly scratch = fs.mkdtempSync(join(tmpdir(), "skein-box-"));

  /** Skips the suite if the machine lacks something. `add` puts more files into the image. */
  static async start(suite: Mocha.Context, add?: (root: string) => void): Promise<BoxMachine> {
    needContainerNetworks(suite);
    if (process.getuid?.() !== 0 || findHostTool("docker") === "") {
      skip(suite, "it needs root and the docker CLI");
    }
    const box = new BoxMachine();
    await box.machine.start();
    const root = join(box.scratch, "root");
    fs.cpSync(BUSYBOX, join(root, "bin/busybox"), { dereference: true });
    for (const tool of TOOLS) fs.symlinkSync("busybox", join(root, "bin", tool));
    add?.(root);
    spawnSync("tar", ["-cf", `${root}.tar`, "-C", root, "."]);
    await box.ok(`import ${root}.tar box`);
    return box;
  }

  /** Runs `docker` with the words of `line`, then `rest`. The command must succeed. */
  ok(line: string, ...rest: readonly string[]): Promise<string> {
    const options = "$1 --pull never --stop-timeout 0 ";
    return this.docker.ok(...line.replace(/^(run|create) /, options).split(" "), ...rest);
  }

  async remove(): Promise<void> {
    await this.machine.remove();
    fs.rmSync(this.scratch, { recursive: true });
  }
}
