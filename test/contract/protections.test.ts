/** Crosses every protection in the table of labels with every way to change a service. */

import { once } from "node:events";
import { connect } from "@skein/cli/library";
import { LABEL_ROWS } from "@skein/common/model/labels/read";
import type { Labels } from "@skein/common/model/labels/row";
import type { ProtectionLabel } from "@skein/common/model/labels/table";
import { expect } from "chai";
import { createSelfSigned } from "../support/tls.ts";
import { accepted, LabelCluster, type Response, USERS } from "./support/label-cluster.ts";

interface Sample {
  readonly on: string;
  /** The value that ends it, where leaving the label out does not. */
  readonly off?: string;
}

const SAMPLES: Readonly<Record<string, Sample>> = {
  "skein.http.basic-auth": { on: "users" },
  "skein.http.basic-auth.paths": { on: "/admin", off: "/other" },
  "skein.lb.allow": { on: "/admin=10.0.0.0/8" },
  "skein.tls": { on: "site" },
  "skein.domain": { on: "shop.example" },
  "skein.placement.ports": { on: "127.0.0.1:8080:80", off: "0.0.0.0:8080:80" },
  "skein.singleton": { on: "true" },
  "skein.singleton.lease": { on: "1m30s" },
  "skein.snapshot.schedule": { on: "0 3,15 * * *" },
  "skein.snapshot.max-pause": { on: "9s" },
  "skein.snapshot.keep": { on: "24h,7d,52w" },
  "skein.placement.volumes": { on: "stay", off: "failover" },
  "skein.placement.binds": { on: "/srv/a" },
} satisfies Record<ProtectionLabel, Sample>;

const PASSWORD = { "skein.http.basic-auth": "users" };
const REPLACE = { query: { "replace-labels": "1" } };

let cluster: LabelCluster;
let pem = "";

const rollBackStack = (query = {}) =>
  cluster.send("POST /skein/v1/stacks/app/rollback", undefined, query);

/** Each begins with `off` deployed, and ends there. Undefined: there is no response. */
const WAYS: Readonly<Record<string, (on: Labels, off: Labels) => Promise<Response | undefined>>> = {
  "an update": async (on, off) => {
    await accepted(cluster.update(on));
    return cluster.update(off);
  },
  "a rollback": async (on) => {
    await accepted(cluster.update(on));
    return cluster.update(on, {}, { rollback: "previous" });
  },
  "a rollback that is sent twice": async (on) => {
    await accepted(cluster.update(on));
    const query = { version: String(cluster.web.version), rollback: "previous" };
    const send = () =>
      cluster.send("POST /services/app_web/update", {}, query, { "Idempotency-Key": "k" });
    await accepted(send());
    return send();
  },
  "a rollback to a version": async (on) => {
    const to = String(cluster.web.specIndex);
    await accepted(cluster.update(on));
    await accepted(cluster.update({ ...on, team: "a" }));
    return cluster.update(on, {}, { rollback: "previous", to });
  },
  "an automatic rollback": async (on) => {
    await accepted(cluster.update(on));
    cluster.rollBackAutomatically();
    return undefined;
  },
  "a file that no longer has it": async (on, off) => {
    await accepted(cluster.deploy(on));
    return cluster.deploy(off);
  },
  "that file, after its first deployment was rolled back": async (on, off) => {
    await accepted(cluster.deploy(on));
    await accepted(cluster.deploy(off));
    cluster.rollBackAutomatically();
    return cluster.deploy(off);
  },
  "that file, after its first deployment was held": async (on, off) => {
    await accepted(cluster.deploy(on));
    await deployHeld(off);
    return cluster.deploy(off);
  },
  "a held change that is released": async (on, off) => {
    await accepted(cluster.deploy(on));
    const response = await deployHeld(off);
    const { id: serviceId, held } = cluster.web;
    cluster.fake.apply({ kind: "release-service", serviceId, index: held?.index ?? 0 });
    return response;
  },
  "a rollback of the stack": async (on) => {
    await accepted(cluster.deploy(on));
    return rollBackStack();
  },
  "a deployment that replaces labels": async (on, off) => {
    await accepted(cluster.update(on));
    return cluster.deploy(off, REPLACE);
  },
};

