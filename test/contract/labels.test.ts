/** Wrong labels, the cluster's settings, and the files that labels name, through the API. */
import { generateKeyPairSync } from "node:crypto";
import { ERROR_PAGE_BYTES_MAX } from "@skein/common/limits";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import type { Labels } from "@skein/common/model/labels/row";
import { readSecretVariables } from "@skein/common/model/secret-env";
import { expect } from "chai";
import { createSelfSigned } from "../support/tls.ts";
import { until } from "../support/wait.ts";
import { accepted, LabelCluster, toBase64, USERS } from "./support/label-cluster.ts";

let cluster: LabelCluster;

function useCluster(): void {
  beforeEach(async () => {
    cluster = await LabelCluster.start();
  });
  afterEach(() => cluster.fake.close());
}

/** Stores labels without the API's checks, as an earlier release did. */
function storeLabels(labels: Labels): void {
  const { id: serviceId, version, spec: old } = cluster.web;
  const spec = { ...old, labels: { ...old.labels, ...labels } };
  cluster.fake.apply({ kind: "update-service", serviceId, version, spec, rollback: false });
}

describe("a label without effect", () => {
  useCluster();

  for (const [label, hint] of [
    ["skein.https.basic-auth", "is skein.http.basic-auth."],
    ["skein.singelton", "is skein.singleton."],
    ["skein.snapshots.schedule", "is skein.snapshot.schedule."],
    ["skein.job.retry", "is skein.job.retries."],
    ["Skein.TLS", "is skein.tls."],
    ["skein.network", "Set it on the containers"],
    ["skein.backup.schedule", "Set it on the cluster"],
    ["skein.backup.uncovered", "it must be ignore, or paths with commas between"],
  ] as const) {
    it(`is stored with a warning and a problem: ${label}`, async () => {
      const labels = { [label]: "x" };
      for (const write of ["deploy", "deploy", "update"] as const) {
        expect((await accepted(cluster[write](labels))).text)
          .to.include(label)
          .and.include(hint);
      }
      expect((await cluster.listProblems("label-ignored")).join()).to.include(hint);
      expect((await cluster.deploy({ "skein.singleton": "true" })).text).to.equal("");
      expect(await cluster.listProblems("label-ignored")).to.deep.equal([]);
    });
  }

  it("is found on a container, a volume and a node", async () => {
    const Labels = { "skein.snapshot.schedule": "@daily" };
    const { Spec, Version } = (await cluster.send("GET /nodes/manager-1")).body;
    const query = { version: String(Version.Index) };
    const node = await cluster.send("POST /nodes/manager-1/update", { ...Spec, Labels }, query);
    expect(node.text).to.include("no effect on a node");
    const Mounts = [{ Type: "volume", Source: "data", Target: "/d", VolumeOptions: { Labels } }];
    const TaskTemplate = { ContainerSpec: { Image: "host", Args: ["x"], Labels, Mounts } };
    const created = await accepted(cluster.send("POST /services/create", { TaskTemplate }));
    expect(created.text).to.match(/on a container.*deploy.labels.*\n.*on a volume.*deploy.labels/);
    expect(await cluster.listProblems("label-ignored")).to.have.length(3);
  });

  it("is a password whose path another service takes", async () => {
    await cluster.createSecret("users", USERS);
    const deploy = { labels: { "skein.http.host": "shop.example" } };
    const others = { site: { image: "host", command: "x", ports: ["8080:80"], deploy } };
    const labels = { "skein.http.path": "/admin", "skein.http.basic-auth": "users" };
    expect((await cluster.deploy(labels, { others })).text).to.include("does not cover /admin");
    expect((await cluster.update(labels)).text).to.include("does not cover /admin");
    expect(await cluster.listProblems("path-unprotected")).to.have.length(1);
  });
});

async function updateSwarm(spec: object) {
  const { view } = cluster.fake.store;
  if (view.cluster?.trust === undefined) await cluster.fake.addAuthority();
  await until(30_000, "the cluster has an authority", () => view.cluster?.trust);
  return cluster.send("POST /swarm/update", spec, { version: String(view.cluster?.version) });
}

