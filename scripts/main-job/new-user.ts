/**
 * A new user at a shell, who runs commands in one folder with a fresh home and a minimal
 * environment. The folder is a clone of Skein, or has Skein installed.
 */
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface CommandResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** The location of Skein's files, relative to the stranger's folder. */
const PROGRAM = {
  checkout: ".",
  tarball: "node_modules/skein",
  git: "node_modules/skein",
} as const;

export type Origin = keyof typeof PROGRAM;

export const ORIGINS: readonly string[] = Object.keys(PROGRAM);

export function isOrigin(text: string): text is Origin {
  return ORIGINS.includes(text);
}

export class NewUser {
  readonly home: string;
  readonly folder: string;
  readonly repository: string;
  readonly program: string;
  readonly #uid: number | undefined;

  constructor(home: string, uid: number | undefined, origin: Origin) {
    this.home = home;
    this.folder = join(home, "app");
    this.repository = join(home, "repository");
    this.program = PROGRAM[origin];
    this.#uid = uid;
  }

  /** Makes the stranger the owner of everything in the home directory. */
  own(): void {
    if (this.#uid === undefined) return;
    execFileSync("chown", ["-R", `${this.#uid}:${this.#uid}`, this.home]);
  }

  /** Runs a command in the folder. Does not throw if the command fails. */
  run(
    program: string,
    args: readonly string[],
    env: NodeJS.ProcessEnv = {},
  ): Promise<CommandResult> {
    const { PATH, npm_config_registry: registry } = process.env;
    const base = { PATH, HOME: this.home, npm_config_registry: registry, LANG: "C.UTF-8" };
    const known = Object.entries({ ...base, ...env }).filter(([, value]) => value !== undefined);
    return new Promise((resolve, reject) => {
      const child = spawn(program, args, {
        cwd: this.folder,
        env: Object.fromEntries(known),
        stdio: ["ignore", "pipe", "pipe"],
        ...(this.#uid === undefined ? {} : { uid: this.#uid, gid: this.#uid }),
      });
      let out = "";
      let err = "";
      child.stdout.on("data", (chunk) => (out += String(chunk)));
      child.stderr.on("data", (chunk) => (err += String(chunk)));
      child.on("error", reject);
      child.on("exit", (code, signal) => {
        // A detached grandchild may keep the pipes open, so do not wait for them to close. The
        // output so far has been read after one more turn of the event loop.
        const onData = (): void => {
          child.stdout.destroy();
          child.stderr.destroy();
          resolve({ code: code ?? (signal === null ? 1 : 128), out, err });
        };
        setImmediate(() => setImmediate(onData));
      });
    });
  }

  /** Runs a command that must succeed, and returns its output. */
  async ok(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
    const output = await this.run(program, args, env);
    if (output.code === 0) return output.out;
    throw new Error(
      `${program} ${args.join(" ")}: exit ${output.code}: ${output.err || output.out}`,
    );
  }

  skein(args: readonly string[]): Promise<string> {
    return this.ok("node", [join(this.program, "packages/cli/bin/skein"), ...args]);
  }

  docker(args: readonly string[]): Promise<string> {
    return this.ok("docker", args, { DOCKER_HOST: this.cluster().api });
  }

  cluster(): ClusterJson {
    const path = join(this.home, ".local/state/skein/default/cluster.json");
    return JSON.parse(readFileSync(path, "utf8"));
  }
}

export interface ClusterJson {
  readonly api: string;
  readonly launcher?: { readonly pid: number };
  readonly nodes: readonly {
    readonly name: string;
    readonly role: string;
    readonly id: string;
    readonly address: string;
    readonly pids: { readonly manager?: number; readonly worker?: number };
  }[];
}
