import { readComposeStack } from "@skein/compose/stack";
import type { YamlMap, YamlTree } from "@skein/compose/tree";
import { expect } from "chai";
import { type DeployedStackFacts, tieServiceBinds, tieStackBinds } from "./bind-data.ts";

const LABEL = "skein.placement.binds";
const FAILOVER = { "skein.placement.volumes": "failover" };
const NO_DATA = [
  ...["/", "/var/run/docker.sock", "/var/lib/docker/volumes", "/srv/app.sock", "/run/dbus"],
  ...["/dev/ttyUSB0", "/proc", "/sys/fs/cgroup", "/etc/localtime", "/lib/modules/6.1"],
  "/srv/{{.Task.Slot}}",
];

const mounting = (volumes: readonly string[], deploy?: YamlMap): YamlMap => ({
  image: "app",
  volumes: [...volumes],
  ...(deploy && { deploy }),
});

/** Deploys the services of stack `s`, and returns what the cluster then has. */
function deploy(services: YamlMap, before?: DeployedStackFacts) {
  const project = { name: "s", tree: { services }, pathKeys: new Map() };
  const { revisions = [], labels: known = new Map() } = before ?? {};
  const { tree, tied } = tieStackBinds(project, project.tree, { revisions, labels: known });
  const read = readComposeStack(tree);
  if (!read.ok) return expect.fail(JSON.stringify(read.error));
  const stored = read.value.services;
  return {
    tied,
    stored,
    revisions: [...revisions, tree],
    labels: new Map(stored.map(({ key, deploy: { labels } }) => [`s_${key}`, labels])),
    listed: Object.fromEntries(
      stored.flatMap((one) =>
        LABEL in one.deploy.labels ? [[one.key, one.deploy.labels[LABEL]]] : [],
      ),
    ),
  };
}

describe("the absolute bind mounts of a stack", () => {
  const db = mounting(["/srv/db/:/data", "/srv/acme.json:/acme.json", "/srv/conf:/conf:ro"]);

  it("tie a new single replica that writes to them, and leave its restart policy alone", () => {
    const { listed, tied, stored } = deploy({ db });
    expect(listed).to.deep.equal({ db: "/srv/acme.json,/srv/db" });
    expect(tied).to.deep.equal([{ service: "s_db", paths: ["/srv/db", "/srv/acme.json"] }]);
    expect(stored[0]?.deploy.isAbsent).to.equal(true);
  });

  it("tie nothing if they hold no data", () => {
    const volumes = NO_DATA.map((source, at) => `${source}:/m${at}`);
    expect(deploy({ db: mounting(volumes) }).listed).to.deep.equal({});
  });

  it("tie no other kind of service, and give way to the user's labels", () => {
    const settings = [
      ...[{ replicas: 2 }, { mode: "global" }, { mode: "replicated-job" }, { mode: "global-job" }],
      ...[{ labels: FAILOVER }, { labels: ["skein.placement.volumes=failover"] }],
    ];
    for (const one of settings)
      expect(deploy({ db: mounting(["/srv/db:/d"], one) }).listed).to.deep.equal({});
    const own = mounting(["/srv/db:/d", "/srv/b:/b"], { labels: { [LABEL]: "/srv/b" } });
    expect(deploy({ db: own }).listed).to.deep.equal({ db: "/srv/b" });
  });

  it("take along the readers and jobs of a directory that is tied", () => {
    const { listed } = deploy({
      db: mounting(["/srv/db:/data"]),
      dump: mounting(["/srv/db/wal:/wal:ro", "/srv/dumps:/out"], { mode: "replicated-job" }),
      reader: mounting(["/srv/db:/data:ro"]),
      agent: mounting(["/srv/db:/data:ro"], { mode: "global" }),
      other: mounting(["/srv/db2:/data:ro"]),
    });
    expect(listed).to.deep.equal({ db: "/srv/db", dump: "/srv/db", reader: "/srv/db" });
  });

  it("stay tied in later deployments, which say nothing and send the same", () => {
    const first = deploy({ db });
    const second = deploy({ db }, first);
    expect([second.tied, second.revisions[1]]).to.deep.equal([[], first.revisions[0]]);

    const scaled = deploy({ db: { ...db, deploy: { replicas: 2 } } }, second);
    expect(scaled.listed).to.deep.equal(first.listed);
    const moved = deploy({ db: mounting(["/mnt/db:/data"]) }, second);
    expect([moved.listed, moved.tied.length]).to.deep.equal([{ db: "/mnt/db" }, 1]);
    expect(deploy({ db: { ...db, deploy: { labels: FAILOVER } } }, second).listed).to.deep.equal(
      {},
    );
  });

  it("leave a service alone that runs without the label", () => {
    const revisions: readonly YamlTree[] = [{ services: { db } }];
    const after = deploy({ db }, { labels: new Map([["s_db", {}]]), revisions });
    expect(after.revisions[1]).to.deep.equal(revisions[0]);
  });

  it("let a label go that the user has taken out of the file, or off the service", () => {
    const own = deploy({ db: { ...db, deploy: { labels: { [LABEL]: "/srv/db" } } } });
    expect(deploy({ db }, own).listed).to.deep.equal({});
    const unlabelled = { ...deploy({ db }), labels: new Map([["s_db", {}]]) };
    expect(deploy({ db }, unlabelled).listed).to.deep.equal({});
  });
});

describe("the bind mounts of skein run", () => {
  const toSpec = (sources: readonly string[], more = {}) => {
    const Mounts = sources.map((text) => {
      const [Source, mode] = text.split(":");
      return { Type: "bind", Source, Target: "/m", ReadOnly: mode === "ro" };
    });
    const TaskTemplate = { ContainerSpec: { Image: "host", Mounts } };
    return { Name: "db", Labels: {}, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate, ...more };
  };

  it("tie a new single replica that writes data to them", () => {
    expect(tieServiceBinds(toSpec(["/srv/db/", "/srv/conf:ro", ...NO_DATA]))).to.deep.equal({
      labels: { [LABEL]: "/srv/db" },
      paths: ["/srv/db"],
    });
    const modes = [{ Global: {} }, { ReplicatedJob: {} }, { Replicated: { Replicas: 2 } }];
    for (const more of [...modes.map((Mode) => ({ Mode })), { Labels: FAILOVER }])
      expect(tieServiceBinds(toSpec(["/srv/db"], more)).labels).to.not.have.property(LABEL);
  });

  it("keep the label in an update, and add none", () => {
    const spec = toSpec(["/srv/db", "/srv/cache"]);
    const Labels = { [LABEL]: "/srv/db" };
    expect(tieServiceBinds(spec, { ...spec, Labels })).to.deep.equal({ labels: Labels, paths: [] });
    expect(tieServiceBinds(spec, spec)).to.deep.equal({ labels: {}, paths: [] });
  });
});