/** The fake agents never complete the job. */
async function deployHeld(labels: Labels): Promise<Response> {
  const service = { depends_on: { job: { condition: "service_completed_successfully" } } };
  const response = await accepted(
    cluster.deploy(labels, { service, others: { job: { image: "host", command: "y" } } }),
  );
  expect(cluster.web.held).to.not.equal(undefined);
  return response;
}

function describeProtection(label: string, partOf: string | undefined): void {
  const sample = SAMPLES[label] ?? expect.fail(`add a sample of ${label}`);
  const base: Labels = partOf ? { [partOf]: SAMPLES[partOf]?.on ?? "" } : {};
  const on = { ...base, [label]: sample.on };
  const off = { ...base, ...(sample.off && { [label]: sample.off }) };

  for (const [way, change] of Object.entries(WAYS)) {
    it(`is ended with a warning by ${way}`, async () => {
      await accepted(cluster.deploy(off));
      const response = await change(on, off);
      const warning = `protection ${label} ends: `;
      if (response) expect(response.text).to.include(`service app_web: ${warning}`);
      expect(cluster.labels[label]).to.equal(sample.off);
      expect(await cluster.readTimeline()).to.include(warning);
    });
  }

  it("survives deployments if it was added outside the file", async () => {
    await accepted(cluster.deploy(base));
    await accepted(cluster.update(on));
    const expectKept = async (pending: Promise<Response>) => {
      const { text, body } = await accepted(pending);
      expect(text)
        .to.include(`keeps ${label},`)
        .and.include(`"${sample.on}"`)
        .and.not.include(" ends: ");
      expect(cluster.labels).to.include(on);
      return body.Changed;
    };
    expect(await expectKept(cluster.deploy(base))).to.equal(false);
    expect(await expectKept(cluster.deploy(base, { service: { command: "z" } }))).to.equal(true);
    await expectKept(rollBackStack());
    cluster.rollBackAutomatically();
    await expectKept(deployHeld(base));
    await expectKept(cluster.deploy(base));
    expect((await accepted(cluster.deploy(on))).text).to.not.match(/keeps|ends/);
  });
}

