/** Runs Pebble, the ACME authority for tests. It needs root, for a hosts file of its own. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fetchText } from "@skein/common/system/outbound/client";
import { until } from "./wait.ts";

export const HAS_PEBBLE = existsSync("/usr/bin/pebble");

export class Pebble {
  readonly #directory = mkdtempSync(join(tmpdir(), "skein-pebble-"));
  readonly #hosts = join(this.#directory, "hosts");
  readonly #ca = join(this.#directory, "ca.pem");
  readonly #address: string;
  #child: ChildProcess | undefined;
  /** A prefix for commands that should resolve the names of `setHosts`. */
  readonly inside = [
    ...["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"'],
    this.#hosts,
  ];

  constructor(address = "127.0.0.1") {
    this.#address = address;
    this.setHosts({});
  }

  /** The flags of `skein swarm update` that select this authority. */
  get flags(): readonly string[] {
    return ["--acme-directory", `https://${this.#address}:14000/dir`, "--acme-ca", this.#ca];
  }

  setHosts(addresses: Readonly<Record<string, string>>): void {
    const lines = Object.entries({ localhost: "127.0.0.1", ...addresses });
    writeFileSync(this.#hosts, lines.map(([name, address]) => `${address} ${name}\n`).join(""));
  }

  /** Returns the root of the certificates that it issues. They are valid for `lifeSeconds`. */
  async start(lifeSeconds: number): Promise<string> {
    const address = this.#address;
    const [key, config] = [join(this.#directory, "key"), join(this.#directory, "config")];
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble";
    const files = ["-keyout", key, "-out", this.#ca, "-addext", `subjectAltName=IP:${address}`];
    execFileSync("openssl", [...request.split(" "), ...files], { stdio: "ignore" });
    const pebble = {
      listenAddress: `${address}:14000`,
      managementListenAddress: `${address}:15000`,
      certificate: this.#ca,
      privateKey: key,
      httpPort: 80,
      tlsPort: 443,
      certificateValidityPeriod: lifeSeconds,
    };
    writeFileSync(config, JSON.stringify({ pebble }));
    const [command = "", ...args] = [...this.inside, "pebble", "-config", config];
    const env = { ...process.env, PEBBLE_VA_NOSLEEP: "1", PEBBLE_AUTHZREUSE: "0" };
    this.#child = spawn(command, args, { env, stdio: "ignore" });
    const options = { authorities: [readFileSync(this.#ca, "utf8")], address, timeoutMs: 10_000 };
    let root = "";
    await until(60_000, "pebble serves its root", async () => {
      const url = new URL(`https://${address}:15000/roots/0`);
      root = (await fetchText(url, options).catch(() => undefined))?.text ?? "";
      return root !== "";
    });
    return root;
  }

  stop(): void {
    this.#child?.kill("SIGKILL");
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
