/** Runs one or more versions of the unmodified docker CLI against a real cluster. */
import { spawn, spawnSync } from "node:child_process";
import { dirname, join } from "node:path";
import type { LocalCluster } from "./local-cluster.ts";
import { until } from "./wait.ts";

/** The CLIs to test. Set `SKEIN_DOCKER_CLIS=docker:/path/to/another` to run several. */
export const CLIS: readonly string[] = (process.env["SKEIN_DOCKER_CLIS"] ?? "docker")
  .split(":")
  .filter((cli) => cli !== "");

export interface DockerResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export interface DockerRunOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  readonly input?: string;
  /** The node whose socket to use. The default is the cluster's socket. */
  readonly node?: string;
}

export function readCliVersion(program: string): string {
  const { stdout } = spawnSync(program, ["version", "-f", "{{.Client.Version}}"]);
  return stdout?.toString().trim() ?? "";
}

/** The recorded sessions contain wording that only version 28 prints. */
export function isRecordedVersion(program: string): boolean {
  return readCliVersion(program).startsWith("28.");
}

export class DockerCli {
  readonly #cluster: Pick<LocalCluster, "stateDir">;
  readonly #program: string;

  /** Returns a CLI for a single machine's socket. */
  static at(socket: string): DockerCli {
    return new DockerCli({ stateDir: dirname(socket) });
  }

  constructor(cluster: Pick<LocalCluster, "stateDir">, program = CLIS[0] ?? "docker") {
    this.#cluster = cluster;
    this.#program = program;
  }

  /** Runs a command, and returns its result even if it fails. */
  run(args: readonly string[], input = "", node = ""): Promise<DockerResult> {
    return this.runIn({ input, node }, args);
  }

  runIn({ env = {}, cwd, input = "", node = "" }: DockerRunOptions, args: readonly string[]) {
    const socket = join(this.#cluster.stateDir, node, "skein.sock");
    return new Promise<DockerResult>((resolve, reject) => {
      const child = spawn(this.#program, args, {
        cwd,
        env: { ...process.env, ...env, DOCKER_HOST: `unix://${socket}` },
      });
      let out = "";
      let err = "";
      child.stdout.on("data", (chunk) => {
        out += String(chunk);
      });
      child.stderr.on("data", (chunk) => {
        err += String(chunk);
      });
      // Ignore EPIPE from a command that exits without reading its input.
      child.stdin.on("error", () => undefined);
      child.stdin.end(input);
      child.on("error", reject);
      child.on("close", (code) => resolve({ code: code ?? 1, out, err }));
    });
  }

  /** Runs a command that must succeed, and returns its stdout. */
  async ok(...args: readonly string[]): Promise<string> {
    const ran = await this.run(args);
    if (ran.code === 0) return ran.out;
    throw new Error(`docker ${args.join(" ")}: exit ${ran.code}: ${ran.err}${ran.out}`);
  }

  /**
   * Repeats a command until its output matches. The cluster shows what its nodes have reported, so
   * it lags slightly behind a change on a node.
   */
  shows(pattern: RegExp, ...args: readonly string[]): Promise<string> {
    return until(60_000, `docker ${args.join(" ")} shows ${pattern}`, async () => {
      const { out, err } = await this.run(args);
      if (pattern.test(out)) return out;
      throw new Error(`it shows ${JSON.stringify(out + err)}`);
    });
  }

  /** Removes services and waits until their tasks have stopped, so the next test starts clean. */
  async removeServices(...names: readonly string[]): Promise<void> {
    await this.run(["service", "rm", ...names]);
    await until(60_000, `the tasks of ${names.join(", ")} have stopped`, async () => {
      const { out } = await this.run([
        "ps",
        "--format",
        '{{.Label "com.docker.swarm.service.name"}}',
      ]);
      return !out.split("\n").some((name) => names.includes(name));
    });
  }
}
