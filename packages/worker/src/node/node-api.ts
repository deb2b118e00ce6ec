/**
 * Serves a worker node's API on the unix socket and, if configured, on TCP. On a manager node the
 * manager process serves both.
 */

import type { ApiClientRow } from "@skein/common/model/client";
import { getApiGroupId } from "@skein/common/system/config/api-group";
import type { AuditTrail } from "@skein/common/system/http/audit-trail";
import { serveUnixSocket, type UnixServer } from "@skein/common/system/http/http-server";
import { serveApiOverTls, type TlsApiListener } from "@skein/common/system/tls/client-listener";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import type { CaUpdate } from "@skein/common/wire/dispatch-messages";
import { createWorkerApi, type WorkerApiDeps } from "../api/server.ts";
import { type NodeContext, WorkerStartError } from "./context.ts";

export interface WorkerApiListenerOptions
  extends Omit<WorkerApiDeps, "expiry">,
    Pick<NodeContext, "identity" | "clock" | "log" | "metrics"> {
  readonly audit: AuditTrail;
}

export class WorkerApiListener {
  readonly #options: WorkerApiListenerOptions;
  #identity: NodeIdentity;
  /** The clients allowed over TCP. Undefined until the leader has sent the list. */
  #clients: readonly ApiClientRow[] | undefined;
  #expiry: WorkerApiDeps["expiry"];
  #server: UnixServer | undefined;
  #listener: TlsApiListener | undefined;

  constructor(options: WorkerApiListenerOptions) {
    this.#options = options;
    this.#identity = options.identity;
  }

  async serve(removal?: string): Promise<void> {
    const { config, clock, log, metrics, containers, audit } = this.#options;
    const deps = { ...this.#options, expiry: this.#expiry, removal };
    const server = await serveUnixSocket({
      path: config.apiSocket,
      group: getApiGroupId(),
      handler: audit.around(createWorkerApi(deps)),
      onUpgrade: (request, socket, head) => {
        audit.upgraded(request, 101);
        containers.router.onUpgrade(request, socket, head);
      },
    });
    if (!server.ok) throw new WorkerStartError(`Cannot start worker: ${server.error.reason}`);
    this.#server = server.value;
    // With the port closed, a context goes on to its next manager.
    if (removal !== undefined) return;
    this.#listener = await serveApiOverTls(config, {
      log,
      metrics,
      identity: this.#identity,
      clients: () => this.#clients,
      wall: () => clock.wall(),
      accept: (stream) => server.value.accept(stream),
      audit,
    });
  }

  onTrustNotice({ clients = [] }: CaUpdate): void {
    this.#clients = clients;
    this.#listener?.clientsChanged();
  }

  /** Call before `serve`. */
  setExpiry(expiry: WorkerApiDeps["expiry"]): void {
    this.#expiry = expiry;
  }

  setIdentity(identity: NodeIdentity): void {
    this.#identity = identity;
    this.#listener?.setIdentity(identity);
  }

  /** Closes the TCP port for a manager process, which takes over the unix socket by itself. */
  async closeTcp(): Promise<void> {
    await this.#listener?.close();
    this.#listener = undefined;
  }

  async close(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await Promise.all([this.closeTcp(), server?.close()]);
  }
}