describe("the cluster's settings", () => {
  useCluster();

  it("stay when a client omits them, and go with an empty value", async () => {
    const samples = [
      "1h",
      "@daily",
      "80",
      "10.0.0.1",
      "/a",
      "staging",
      "all",
      "a@b.example",
      "-----BEGIN CERTIFICATE-----",
    ];
    const rows = [...LABEL_ROWS].filter(([, { on }]) => on === "cluster");
    const all = Object.fromEntries(
      rows.map(([name, row]) => [
        name,
        row.default ?? samples.find((text) => row.parse?.(text).ok ?? true),
      ]),
    );
    const read = async () => (await cluster.send("GET /swarm")).body.Spec;
    await accepted(
      updateSwarm({ Labels: { ...all, team: "a" }, EncryptionConfig: { AutoLockManagers: true } }),
    );
    for (const spec of [{}, { Labels: {}, EncryptionConfig: {} }]) {
      await accepted(updateSwarm(spec));
      expect(await read()).to.deep.include({
        Labels: all,
        EncryptionConfig: { AutoLockManagers: true },
      });
    }
    await accepted(updateSwarm({ Labels: Object.fromEntries(rows.map(([name]) => [name, ""])) }));
    expect((await read()).Labels).to.deep.equal({});
  });
});

for (const [label, { secrets: kind }] of LABEL_ROWS) {
  if (kind === undefined) continue;
  describe(`the secret of ${label}`, () => {
    useCluster();
    const problem = kind === "passwords" ? "authentication-unavailable" : "certificate-unusable";
    let good = USERS;
    const bad = ["ann:clear-text"];
    before(async () => {
      if (kind === "passwords") return;
      good = (await createSelfSigned("shop.example")).pem;
      const [certificate = "", key = ""] = good.split(/(?=-----BEGIN PRIVATE)/);
      const { privateKey } = generateKeyPairSync("ed25519");
      const write = (more = {}) => privateKey.export({ type: "pkcs8", format: "pem", ...more });
      bad.push(
        certificate,
        key,
        certificate + write(),
        certificate + write({ cipher: "aes-128-cbc", passphrase: "pass" }),
        good.replace("MII", ""),
      );
    });

    it("is the file's by its key or its name, and otherwise the cluster's", async () => {
      await cluster.createSecret("other", `\ufeff${good.replaceAll("\n", "\r\n")}`);
      await accepted(cluster.deploy({}, { secrets: { site: good } }));
      for (const [written, name] of Object.entries({
        site: "app_site-2",
        app_site: "app_site-2",
        other: "other",
      })) {
        await accepted(cluster.deploy({ [label]: written }, { secrets: { site: `${good}\n` } }));
        expect(cluster.labels[label]).to.equal(name);
      }
    });

    it("stays the cluster's if an earlier release chose that one", async () => {
      await cluster.createSecret("site", good);
      const deploy = () =>
        accepted(cluster.deploy({ [label]: "site" }, { secrets: { site: good } }));
      await deploy();
      storeLabels({ [label]: "site" });
      expect((await deploy()).text).to.include(
        "keeps the cluster's secret site. For the file's, write app_site",
      );
      expect(cluster.labels[label]).to.equal("site");
    });

    it("is refused in a service and in a stack if it cannot be used", async () => {
      await cluster.createSecret("used", good);
      await accepted(cluster.deploy({ [label]: "used" }));
      const { ID, Version } = (await cluster.send("GET /secrets/used")).body;
      const responses = [
        await cluster.update({ [label]: "none" }),
        await cluster.deploy({ [label]: "none" }),
      ];
      for (const [at, site] of bad.entries()) {
        await cluster.createSecret(`bad${at}`, site);
        responses.push(
          await cluster.update({ [label]: `bad${at}` }),
          await cluster.deploy(
            { [label]: "site" },
            { secrets: { site }, query: { "dry-run": "1" } },
          ),
          await cluster.send(
            `POST /secrets/${ID}/update`,
            { Name: "used", Data: toBase64(site) },
            { version: String(Version.Index) },
          ),
        );
      }
      for (const { status, text } of responses) {
        expect(`${status} ${text}`)
          .to.match(/^400 .*\n./)
          .and.include(`label ${label}`)
          .and.not.include("clear-text");
      }
    });

    it("is a problem if it is stored already, and blocks no other change", async () => {
      await accepted(cluster.deploy());
      storeLabels({ [label]: "late" });
      expect((await cluster.listProblems(problem)).join()).to.include("secret not found: late");
      await cluster.createSecret("late", "junk");
      expect((await cluster.listProblems(problem)).join()).to.include("in late, but");
      expect((await accepted(cluster.update({ [label]: "late" }))).text).to.include("in late, but");
    });
  });
}

