/** Deploys, updates, rolls back and removes stacks through the API, and checks errors. */
import { FEATURES } from "@skein/common/model/features";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";
import { until } from "../support/wait.ts";

interface DeployResponse {
  readonly Revision: number;
  readonly Changed: boolean;
  readonly Changes: readonly { readonly Kind: string; readonly Name: string; Action: string }[];
}

describe("stacks", () => {
  let cluster: FakeCluster;
  let socket = "";
  before(async () => {
    cluster = await FakeCluster.start();
    socket = cluster.managers[0]?.socket ?? "";
  });
  after(() => cluster.close());

  async function deploy(name: string, compose: object, more: object = {}): Promise<DeployResponse> {
    const body = { Compose: compose, ...more };
    const response = await requestApi(socket, `POST /skein/v1/stacks/${name}`, { body });
    expect(response.status, JSON.stringify(response.body)).to.equal(200);
    return response.body as DeployResponse;
  }
  async function deployError(name: string, body: object): Promise<string> {
    const response = await requestApi(socket, `POST /skein/v1/stacks/${name}`, { body });
    expect(response.status).to.be.within(400, 501);
    return String(Reflect.get(Object(response.body), "message"));
  }
  const actions = ({ Changes }: DeployResponse): readonly string[] =>
    Changes.map((row) => `${row.Action} ${row.Kind} ${row.Name}`);
  const web = (more: object = {}): object => ({ image: "host", command: ["x"], ...more });

  it("are deployed as one, and deploying them again changes nothing", async () => {
    const compose = { services: { web: web({ networks: ["back"] }) }, networks: { back: {} } };
    const first = await deploy("one", compose);
    expect(first.Revision).to.equal(1);
    expect(actions(first)).to.deep.equal(["create network one_back", "create service one_web"]);
    const before = await requestApi(socket, "GET /services/one_web");
    const again = await deploy("one", compose);
    expect(again.Changed).to.equal(false);
    expect(actions(again)).to.deep.equal(["keep network one_back", "keep service one_web"]);
    expect((await requestApi(socket, "GET /services/one_web")).body).to.deep.equal(before.body);
  });

  it("are pruned of what their file no longer has", async () => {
    await deploy("two", {
      services: { web: web({ networks: ["a"] }), old: web({ networks: ["b"] }) },
      networks: { a: {}, b: {} },
    });
    const after = await deploy("two", {
      services: { web: web({ networks: ["a"] }) },
      networks: { a: {} },
    });
    expect(actions(after)).to.deep.equal([
      "keep network two_a",
      "keep service two_web",
      "remove service two_old",
      "remove network two_b",
    ]);
    expect((await requestApi(socket, "GET /services/two_old")).status).to.equal(404);
  });

  it("go back to a kept revision", async () => {
    await deploy("three", { services: { web: web({ command: ["a"] }) } });
    await deploy("three", { services: { web: web({ command: ["b"] }) } });
    const back = await requestApi(socket, "POST /skein/v1/stacks/three/rollback");
    expect(back.status).to.equal(200);
    const service = await requestApi(socket, "GET /services/three_web");
    expect(JSON.stringify(service.body)).to.include('"Args":["a"]');
    const stack = await requestApi(socket, "GET /skein/v1/stacks/three");
    const notes = (stack.body as { Revisions: { Note: string }[] }).Revisions.map((r) => r.Note);
    expect(notes).to.deep.equal(["deployed", "deployed", "rolled back to 1"]);
    const far = await requestApi(socket, "POST /skein/v1/stacks/three/rollback?to=9");
    expect(JSON.stringify(far.body)).to.include("no revision 9 (available revisions: 1, 2, 3)");
  });

  it("are not changed by dry runs, and go back only from the version that one showed", async () => {
    await deploy("dry", { services: { web: web({ command: ["a"] }) } });
    await deploy("dry", { services: { web: web({ command: ["b"] }) } });
    const read = async (path: string) => Object((await requestApi(socket, `GET ${path}`)).body);
    const post = (path: string, body?: object) => requestApi(socket, `POST ${path}`, { body });
    const [service, [node]] = [await read("/services/dry_web"), await read("/nodes")];
    const scaled = { ...service.Spec, Mode: { Replicated: { Replicas: 3 } } };
    const paused = { ...node.Spec, Availability: "pause" };
    const update = `version=${service.Version.Index}`;
    const dryRuns = [
      await post("/skein/v1/stacks/dry/rollback/dry-run?to=1"),
      await post(`/skein/v1/services/dry_web/update/dry-run?${update}`, scaled),
      await post(`/skein/v1/services/dry_web/update/dry-run?${update}&rollback=previous`, {}),
      await post(`/skein/v1/nodes/${node.ID}/update/dry-run?version=${node.Version.Index}`, paused),
    ];
    expect(dryRuns.map(({ status }) => status)).to.deep.equal([200, 200, 200, 200]);
    expect((await read("/services/dry_web")).Spec).to.deep.equal(service.Spec);
    expect((await read(`/nodes/${node.ID}`)).Spec).to.deep.equal(node.Spec);
    expect((await read("/skein/v1/stacks/dry")).Revisions).to.have.length(2);

    await post(`/services/dry_web/update?${update}`, scaled);
    const { Version } = Object(dryRuns[0]?.body);
    const stale = await post(`/skein/v1/stacks/dry/rollback?to=1&version=${Version}`);
    expect(stale.status).to.equal(409);
    expect((await read("/services/dry_web")).Spec.Mode).to.deep.equal(scaled.Mode);
  });

  it("create nothing when the plane lacks a network feature (enable_ipv6)", async () => {
    const services = { web: web({ networks: ["old", "six"] }) };
    const networks = { old: {}, six: { enable_ipv6: true } };
    const message = await deployError("six", { Compose: { services, networks } });
    expect(message).to.include("the loopback plane has no IPv6 (--ipv6)");
    for (const path of ["networks/six_old", "services/six_web"]) {
      expect((await requestApi(socket, `GET /${path}`)).status, path).to.equal(404);
    }
  });

  it("say what would be done without doing it", async () => {
    const body = { Compose: { services: { web: web() } } };
    const plan = await requestApi(socket, "POST /skein/v1/stacks/four?dry-run=1", { body });
    expect(actions(plan.body as DeployResponse)).to.include("create service four_web");
    expect((await requestApi(socket, "GET /skein/v1/stacks/four")).status).to.equal(404);
  });

  it("refuse a taken port in a dry run too, before a client fills volumes", async () => {
    const compose = (port: number) => ({ services: { web: web({ ports: [`${port}:80`] }) } });
    await deploy("holder", compose(8471));
    cluster.busyPorts.set(8472, { code: "in-use", message: "in use by another program" });
    for (const [port, reason] of [
      [8471, "by service 'holder_web'"],
      [8472, "by another program"],
    ] as const) {
      const message = await deployError("late?dry-run=1", { Compose: compose(port) });
      expect(message).to.include(reason);
    }
    await deploy("late?dry-run=1", compose(8473));
    expect((await requestApi(socket, "GET /services/late_web")).status).to.equal(404);
  });

  it("touch nothing that is not theirs", async () => {
    const spec = {
      Name: "five_web",
      TaskTemplate: { ContainerSpec: { Image: "host", Command: ["x"] } },
    };
    expect((await requestApi(socket, "POST /services/create", { body: spec })).status).to.equal(
      201,
    );
    expect(await deployError("five", { Compose: { services: { web: web() } } })).to.include(
      "service five_web exists and does not belong to the stack",
    );
    expect((await requestApi(socket, "GET /networks/five_default")).status).to.equal(404);
  });

  it("are removed with all they made", async () => {
    await deploy("six", { services: { web: web() } });
    const gone = await requestApi(socket, "DELETE /skein/v1/stacks/six");
    expect(actions(gone.body as DeployResponse)).to.deep.equal([
      "remove service six_web",
      "remove network six_default",
    ]);
    expect((await requestApi(socket, "DELETE /skein/v1/stacks/six")).status).to.equal(404);
  });

  const files = (motd: string, key: string, more: object = {}): object => ({
    Configs: { motd: Buffer.from(motd).toString("base64") },
    Secrets: { key: Buffer.from(key).toString("base64") },
    ...more,
  });
  const withFiles = {
    services: { web: web({ configs: ["motd"], secrets: [{ source: "key", target: "k" }] }) },
    configs: { motd: { file: "./motd" } },
    secrets: { key: { content: "in the file" } },
  };
  const readFiles = async (service: string): Promise<string> => {
    const { body } = await requestApi(socket, `GET /services/${service}`);
    const { Spec } = body as { Spec: object };
    return [...JSON.stringify(Spec).matchAll(/"(?:Config|Secret)Name":"([^"]+)"/g)]
      .map(([, name]) => name)
      .join(" ");
  };

  it("keep configs and secrets, and roll over to others under another name", async () => {
    const first = await deploy("kept", withFiles, files("hello", "s3cret"));
    expect(actions(first)).to.include.members([
      "create config kept_motd",
      "create secret kept_key",
    ]);
    const again = await deploy("kept", withFiles, files("hello", "s3cret"));
    expect(again.Changed, JSON.stringify(again)).to.equal(false);
    const other = await deploy("kept", withFiles, files("hello", "0ther"));
    expect(actions(other)).to.include.members([
      "keep config kept_motd",
      "create secret kept_key-2",
      "update service kept_web",
    ]);
    expect(await readFiles("kept_web")).to.equal("kept_key-2 kept_motd");
    await requestApi(socket, "POST /skein/v1/stacks/kept/rollback");
    expect(await readFiles("kept_web")).to.equal("kept_key kept_motd");
  });

  it("show no secret's value in a revision", async () => {
    const stack = await requestApi(socket, "GET /skein/v1/stacks/kept");
    expect(JSON.stringify(stack.body)).to.include("(kept secret)").and.not.include("in the file");
    expect((await requestApi(socket, "DELETE /skein/v1/stacks/kept")).status).to.equal(200);
    expect((await requestApi(socket, "GET /secrets")).body).to.deep.equal([]);
  });

  it("change nothing in an unchanged deploy, also after the first config was pruned", async () => {
    for (let round = 1; round <= 12; round += 1) {
      const { Revision } = await deploy("aged", withFiles, files(`hello ${round}`, "s3cret"));
      const again = await deploy("aged", withFiles, files(`hello ${round}`, "s3cret"));
      expect(again, JSON.stringify(again)).to.include({ Changed: false, Revision });
    }
    expect((await requestApi(socket, "GET /configs/aged_motd")).status).to.equal(404);
    expect((await requestApi(socket, "DELETE /skein/v1/stacks/aged")).status).to.equal(200);
  });

  it("take more configs than one log entry holds", async () => {
    const keys = ["a", "b", "c"];
    const compose = {
      services: { web: web({ configs: keys }) },
      configs: Object.fromEntries(keys.map((key) => [key, { file: `./${key}` }])),
    };
    const contents = keys.map((key) => [key, Buffer.alloc(600_000, key).toString("base64")]);
    const Configs = Object.fromEntries(contents);
    const first = await deploy("large", compose, { Configs });
    expect(actions(first)).to.include.members(keys.map((key) => `create config large_${key}`));
    expect(await readFiles("large_web")).to.equal("large_a large_b large_c");
    expect((await deploy("large", compose, { Configs })).Changed).to.equal(false);
    await requestApi(socket, "DELETE /skein/v1/stacks/large");
  });

  it("report the errors of all services at once, each with its service name", async () => {
    const services = { one: web({ image: "nginx" }), two: web({ image: "redis" }) };
    const [first, ...lines] = (await deployError("late", { Compose: { services } })).split("\n");
    expect(first).to.equal("Cannot deploy stack late:");
    expect(lines[0]).to.match(/^ {2}services\.one: image nginx/);
    expect(lines[1]).to.match(/^ {4}Run: skein image pull nginx/);
    expect(lines[2]).to.match(/^ {2}services\.two: image redis/);
  });

  it("use configs and secrets that are there already", async () => {
    const compose = {
      services: { web: web({ configs: ["c"], secrets: ["s"] }) },
      configs: { c: { external: true, name: "given" } },
      secrets: { s: { external: true } },
    };
    expect(await deployError("ext", { Compose: compose })).to.match(
      /config given is external and does not exist\nRun: skein config create given FILE/,
    );
    const body = { Name: "given", Data: "eA==" };
    expect((await requestApi(socket, "POST /configs/create", { body })).status).to.equal(201);
    expect(await deployError("ext", { Compose: compose })).to.match(/skein secret create s FILE/);
    await requestApi(socket, "POST /secrets/create", { body: { ...body, Name: "s" } });
    await deploy("ext", compose);
    expect(await readFiles("ext_web")).to.equal("s given");
    await requestApi(socket, "DELETE /skein/v1/stacks/ext");
    expect((await requestApi(socket, "GET /secrets/s")).status).to.equal(200);
  });

  const invalid: readonly (readonly [string, string, object, RegExp])[] = [
    ["a bad name", "Bad.Name", { Compose: {} }, /the name must be 1 to 41 lower-case letters/],
    ["an unknown key", "x", { Compose: {}, Compos: 1 }, /unknown key Compos/],
    ["no service", "x", { Compose: {} }, /services: no services are defined/],
    [
      "an unsupported key",
      "x",
      { Compose: { services: { web: web({ uts: "host" }) } } },
      /services\.web\.uts: not supported/,
    ],
    ["an image", "x", { Compose: { services: { web: { image: "nginx" } } } }, /image nginx/],
    [
      "an external network that is not there",
      "x",
      {
        Compose: {
          services: { web: web({ networks: ["n"] }) },
          networks: { n: { external: true } },
        },
      },
      /network n is external and does not exist/,
    ],
    [
      "a config without contents",
      "x",
      { Compose: { services: { web: web() }, configs: { c: { file: "./c" } } } },
      /contents of config c are missing/,
    ],
  ];
  for (const [name, stack, body, reason] of invalid) {
    it(`refuse ${name}`, async () => expect(await deployError(stack, body)).to.match(reason));
  }

  it("are listed, with those that another client made by label", async () => {
    const labels = { "com.docker.stack.namespace": "theirs" };
    const container = { Image: "host", Command: ["x"] };
    const spec = { Name: "theirs_web", Labels: labels, TaskTemplate: { ContainerSpec: container } };
    await requestApi(socket, "POST /services/create", { body: spec });
    const listed = await requestApi(socket, "GET /skein/v1/stacks");
    const rows = listed.body as { Name: string; Revision: number; Services: number }[];
    expect(rows.find((row) => row.Name === "theirs")).to.include({ Revision: 0, Services: 1 });
    expect(rows.find((row) => row.Name === "one")).to.include({ Revision: 1, Services: 1 });
    const gone = await requestApi(socket, "DELETE /skein/v1/stacks/theirs");
    expect(actions(gone.body as DeployResponse)).to.deep.equal(["remove service theirs_web"]);
    expect((await requestApi(socket, "GET /services/theirs_web")).status).to.equal(404);
  });

  it("take names with dots", async () => {
    const services = { php8: web({ depends_on: ["php8.1"] }), "php8.1": web() };
    expect(actions(await deploy("dots", { services }))).to.include("create service dots_php8.1");
    const Compose = { services: { "a..b": web() } };
    expect(await deployError("dots", { Compose })).to.include("dots between them");
  });

  it("are rolled back automatically, also for a plain API call", async () => {
    const quick = { update_config: { monitor: "1ms" }, rollback_config: { monitor: "1ms" } };
    const file = (command: string) => ({ services: { web: web({ command, deploy: quick }) } });
    const { view } = cluster.store;
    const readOutcome = (at: number) =>
      until(10_000, "the revision has an outcome", async () => {
        const stack = view.stacks.list().find(({ name }) => name === "auto");
        const { outcome } = stack?.revisions[at] ?? {};
        return outcome === "deploying" ? undefined : outcome;
      });
    const { start } = cluster;
    cluster.start = (task) =>
      JSON.stringify(task.spec).includes("broken") ? { state: "failed", message: "" } : start(task);

    await deploy("auto", file("sound"));
    expect(await readOutcome(0)).to.equal("succeeded");
    await deploy("auto", file("broken"));
    expect(await readOutcome(1)).to.equal("failed");
    expect(JSON.stringify(view.serviceByName("auto_web")?.spec.task)).to.include("sound");
  });

  it("are refused in a dry run if a manager lacks what they need", async () => {
    const older = await FakeCluster.start(1, 0, FEATURES.siteEvidence - 1);
    const route = "POST /skein/v1/stacks/early?dry-run=1";
    const body = { Compose: { services: { web: web() } } };
    const { status, message } = await requestApi(older.managers[0]?.socket ?? "", route, { body });
    await older.close();
    expect(`${status} ${message}`).to.match(/^501 .*earlier release\nRun: skein upgrade/);
  });

  it("keep the default order of a service with a domain, and are then unchanged", async () => {
    const settings = { labels: { "skein.domain": "a.example" }, update_config: { delay: "1s" } };
    const compose = { services: { web: web({ deploy: settings }) } };
    await deploy("domain", compose);
    expect((await deploy("domain", compose)).Changed).to.equal(false);
    await deploy("domain", { services: { web: web({ deploy: settings, command: ["y"] }) } });
    const { body } = await requestApi(socket, "GET /services/domain_web?insertDefaults=true");
    expect(body).to.nested.include({ "Spec.UpdateConfig.Order": "start-first" });
  });
});
