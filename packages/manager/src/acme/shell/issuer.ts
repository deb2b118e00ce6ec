/** Performs the steps of orders.ts while this manager is the leader. */
import { errorMessage } from "@skein/common/error-message";
import { secretId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { readAcmeSettings } from "@skein/common/model/acme-settings";
import { getCertificateSecretName } from "@skein/common/model/domain";
import { isLocalNode } from "@skein/common/model/node";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import { generateNodeKey } from "@skein/common/system/tls/certificates";
import type { ReplicationAccess } from "../../replication/shell/access.ts";
import type { Command } from "../../store/command.ts";
import { ReadTracker } from "../../store/read-tracker.ts";
import type { RowChange } from "../../store/view.ts";
import type { Keyring } from "../../trust/keyring.ts";
import { CertificateOrders } from "../orders.ts";
import {
  type AcmeContext,
  type AcmeResult,
  type AcmeStep,
  type AcmeWrite,
  isAuthorityRequest,
} from "../protocol.ts";
import {
  ACCOUNT_SECRET_NAME,
  formatAccountLabels,
  formatCertificateLabels,
  formatOrderLabels,
  getOrderSecretName,
} from "../records.ts";
import { checkHost } from "./check-host.ts";
import { AcmeClient } from "./client.ts";
import { computeThumbprint } from "./keys.ts";

/** Pause after a change, so that close changes are handled together. */
const SETTLE_MS = 100;
/** The longest sleep. Deadlines are on the wall clock, which may jump. */
const SLEEP_MS_MAX = 60_000;

export interface IssuerBackend extends ReplicationAccess {
  newId(): string;
  watch(onChange: (changes: readonly RowChange[]) => void): unknown;
}

export class CertificateIssuer {
  readonly #backend: IssuerBackend;
  readonly #reads: ReadTracker;
  readonly #keyring: Keyring;
  readonly #clock: Clock;
  readonly #checkHost: typeof checkHost;
  #orders = new CertificateOrders();
  #client: { readonly identity: string; readonly client: AcmeClient } | undefined;
  #timer: Timer | undefined;
  /** True from a change until the steps that it causes are done. */
  #isBusy = false;

  constructor(backend: IssuerBackend, keyring: Keyring, clock: Clock, check = checkHost) {
    this.#backend = backend;
    this.#keyring = keyring;
    this.#clock = clock;
    this.#checkHost = check;
    this.#reads = new ReadTracker(backend.view);
    backend.watch((changes) => {
      if (this.#reads.isAffectedBy(changes)) this.changed();
    });
    this.changed();
  }

  /** Call when this manager's role has changed. */
  changed(): void {
    if (!this.#backend.isLeader()) {
      this.#orders = new CertificateOrders();
      return;
    }
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#timer?.cancel();
    this.#timer = this.#clock.after(SETTLE_MS, () => void this.#run());
  }

  async #run(): Promise<void> {
    try {
      while (this.#backend.isLeader()) {
        const orders = this.#orders;
        const step = orders.next(this.#context());
        if (step.kind === "wait") return this.#sleep(step.until);
        const result = await this.#perform(step).catch((error: unknown): AcmeResult => {
          const reason = errorMessage(error);
          this.#backend.log.write("warn", "certificate step failed", { step: step.kind, reason });
          return { kind: "failed", reason, isTemporary: true };
        });
        orders.finished(this.#context(), step, result);
      }
    } finally {
      this.#isBusy = false;
    }
  }

  #sleep(until: number | undefined): void {
    if (until === undefined) return;
    const delayMs = Math.max(0, Math.min(until - this.#backend.wall(), SLEEP_MS_MAX));
    this.#timer = this.#clock.after(delayMs, () => this.changed());
  }

  #context(): AcmeContext {
    const { config } = this.#backend;
    const { view } = this.#reads;
    // The leader of a local cluster may be a machine that has joined it.
    const isLocal = config.local || view.nodes.list().some(isLocalNode);
    const settings = readAcmeSettings(view.cluster?.labels ?? {}, isLocal);
    return { view, settings, wall: this.#backend.wall() };
  }

  async #perform(step: AcmeStep): Promise<AcmeResult> {
    if (step.kind === "check-host") {
      return { kind: "checked", check: await this.#checkHost(step.host, step.thumbprint) };
    }
    if (isAuthorityRequest(step)) {
      return this.#getClient().perform(step, {
        readKey: () => this.#open(getOrderSecretName(step.host)),
        readCertificate: () => this.#open(getCertificateSecretName(step.host)),
      });
    }
    const written = await this.#backend.propose(this.#toCommand(step), undefined);
    if (!written.ok) throw new Error(written.error.message);
    this.#log(step);
    return { kind: "done" };
  }

  #getClient(): AcmeClient {
    const { settings } = this.#context();
    const key = this.#open(ACCOUNT_SECRET_NAME);
    const identity = JSON.stringify([settings, key]);
    if (this.#client?.identity !== identity) {
      this.#client = { identity, client: new AcmeClient(settings, key) };
    }
    return this.#client.client;
  }

  #toCommand(step: AcmeWrite): Command {
    const { view } = this.#backend;
    if (step.kind === "remove-secret") {
      return { kind: "remove-secret", secretId: view.secretByName(step.name)?.id ?? secretId("") };
    }
    if (step.kind === "create-account") {
      const key = generateNodeKey().privateKeyPem;
      return this.#put(ACCOUNT_SECRET_NAME, formatAccountLabels(computeThumbprint(key)), key);
    }
    if (step.kind === "save-renewal") {
      const secret = view.secretByName(getCertificateSecretName(step.host));
      if (secret === undefined) throw new Error(`the certificate of ${step.host} was removed`);
      const { id, version } = secret;
      const spec = { ...secret.spec, labels: formatCertificateLabels(step.record) };
      // The value is the same, so the tasks that mount it keep running.
      return { kind: "update-secret", secretId: id, version, spec, isOther: false };
    }
    const name = getOrderSecretName(step.host);
    if (step.kind === "save-order") {
      const isNew = view.secretByName(name) === undefined;
      const key = isNew ? generateNodeKey().privateKeyPem : this.#open(name);
      return this.#put(name, formatOrderLabels(step.record), key);
    }
    const pem = `${step.chain.trim()}\n${this.#open(name)}`;
    return this.#put(
      getCertificateSecretName(step.host),
      formatCertificateLabels(step.record),
      pem,
    );
  }

  #put(name: string, labels: Readonly<Record<string, string>>, value: string): Command {
    const old = this.#backend.view.secretByName(name);
    const id = old?.id ?? secretId(this.#backend.newId());
    const data = this.#keyring.seal(getSecretAssociatedData(id), Buffer.from(value));
    if (!data.ok) throw new Error(data.error);
    const spec = { name, labels, data: data.value };
    if (old === undefined) return { kind: "create-secret", secretId: id, spec };
    // A service that mounts a certificate gets new tasks with the renewed one.
    return { kind: "update-secret", secretId: id, version: old.version, spec, isOther: true };
  }

  #open(name: string): string {
    const secret = this.#backend.view.secretByName(name);
    if (secret === undefined) throw new Error(`secret ${name} was removed`);
    const opened = this.#keyring.unseal(getSecretAssociatedData(secret.id), secret.spec.data);
    if (!opened.ok) throw new Error(opened.error);
    return opened.value.toString("utf8");
  }

  #log(step: AcmeWrite): void {
    const { log } = this.#backend;
    if (step.kind === "save-certificate") {
      const expires = new Date(step.record.expiresAt).toISOString();
      log.write("info", "certificate issued", { host: step.host, expires });
    } else if (step.kind === "save-renewal") {
      const { renewAt, explanation } = step.record;
      const due = new Date(renewAt).toISOString();
      log.write("info", "certificate renewal scheduled", { host: step.host, due, explanation });
    } else if (step.kind === "save-order") {
      const { url, error, finding } = step.record;
      const reason = error || finding;
      if (url === "") log.write("warn", "certificate not issued", { host: step.host, reason });
      else log.write("info", "certificate order in progress", { host: step.host, url, reason });
    }
  }
}
