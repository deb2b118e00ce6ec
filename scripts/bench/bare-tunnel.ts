/** iperf3 through two bare Node.js processes with TLS between them, on loopback. */
import { execFile } from "node:child_process";
import { devNull } from "node:os";
import { promisify } from "node:util";
import { findFreePort } from "../../test/support/free-port.ts";
import { BareCluster } from "./bare-cluster.ts";
import { PeerProcess } from "./peer-process.ts";

const HOST = "127.0.0.1";
const CLIENT_MS_MAX = 30_000;

export class BareTunnel {
  readonly #iperf: string;
  readonly #relays = new BareCluster();
  #sink: PeerProcess | undefined;
  #port = 0;

  constructor(iperf: string) {
    this.#iperf = iperf;
  }

  async start(): Promise<void> {
    const port = await findFreePort();
    const argv = [this.#iperf, "--server", `--bind=${HOST}`, `--port=${port}`];
    this.#sink = new PeerProcess(argv, devNull);
    this.#port = await this.#relays.startTunnel(port);
    await this.#sink.waitUntil(() => this.run("--bytes=256M"));
  }

  /** Returns the client's report as JSON. */
  async run(amount: string): Promise<string> {
    const args = [`--client=${HOST}`, `--port=${this.#port}`, "--json", amount];
    return (await promisify(execFile)(this.#iperf, args, { timeout: CLIENT_MS_MAX })).stdout;
  }

  async stop(): Promise<void> {
    await Promise.all([this.#sink?.stop(), this.#relays.stop()]);
  }
}