describe("protections", () => {
  before(async () => {
    ({ pem } = await createSelfSigned("shop.example"));
  });
  beforeEach(async () => {
    cluster = await LabelCluster.start();
    await cluster.createSecret("users", USERS);
    await cluster.createSecret("site", pem);
  });
  afterEach(() => cluster.fake.close());

  for (const [label, { protects, partOf }] of LABEL_ROWS) {
    if (protects) describe(label, () => describeProtection(label, partOf));
  }

  const CONFLICTS = [
    [PASSWORD, { "skein.protocol": "tcp" }, {}],
    [{ "skein.singleton": "true" }, {}, { deploy: { replicas: 2 } }],
    [{ "skein.singleton": "true" }, { "skein.singleton": "false" }, {}],
    [{ "skein.placement.volumes": "stay" }, { "skein.placement.volumes": "failover" }, {}],
    [{ "skein.snapshot.schedule": "@daily" }, {}, { service: { volumes: [] } }],
    [{ "skein.placement.ports": "127.0.0.1:8080:80" }, {}, { service: { ports: ["9090:80"] } }],
    [{ "skein.domain": "admin.example:9000" }, { "skein.domain": "shop.example" }, {}],
  ] as const;
  for (const [outside, file, more] of CONFLICTS) {
    it(`stop a deployment: ${JSON.stringify([outside, file, more])}`, async () => {
      await accepted(cluster.deploy());
      await accepted(cluster.update(outside));
      const { spec } = cluster.web;
      const others = { db: { image: "host", command: "y" } };
      const { status, text } = await cluster.deploy(file, { ...more, others });
      expect(status).to.equal(400);
      expect(text).to.include("the file conflicts").and.include("--replace-labels");
      expect(cluster.fake.store.view.services.list().map((row) => row.spec)).to.deep.equal([spec]);
      expect((await accepted(cluster.deploy(file, { ...more, ...REPLACE }))).text).to.include(
        " ends: ",
      );
    });
  }

  it("are ended with a process warning by the library", async () => {
    await accepted(cluster.deploy(PASSWORD));
    const client = await connect({ host: `unix://${cluster.fake.managers[0]?.socket}` });
    const warned = once(process, "warning");
    await client.updateService("app_web", (spec) => ({ ...spec, Labels: {} }));
    expect(String(await warned)).to.match(/^SkeinWarning: service app_web: protection .* ends/);
  });

  it("are merged by entry where they are lists", async () => {
    const paths = (text: string) => ({ ...PASSWORD, "skein.http.basic-auth.paths": text });
    await accepted(cluster.deploy(paths("/a,/b")));
    expect((await cluster.update(paths("/c, /a*, /a, /b"))).text).to.equal("");
    expect((await cluster.deploy(paths("/a,/b"))).body.Changed).to.equal(false);
    expect((await cluster.deploy(paths("/a,/d"))).text).to.include("only for /a,/d,/c,/a*,");
    await accepted(cluster.deploy(PASSWORD));
    expect(cluster.labels)
      .to.include(PASSWORD)
      .and.not.have.property("skein.http.basic-auth.paths");
  });

  it("end where an allow list widens, and not where it narrows", async () => {
    await accepted(cluster.deploy({ "skein.lb.allow": "10.0.0.0/8,2001:db8::/32" }));
    for (const [list, end] of [
      ["10.1.0.0/16, 2001:db8::7, 10.2.3.4", ""],
      ["10.1.0.0/16,10.2.3.0/24,::1", "the list also admits 10.2.3.0/24, ::1"],
      ["/a,/b=::1", "the list applies only to /a,/b, instead of /"],
      ["/a*,/b,/c=::1", ""],
      ["::1", ""],
    ] as const) {
      const { text } = await accepted(cluster.update({ "skein.lb.allow": list }));
      expect(text.replace(/.*protection skein.lb.allow ends: /, ""), list).to.equal(end);
    }
  });

  it("keep one loopback port while the file opens another, and close an unlisted one", async () => {
    await accepted(cluster.deploy({}, { service: { ports: ["127.0.0.1:81:1", "82:2", "83:3"] } }));
    await accepted(
      cluster.update({ "skein.placement.ports": "127.0.0.1:81:1,[::1]:82:2,[::1]:83:3" }),
    );
    const { text } = await cluster.deploy({}, { service: { ports: ["81:1", "82:2"] } });
    expect(text)
      .to.include('ports: ["[::1]:82:2"]')
      .and.match(/only at 127.0.0.1:81:1$/);
    expect(cluster.web.ports.map((port) => port.hostAddress)).to.deep.equal([undefined, "::1"]);
  });

  it("keep a loopback port that the file has always published on 0.0.0.0", async () => {
    const file = { service: { ports: ["0.0.0.0:81:1", "0.0.0.0:82:2"] } };
    await accepted(cluster.deploy({}, file));
    await accepted(cluster.update({ "skein.placement.ports": "0.0.0.0:81:1,[::1]:82:2" }));
    await accepted(cluster.deploy({}, file));
    expect(cluster.labels["skein.placement.ports"]).to.equal("0.0.0.0:81:1,[::1]:82:2");
  });

  it("do not keep other labels, or a part of what the file removes", async () => {
    await accepted(cluster.deploy(PASSWORD));
    const others = {
      "skein.http.basic-auth.paths": "/a",
      "skein.lb.policy": "source-hash",
      "skein.singleton": "false",
    };
    await accepted(cluster.update({ ...PASSWORD, ...others }));
    await accepted(cluster.deploy());
    expect(Object.keys(cluster.labels).filter((name) => name.startsWith("skein."))).to.deep.equal(
      [],
    );
  });

  it("follow the versions of a stack's secret", async () => {
    await accepted(cluster.deploy({}, { secrets: { staff: USERS } }));
    await accepted(cluster.update({ "skein.http.basic-auth": "app_staff" }));
    for (const version of [2, 3]) {
      const { text } = await cluster.deploy({}, { secrets: { staff: `${version}${USERS}` } });
      expect(text).to.include('skein.http.basic-auth: "staff"');
      expect(cluster.labels["skein.http.basic-auth"]).to.equal(`app_staff-${version}`);
    }
  });

  it("are named when a held change will end them, or the file renames their service", async () => {
    await accepted(cluster.deploy());
    await deployHeld({});
    expect((await cluster.update(PASSWORD)).text).to.include(
      "with the held change, protection skein.http.basic-auth ends",
    );
    const others = { web: undefined, site: { image: "host", command: "x" } };
    expect((await cluster.deploy({}, { others })).text).to.include(
      "skein.http.basic-auth ends: the service is removed",
    );
  });
});
