/**
 * Keeps a private local socket connected to one of a cluster's servers, for as long as a command
 * runs. A command such as `dashboard` outlives a connection, and the server too.
 */
import { rmSync, symlinkSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { ok, type Result } from "@skein/common/result";
import type { SshHost } from "./host.ts";
import { REQUEST_RETRY_MS } from "./limits.ts";
import {
  chooseServer,
  describeNodeState,
  type OpenServer,
  readNodeState,
  type ServerChoice,
} from "./server-choice.ts";
import { openSshLink, SSH_PROBE_MS, type SshLink } from "./ssh-link.ts";
import { SocketDirectory } from "./ssh-process.ts";

const RECONNECT_MS = 1000;
/** The server in use is checked at this interval. */
const CHECK_MS = 5000;
/** One failed check may be a restart or an election. */
const FAILED_CHECKS_MAX = 2;

type Server = OpenServer & SshLink;

export class SshTunnel {
  readonly #directory = new SocketDirectory();
  /** A link to the current connection's socket. */
  readonly path = this.#directory.createPath();
  readonly #hosts: readonly SshHost[];
  readonly #needsManager: boolean;
  readonly #notify: (text: string) => void;

  /** All hosts are nodes of one cluster. A single one is used whatever its role. */
  constructor(hosts: readonly SshHost[], needsManager: boolean, notify: (text: string) => void) {
    this.#hosts = hosts;
    this.#needsManager = needsManager && hosts.length > 1;
    this.#notify = notify;
  }

  /** With `canPrompt`, ssh may ask for a password. It never may when the tunnel reconnects. */
  async open(canPrompt: boolean): Promise<Result<void, string>> {
    const choice = await this.#choose(canPrompt);
    if (!choice.ok) return choice;
    this.#use(choice.value);
    void this.#maintain(choice.value.server);
    return ok(undefined);
  }

  #choose(canPrompt: boolean): Promise<Result<ServerChoice<Server>, string>> {
    return chooseServer(this.#hosts, async (host): Promise<Result<Server, string>> => {
      const link = await openSshLink(host, canPrompt, this.#directory);
      if (!link.ok) return link;
      const server = { ...link.value, url: host.url };
      if (!this.#needsManager) return ok(server);
      const state = await readNodeState(server.path, SSH_PROBE_MS);
      if (!state.ok) server.close();
      return state.ok ? ok({ ...server, state: state.value }) : state;
    });
  }

  #use({ server, notice }: ServerChoice<Server>): void {
    symlinkSync(server.path, this.path);
    if (notice !== "") this.#notify(notice);
  }

  async #maintain(first: Server): Promise<void> {
    for (let server = first; server.lost !== undefined; ) {
      const next = await this.#findReplacement(server, server.lost);
      rmSync(this.path, { force: true });
      server.close();
      // By then the client has stopped repeating any request that the old server may have got.
      if (next.server.url !== server.url) await pause(REQUEST_RETRY_MS + RECONNECT_MS);
      this.#use({ ...next, notice: next.notice || `Using ${next.server.url}` });
      server = next.server;
    }
  }

  /** Resolves once the server has failed and another connection is open. */
  async #findReplacement(server: Server, lost: Promise<unknown>): Promise<ServerChoice<Server>> {
    let isLost = false;
    let isCurrent = true;
    let wake = new AbortController();
    void lost.then(() => {
      isLost = true;
      wake.abort();
      if (isCurrent) this.#notify(`Lost the connection to ${server.url}`);
    });
    for (let failed = 0; ; ) {
      await pause(CHECK_MS, wake.signal);
      wake = new AbortController();
      if (isLost) wake.abort();
      failed = isLost || (await this.#isFailing(server)) ? failed + 1 : 0;
      if (isLost) await pause(RECONNECT_MS);
      else if (failed < FAILED_CHECKS_MAX) continue;
      const choice = await this.#choose(false);
      if (!choice.ok) continue;
      isCurrent = !isLost && !choice.value.isSuitable;
      if (!isCurrent) return choice.value;
      choice.value.server.close();
    }
  }

  async #isFailing({ path }: Server): Promise<boolean> {
    const state = await readNodeState(path, SSH_PROBE_MS);
    if (state.ok) return this.#needsManager && describeNodeState(state.value) !== undefined;
    // A new connection to the same server helps only if this one is silent.
    return this.#needsManager || state.code === "timeout";
  }
}

/** Does not keep this process running. */
function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return sleep(ms, undefined, { ref: false, signal }).catch(() => undefined);
}
