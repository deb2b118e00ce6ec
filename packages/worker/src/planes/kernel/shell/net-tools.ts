/** Runs `ip` and `nft` in a node's network namespace, with many commands per process. */
import { spawn } from "node:child_process";
import { readdir } from "node:fs/promises";

export interface NetCommand {
  readonly program: string;
  readonly args: readonly string[];
  readonly input?: string;
}

/** Where a node's network lives: on the machine itself, or in separate namespaces. */
export interface NamespaceAccess {
  /** The command prefix that runs a program there. */
  readonly enter: readonly string[];
  /** The path through which this process reaches the `/` of those namespaces. */
  readonly root: string;
}

export const HOST_NAMESPACES: NamespaceAccess = { enter: [], root: "" };

/** Where `ip netns` keeps its names. */
const NETNS_DIRECTORY = "/run/netns";

/** Prefix of `ip` commands for IPv6 whose family is not evident from an address. */
const IPV6 = "-6 ";

const ENABLE_IPV6 = `
cd /proc/sys/net/ipv6/conf 2>/dev/null && [ "$(cat lo/disable_ipv6)" = 0 ] || {
  echo "a network of the task uses IPv6, which is disabled on this host" >&2
  exit 1
}
echo 0 >"$1"`;

export class NetTools {
  readonly #access: NamespaceAccess;

  constructor(access: NamespaceAccess = HOST_NAMESPACES) {
    this.#access = access;
  }

  /** Resolves with standard output. A failure's message includes standard error. */
  run({ program, args, input = "" }: NetCommand): Promise<string> {
    const [file = "", ...argv] = [...this.#access.enter, program, ...args];
    return new Promise((resolve, reject) => {
      // An ordinary user's PATH often lacks the folders of `ip` and `nft`.
      const env = { ...process.env, PATH: `${process.env["PATH"] ?? "/usr/bin"}:/usr/sbin:/sbin` };
      const child = spawn(file, argv, { env, stdio: ["pipe", "pipe", "pipe"] });
      let stdout = "";
      let stderr = "";
      child.stdout.on("data", (chunk: Buffer) => {
        stdout += chunk.toString();
      });
      child.stderr.on("data", (chunk: Buffer) => {
        stderr += chunk.toString();
      });
      child.on("error", reject);
      child.stdin.on("error", () => undefined);
      child.on("close", (code) => {
        if (code === 0) resolve(stdout);
        else reject(new Error(`${program} ${args.join(" ")}: ${stderr.trim() || `exit ${code}`}`));
      });
      child.stdin.end(input);
    });
  }

  ip(...args: readonly string[]): Promise<string> {
    return this.run({ program: "ip", args });
  }

  /** Runs every line, even if others fail. The error reports the lines that failed. */
  async ipBatch(lines: readonly string[]): Promise<void> {
    // `-6` applies to a whole batch. Those lines run second, as routes need the addresses.
    const ipv6Lines = lines.filter((line) => line.startsWith(IPV6));
    const others = lines.filter((line) => !line.startsWith(IPV6));
    const rest = ipv6Lines.map((line) => line.slice(IPV6.length));
    try {
      if (others.length > 0) await this.#batch([], others);
    } finally {
      if (rest.length > 0) await this.#batch(["-6"], rest);
    }
  }

  async #batch(options: readonly string[], lines: readonly string[]): Promise<void> {
    const args = [...options, "-force", "-batch", "-"];
    await this.run({ program: "ip", args, input: `${lines.join("\n")}\n` });
  }

  /** A listing as JSON; empty where there is nothing to list. */
  async ipJson(...args: readonly string[]): Promise<readonly unknown[]> {
    const text = await this.ip("-j", ...args);
    const parsed: unknown = text.trim() === "" ? [] : JSON.parse(text);
    return Array.isArray(parsed) ? parsed : [];
  }

  /** Sets a sysctl, given by its name below `net.ipv4`. */
  async setSysctl(name: string, value: number): Promise<void> {
    const path = `/proc/sys/net/ipv4/${name}`;
    await this.run({ program: "sh", args: ["-c", `echo ${value} >"$0"`, path] });
  }

  /** Enables or disables IPv6 on an interface. */
  async allowIpv6(device: string, isAllowed: boolean): Promise<void> {
    const input = isAllowed ? ENABLE_IPV6 : '! [ -e "$1" ] || echo 1 >"$1"';
    const path = `/proc/sys/net/ipv6/conf/${device}/disable_ipv6`;
    await this.run({ program: "sh", args: ["-es", path], input });
  }

  /** The named network namespaces. Empty if the directory does not exist yet. */
  async listNamespaces(): Promise<readonly string[]> {
    return readdir(`${this.#access.root}${NETNS_DIRECTORY}`).catch((): string[] => []);
  }

  /** The path by which this process reaches a named namespace. */
  namespacePath(name: string): string {
    return `${this.#access.root}${NETNS_DIRECTORY}/${name}`;
  }
}