describe("a secret as a variable", () => {
  useCluster();
  const LABEL = "skein.secret-env.KEY";
  const deploy = (key: string, service: object = {}) =>
    cluster.deploy(
      {},
      {
        service: {
          secrets: [{ source: "key", target: "k" }],
          labels: { [LABEL]: "key" },
          ...service,
        },
        secrets: { key },
      },
    );
  const listSecrets = () => {
    const variables = readSecretVariables(cluster.web.spec.task.process);
    return (
      variables.ok && variables.value.flatMap(({ parts }) => parts.map((part) => Object(part).name))
    );
  };

  it("follows the stack's secret to new contents, and back", async () => {
    expect((await accepted(deploy("first"))).text).to.equal("");
    await accepted(deploy("second"));
    expect(listSecrets()).to.deep.equal(["app_key-2"]);
    await accepted(cluster.update({}, {}, { rollback: "previous" }));
    expect(listSecrets()).to.deep.equal(["app_key"]);
  });

  it("is refused with a remedy, and without its value", async () => {
    await accepted(deploy("first"));
    const { ID, Version } = (await cluster.send("GET /secrets/app_key")).body;
    const update = { Name: "app_key", Data: toBase64("hunter2\0") };
    const query = { version: String(Version.Index) };
    for (const [response, cause] of [
      [await deploy("hunter2\0"), "NUL byte"],
      [await deploy("hunter2".repeat(20_000)), "128 KiB"],
      [await deploy("hunter2", { environment: { KEY: "hunter2" } }), "is set both"],
      [await deploy("hunter2", { labels: { [LABEL]: "hunter2" } }), "does not have"],
      [await cluster.send(`POST /secrets/${ID}/update`, update, query), "NUL byte"],
    ] as const) {
      expect(`${response.status} ${response.text}`)
        .to.match(/^400 .*KEY.*\n./s)
        .and.include(cause)
        .and.not.include("hunter2");
    }
  });
});

describe("the config of skein.http.error-page", () => {
  useCluster();
  const LABEL = "skein.http.error-page";
  const TOO_LARGE = "x".repeat(ERROR_PAGE_BYTES_MAX + 1);
  const create = (Name: string, text: string, more = {}) =>
    accepted(cluster.send("POST /configs/create", { Name, Data: toBase64(text), ...more }));

  it("is the file's by its key or its name, and an edit keeps the tasks", async () => {
    await accepted(cluster.deploy({}, { secrets: { page: "a secret of the same key" } }));
    const { taskIndex } = cluster.web;
    await create("other", "x".repeat(ERROR_PAGE_BYTES_MAX));
    for (const [written, page, name] of [
      ["page", "one", "app_page"],
      ["app_page", "two", "app_page-2"],
      ["other", "two", "other"],
    ] as const) {
      await accepted(cluster.deploy({ [LABEL]: written }, { configs: { page } }));
      expect(cluster.labels[LABEL]).to.equal(name);
      expect(cluster.web.taskIndex).to.equal(taskIndex);
    }
  });

  it("is refused with a remedy if it is missing, too large or a template", async () => {
    await accepted(cluster.deploy());
    await cluster.createSecret("missing", "a secret is no config");
    await create("large", TOO_LARGE);
    await create("template", "x", { Templating: { Name: "golang" } });
    for (const [name, remedy] of Object.entries({
      missing: "skein config create missing -",
      large: "Make the page smaller",
      template: "without a template driver",
    })) {
      for (const write of ["deploy", "update"] as const) {
        const { status, text } = await cluster[write]({ [LABEL]: name });
        expect(status).to.equal(400);
        expect(text).to.include(remedy);
      }
    }
    const inFile = await cluster.deploy({ [LABEL]: "page" }, { configs: { page: TOO_LARGE } });
    expect(inFile.text).to.include("Make the page smaller");
  });

  it("cannot be removed or made too large while a service names it", async () => {
    const { ID } = (await create("page", "one")).body;
    await accepted(cluster.deploy({ [LABEL]: "page" }));
    const version = String(cluster.fake.store.view.configByName("page")?.version);
    const update = (text: string) =>
      cluster.send(`POST /configs/${ID}/update`, { Data: toBase64(text) }, { version });
    expect((await update(TOO_LARGE)).text).to.include("Make the page smaller");
    await accepted(update("two"));
    expect((await cluster.send(`DELETE /configs/${ID}`)).text).to.include("in use by");
    await accepted(cluster.update({}));
    expect((await cluster.send(`DELETE /configs/${ID}`)).status).to.equal(204);
  });

  it("is refused where the ingress reads no requests", async () => {
    await create("page", "one");
    const tcp = await cluster.deploy({ [LABEL]: "page", "skein.protocol": "tcp" });
    expect(tcp.text).to.include("need http");
    const ports = [{ target: 80, published: 8080, mode: "host" }];
    const host = await cluster.deploy({ [LABEL]: "page" }, { service: { ports } });
    expect(host.text).to.include("needs ports in ingress mode");
  });
});
