/**
 * Distributes the certificates and keys of published TLS ports. Every node serves every port, so
 * every node gets them, and keeps them in memory only. They are sent separately from the routes,
 * because nodes pass routes on by gossip. The files of `skein.http.basic-auth` take the same way,
 * and so do error pages, which would swell the routes.
 *
 * Invariant D13. A connected worker gets a certificate before any route that names it.
 */

import type { Config } from "@skein/common/model/config";
import { getCertificateSecretName } from "@skein/common/model/domain";
import { readErrorPageDeliveryName, toErrorPageDeliveryName } from "@skein/common/model/error-page";
import { readHtpasswdDeliveryName, toHtpasswdDeliveryName } from "@skein/common/model/htpasswd";
import { parseIngressOptions } from "@skein/common/model/ingress-options";
import type { Secret } from "@skein/common/model/secret";
import type { Service } from "@skein/common/model/service";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { listAcmeHosts } from "../../acme/records.ts";
import type { SecretDecryptor } from "../../store/open-secret.ts";
import type { ClusterView, RowChange } from "../../store/view.ts";

export class CertificateTable {
  private readonly view: ClusterView;
  private readonly open: SecretDecryptor;
  /** The version of each secret or config that workers were sent last, by name. */
  private sentVersions: ReadonlyMap<string, number>;
  private dirty = false;

  constructor(view: ClusterView, open: SecretDecryptor) {
    this.view = view;
    this.open = open;
    this.sentVersions = this.versions();
  }

  changed({ table, before, after }: RowChange): void {
    if (table === "secret" || table === "config") {
      this.dirty ||= this.sentVersions.size > 0 || this.versions().size > 0;
    }
    if (table !== "service") return;
    // The table's name determines the type of its rows (store/view.ts).
    const rows = [before, after] as readonly (Service | undefined)[];
    this.dirty ||= rows.some((row) => listDeliveredNames(row).length > 0);
  }

  /** Returns all certificates, for a worker that begins a session. */
  complete(): readonly MessageToWorker[] {
    return this.messages([...(this.dirty ? this.versions() : this.sentVersions).keys()]);
  }

  /** Returns the new and changed certificates, for all workers. */
  flush(): readonly MessageToWorker[] {
    if (!this.dirty) return [];
    this.dirty = false;
    const sent = this.sentVersions;
    const now = this.versions();
    this.sentVersions = now;
    return this.messages([...now.keys()].filter((name) => sent.get(name) !== now.get(name)));
  }

  isDirty(): boolean {
    return this.dirty;
  }

  private versions(): ReadonlyMap<string, number> {
    const names = new Set(this.view.services.list().flatMap(listDeliveredNames));
    const found = [...names].toSorted().flatMap((name) => {
      const row = this.findPage(name) ?? this.findSecret(name);
      return row === undefined ? [] : [[name, row.version] as const];
    });
    return new Map(found);
  }

  private messages(names: readonly string[]): readonly MessageToWorker[] {
    return names.flatMap((name) => {
      const secret = this.findSecret(name);
      const data = secret ? this.open(secret.id, secret.spec.data) : this.findPage(name)?.spec.data;
      return data === undefined ? [] : [{ kind: "certificate", name, data } as const];
    });
  }

  private findSecret(name: string): Secret | undefined {
    return this.view.secretByName(readHtpasswdDeliveryName(name) ?? name);
  }

  private findPage(name: string): Config | undefined {
    const config = readErrorPageDeliveryName(name);
    return config === undefined ? undefined : this.view.configByName(config);
  }
}

function listDeliveredNames(service: Service | undefined): readonly string[] {
  if (service === undefined || service.removed === true) return [];
  const { "skein.http.basic-auth": users, "skein.http.error-page": page } = service.spec.labels;
  return [
    ...listCertificateNames(service),
    ...(users === undefined ? [] : [toHtpasswdDeliveryName(users)]),
    ...(page === undefined ? [] : [toErrorPageDeliveryName(page)]),
  ];
}

/** Names of the secrets that hold a service's certificates. Those of ACME may not exist yet. */
export function listCertificateNames(service: Service | undefined): readonly string[] {
  if (service === undefined || service.removed === true) return [];
  const options = parseIngressOptions(service.spec.labels);
  const own = options.ok ? options.value.certificates : undefined;
  return own ?? listAcmeHosts(service).map(getCertificateSecretName);
}
