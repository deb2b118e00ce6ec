import { type SecretId, secretId, serviceId } from "@skein/common/ids";
import { expect } from "chai";
import { createConfig, serviceSpec } from "../../store/testing.ts";
import { SmallCluster } from "../orchestrator/small-cluster.testing.ts";
import { CertificateTable } from "./certificates.ts";

const SEALED = { key: "k", box: new Uint8Array(16) };

describe("certificates of published ports", () => {
  it("go to all workers once a service names them, and again when they change", () => {
    const stage = new Certified();
    stage.secret("shop.pem");
    expect(stage.flush()).to.deep.equal([]);
    stage.service("web", "shop.pem");
    expect(stage.flush()).to.deep.equal(["shop.pem"]);
    expect(stage.flush()).to.deep.equal([]);
    stage.renew("shop.pem");
    expect(stage.flush()).to.deep.equal(["shop.pem"]);
  });

  it("are not sent while no service names them", () => {
    const stage = new Certified();
    stage.secret("other.pem");
    stage.service("plain");
    stage.renew("other.pem");
    expect([...stage.flush(), ...stage.complete()]).to.deep.equal([]);
  });

  it("go to a worker that comes later, also under a new leader", () => {
    const stage = new Certified();
    stage.secret("a.pem");
    stage.secret("b.pem");
    stage.service("web", "b.pem,a.pem");
    const table = new CertificateTable(stage.cluster.view, () => new Uint8Array());
    expect(names(table.complete())).to.deep.equal(["a.pem", "b.pem"]);
    expect(names(table.flush())).to.deep.equal([]);
  });

  it("keep their secret from being removed", () => {
    const stage = new Certified();
    stage.secret("shop.pem");
    stage.service("web", "shop.pem");
    const removal = { kind: "remove-secret", secretId: secretId("shop.pem") } as const;
    expect(() => stage.cluster.apply(removal)).to.throw("in use by the following service: web");
  });

  it("are joined by error pages, when a service names one and when it changes", () => {
    const stage = new Certified();
    const created = createConfig("page");
    stage.cluster.apply(created);
    expect(stage.flush()).to.deep.equal([]);
    const spec = serviceSpec("web", { labels: { "skein.http.error-page": "page" } });
    stage.cluster.apply({ kind: "create-service", serviceId: serviceId("web"), spec });
    expect(stage.flush()).to.deep.equal(["error-page:page"]);
    stage.cluster.apply(createConfig("other"));
    expect(stage.flush()).to.deep.equal([]);
    const { version = 0 } = stage.cluster.view.configByName("page") ?? {};
    const edited = { ...created.spec, data: Buffer.from("edited") };
    stage.cluster.apply({
      ...created,
      kind: "update-config",
      version,
      spec: edited,
      isOther: true,
    });
    expect([...stage.flush(), ...stage.complete()]).to.deep.equal([
      "error-page:page",
      "error-page:page",
    ]);
  });
});

class Certified {
  readonly cluster = new SmallCluster();
  readonly #table = new CertificateTable(this.cluster.view, (id: SecretId) => Buffer.from(id));

  secret(name: string): void {
    const spec = { name, labels: {}, data: SEALED };
    this.cluster.apply({ kind: "create-secret", secretId: secretId(name), spec });
  }

  renew(name: string): void {
    const id = secretId(name);
    const version = this.cluster.view.secrets.get(id)?.version ?? 0;
    const spec = { name, labels: {}, data: SEALED };
    this.cluster.apply({ kind: "update-secret", secretId: id, version, spec, isOther: true });
  }

  service(name: string, certificates?: string): void {
    const labels = certificates === undefined ? {} : { "skein.tls": certificates };
    const spec = { ...serviceSpec(name), labels };
    this.cluster.apply({ kind: "create-service", serviceId: serviceId(name), spec });
  }

  flush(): readonly string[] {
    for (const change of this.cluster.changes.splice(0)) this.#table.changed(change);
    return names(this.#table.flush());
  }

  complete(): readonly string[] {
    return names(this.#table.complete());
  }
}

function names(messages: ReturnType<CertificateTable["flush"]>): readonly string[] {
  return messages.map((message) => (message.kind === "certificate" ? message.name : message.kind));
}
