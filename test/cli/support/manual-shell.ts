/** Runs the commands of a manual page as a reader would, with a temporary home directory. */
import { execFile } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { findFreePort } from "../../support/free-port.ts";
import { followTranscript, parseTranscript, SESSION_SCRIPT } from "../../support/transcript.ts";

const COMMAND_MS = 120_000;
/** The published ports of the examples. They are replaced, since they may be in use here. */
const EXAMPLE_PORT = /\b8\d{3}\b/g;
/** A block that the reader saves under the name in its first line. */
const CONFIG_FILE = /^```haproxy\n(# (\S+)\n.*?)^```/gms;

export class ManualShell {
  readonly #home = mkdtempSync(join(tmpdir(), "skein-manual-"));
  #sessions = 0;

  constructor() {
    // Under root, tasks run as other users.
    chmodSync(this.#home, 0o755);
    cpSync("examples", join(this.#home, "examples"), { recursive: true });
  }

  /** Fails if a command fails, or prints something other than the page shows for it. */
  async runPage(path: string): Promise<void> {
    const page = await withFreePorts(readFileSync(path, "utf8"));
    for (const [, text = "", name = ""] of page.matchAll(CONFIG_FILE)) {
      writeFileSync(join(this.#home, name), text);
    }
    const commands = parseTranscript(page);
    if (commands.length === 0) throw new Error(`${path} has no console block`);
    const session = this.#newSession();
    await followTranscript(commands, (command) => this.run(command, session));
  }

  /** Returns the command's standard output, or throws if it fails. */
  async run(command: string, session: string = this.#newSession()): Promise<string> {
    const PATH = `${resolve("packages/cli/bin")}:${process.env["PATH"]}`;
    const env = { PATH, HOME: this.#home, LANG: "C.UTF-8", COMMAND: command, SESSION: session };
    const options = { cwd: this.#home, env, timeout: COMMAND_MS };
    const running = promisify(execFile)("sh", ["-c", SESSION_SCRIPT], options);
    running.child.stdin?.end();
    const { stdout } = await running.catch((error) => {
      throw new Error(`${command}: exit ${error.code}: ${error.stderr}${error.stdout}`);
    });
    return stdout;
  }

  /** Also removes the clusters that a failed page left running. */
  async close(): Promise<void> {
    const clusters = join(this.#home, ".local/state/skein");
    for (const name of existsSync(clusters) ? readdirSync(clusters) : []) {
      if (!existsSync(join(clusters, name, "cluster.json"))) continue;
      await this.run(`skein down --purge --cluster ${name}`);
    }
    rmSync(this.#home, { recursive: true, force: true, maxRetries: 20 });
  }

  #newSession(): string {
    this.#sessions += 1;
    const path = join(this.#home, `.session-${this.#sessions}`);
    writeFileSync(path, "");
    return path;
  }
}

async function withFreePorts(page: string): Promise<string> {
  const ports = new Map<string, number>();
  for (const port of new Set(page.match(EXAMPLE_PORT))) ports.set(port, await findFreePort());
  return page.replace(EXAMPLE_PORT, (port) => String(ports.get(port)));
}
