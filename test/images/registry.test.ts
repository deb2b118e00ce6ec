/** Moves images among a real registry, skopeo, the docker CLI and a cluster. Tests run in order. */

import { execFile } from "node:child_process";
import { copyFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { nodeId } from "@skein/common/ids";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skipSuite } from "@skein/common/system/skip.testing";
import { layerPath } from "@skein/worker/images/image-layers";
import { expect } from "chai";
import { DockerCli } from "../support/docker-cli.ts";
import { findFreePort } from "../support/free-port.ts";
import { computeDigest, makeImage } from "../support/image.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { startRealRegistry } from "./support/real-registry.ts";

const TO_REGISTRY = "--dest-tls-verify=false --dest-creds ada:secret";
const FROM_REGISTRY = "--src-tls-verify=false --src-creds ada:secret";
const MISSING = ["crun", "docker-registry", "skopeo", "zstd"].filter(
  (name) => findHostTool(name) === "",
);

describe("images and a registry", function () {
  this.timeout(120_000);
  if (MISSING.length > 0) skipSuite(this, `it needs ${MISSING.join(", ")}`);
  let cluster: LocalCluster;
  let registry: Awaited<ReturnType<typeof startRealRegistry>>;
  let app: string;
  let first: string;
  let apiPort: number;

  before(async () => {
    cluster = new LocalCluster("registry");
    apiPort = await findFreePort();
    await cluster.skein("up", "--detach", "--workers", "1", "--api-port", `${apiPort}`);
    registry = await startRealRegistry(cluster.stateDir);
    app = `${registry.address}/team/app`;
  });
  after(async () => {
    registry?.close();
    await cluster.down();
  });

  const attempt = (line: string, node = "") =>
    new DockerCli(cluster).runIn(
      { env: { DOCKER_CONFIG: cluster.stateDir }, node },
      line.split(" "),
    );
  async function docker(line: string, node = ""): Promise<string> {
    const { code, out, err } = await attempt(line, node);
    expect(code, `docker ${line}: ${err}`).to.equal(0);
    return out.trim();
  }
  const skopeo = async (line: string) =>
    (await promisify(execFile)("skopeo", ["--insecure-policy", ...line.split(" ")])).stdout;
  const digestAt = async (name: string) =>
    computeDigest(
      Buffer.from(
        await skopeo(`inspect --raw --tls-verify=false --creds ada:secret docker://${name}`),
      ),
    );
  const pinned = () => docker("service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Image}} web");
  const logs = (pattern: RegExp) =>
    new DockerCli(cluster).shows(pattern, "service", "logs", "--raw", "web");

  async function publish(version: string, how: string) {
    const config = { Cmd: ["sh", "-c", "cat /version; sleep 600"], StopSignal: "SIGKILL" };
    const image = makeImage(join(cluster.stateDir, version), {
      files: { version: `${version}\n` },
      config,
    });
    await skopeo(`copy ${how} ${TO_REGISTRY} docker-archive:${image.archive} docker://${app}`);
    return image;
  }

  it("pulls a service's image with the client's login, and pins its digest", async () => {
    await publish("one", "--format v2s2");
    first = await digestAt(app);
    const create = "service create -d --name web --constraint node.role==worker";
    expect((await attempt(`${create} ${app}`)).err).to.include("--with-registry-auth");
    expect((await attempt(`login -u ada -p wrong ${registry.address}`)).err).to.include(
      "check the user name",
    );
    await docker(`login -u ada -p secret ${registry.address}`);
    await docker(`${create} --with-registry-auth ${app}`);
    expect(await pinned()).to.equal(`${app}:latest@${first}`);
    await logs(/one/);
    const id = await docker(`inspect -f {{.Id}} ${app}`);
    for (const node of ["", "worker-1"]) {
      await until(60_000, "the task is listed as running", async () =>
        (await docker("ps --no-trunc --format {{.Command}}", node)).includes("cat /version"),
      );
    }
    expect(await docker("inspect -f {{.Path}},{{.Image}} web.1")).to.equal(`sh,${id}`);
    expect(await docker("system df", "worker-1")).to.match(/^Containers +1 +1 /m);
    expect((await attempt(`rmi ${app}`)).err).to.include("used by service web");
  });

  it("follows a moved tag, and fetches its zstd layer before the update", async () => {
    const { layers } = await publish("two", "--format oci --dest-compress-format zstd");
    await docker(`service update -d --with-registry-auth --no-resolve-image --image ${app} web`);
    expect(await pinned()).to.include(first);
    // No new task fits anywhere, so only the prefetch can bring the layer.
    await docker(`service update -d --with-registry-auth --reserve-cpu 9999 --image ${app} web`);
    const location = resolveBundleDirectory(
      join(cluster.stateDir, "worker-1"),
      nodeId(cluster.node("worker-1").id),
    );
    expect(layers).to.have.length(2);
    await until(60_000, "the worker has the layers", () =>
      layers.every((layer) => existsSync(layerPath(location, computeDigest(layer)))),
    );
    await docker("service update -d --reserve-cpu 0 web");
    expect(await pinned()).to.include(await digestAt(app));
    await logs(/two/);
  });

  it("pushes and saves what skopeo reads, and a worker loads it into its own store", async () => {
    await docker(`tag ${app}@${first} ${app}-copy:v1`);
    expect(await docker(`push ${app}-copy:v1`)).to.include(first);
    expect(await digestAt(`${app}-copy:v1`)).to.equal(first);
    const saved = join(cluster.stateDir, "saved.tar");
    await docker(`save -o ${saved} ${app}`);
    await skopeo(`copy docker-archive:${saved} dir:${saved}.docker`);
    await skopeo(`copy oci-archive:${saved} oci-archive:${saved}.oci:again:v1`);
    expect(await docker(`load -i ${saved}.oci`, "worker-1")).to.equal("Loaded image: again:v1");
    expect(await docker("images -q", "worker-1")).to.equal(await docker(`images -q ${app}`));
    expect(await docker("info -f {{.Images}}", "worker-1")).to.equal("1");
  });

  it("imports, and prunes only what no container has and no service can go back to", async () => {
    const id = await docker(
      `import -m hello ${join(cluster.stateDir, "two/saved/1/layer.tar")} root:v1`,
    );
    expect(await docker("history --format {{.Comment}},{{.Size}} root:v1")).to.equal("hello,4B");
    expect(await docker("system df")).to.match(/^Images +3 +2 /m);
    expect(await docker("image prune -f")).not.to.include("deleted");
    await docker("create --name holder root:v1 true");
    expect(await cluster.skein("image", "prune", "--all")).not.to.include("Deleted");
    await docker("rm holder");
    expect((await docker("image prune -af")).match(/deleted: .*/g)).to.deep.equal([
      `deleted: ${id}`,
    ]);
  });

  it("fails on an expired login, and follows a moved tag with a valid one", async () => {
    const { stateDir } = cluster;
    const where = { cwd: stateDir, env: { DOCKER_CONFIG: stateDir } };
    const skein = (line: string) => cluster.skeinIn(where, ...line.split(" "));
    const path = join(stateDir, "config.json");
    const valid = readFileSync(path);
    const name = `${app}-moving`;
    const move = (source: string) =>
      skopeo(`copy ${FROM_REGISTRY} ${TO_REGISTRY} docker://${source} docker://${name}`);
    const image = () =>
      docker("service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Image}} m_app");
    writeFileSync(
      join(stateDir, "m.yml"),
      `services: {app: {image: "${name}", deploy: {replicas: 0}}}`,
    );
    await move(`${app}@${first}`);
    await skein("stack deploy -d -c m.yml m");
    await move(app);
    const auth = Buffer.from("ada:expired").toString("base64");
    writeFileSync(path, JSON.stringify({ auths: { [registry.address]: { auth } } }));
    const update = `service update -d --with-registry-auth --image ${name} m_app`;
    for (const line of [update, "stack deploy -d --with-registry-auth -c m.yml m"]) {
      expect(await skein(line).catch(String), line).to.match(/exit 1: .* denied access/);
      const { code, err } = await attempt(line.replace("m.yml", join(stateDir, "m.yml")));
      expect([code, err.includes("denied access")], `${line}: ${err}`).to.deep.equal([1, true]);
    }
    await docker(`${update} --no-resolve-image`);
    const anonymous = await attempt(`service update -d --image ${name} m_app`);
    expect(anonymous).to.include({ code: 0 });
    expect(anonymous.err).to.include("could not be accessed");
    await skein("stack deploy -d --resolve-image changed -c m.yml m");
    expect(await image()).to.equal(`${name}:latest@${first}`);
    writeFileSync(path, valid);
    await skein(update);
    expect(await image()).to.equal(`${name}:latest@${await digestAt(name)}`);

    const kept = await image();
    const deploy = "{replicas: 0, labels: {skein.keep-image: true}}";
    writeFileSync(
      join(stateDir, "m.yml"),
      `services: {app: {image: "${name}", deploy: ${deploy}}}`,
    );
    await move(`${app}@${first}`);
    expect(await skein("stack deploy -d -c m.yml m")).to.include("label skein.keep-image added");
    expect(await image()).to.equal(kept);
    await skein("stack rm m");
  });

  it("is a registry itself, for clients with a certificate", async () => {
    const { stateDir } = cluster;
    await cluster.skeinIn(
      { cwd: stateDir, env: { XDG_CONFIG_HOME: stateDir } },
      "context",
      "create",
      "laptop",
    );
    const certs = join(stateDir, "skein/contexts/laptop");
    const target = `docker://${cluster.node("manager-1").address}:${apiPort}/laptop:v1`;
    const { archive, config } = makeImage(join(stateDir, "laptop"), { files: { new: "" } });
    const push = () => skopeo(`copy --dest-cert-dir ${certs} docker-archive:${archive} ${target}`);
    copyFileSync(join(certs, "ca.pem"), join(certs, "ca.crt"));
    expect(await push().catch(() => "refused")).to.equal("refused");
    for (const kind of ["cert", "key"])
      copyFileSync(join(certs, `${kind}.pem`), join(certs, `client.${kind}`));
    await push();
    expect(await docker("inspect -f {{.Id}} laptop:v1", "manager-2")).to.equal(
      computeDigest(config),
    );
    await skopeo(`copy --src-cert-dir ${certs} ${target} dir:${archive}.back`);
  });

  it("rolls a stack back to the image it had, though the tag has moved", async () => {
    const body = { Compose: { services: { app: { image: "shop:v1", deploy: { replicas: 0 } } } } };
    const image = () =>
      docker("service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Image}} shop_app");
    // The leader's own record of a deployment's end would conflict with the next request.
    const write = async (path: string, options: { body?: object } = {}) => {
      const { status, message } = await cluster.request(`POST ${path}`, options);
      expect(status, String(message)).to.equal(200);
      await until(30_000, "the deployment has ended", async () => {
        const stack = await cluster.request("GET /skein/v1/stacks/shop");
        return Object(stack.body).Supervised !== true;
      });
    };
    for (const source of [`${app}@${first}`, app]) {
      await docker(`tag ${source} shop:v1`);
      await write("/skein/v1/stacks/shop", { body });
    }
    expect(await image()).not.to.include(first);
    await write("/skein/v1/stacks/shop/rollback");
    expect(await image()).to.equal(`shop:v1@${first}`);
  });

  it("keeps an image when its manager dies after the pull, and the registry too", async () => {
    await publish("three", "--format oci");
    const digest = await digestAt(app);
    const { name } = await cluster.leader();
    await docker(`pull ${app}`, name);
    await cluster.skein("kill", name);
    registry.close();
    const next = await cluster.leader();
    const update = `service update -d --with-registry-auth --image ${app} web`;
    const outage = await attempt(update, next.name);
    expect(outage.code, outage.err).to.equal(0);
    expect(outage.out + outage.err).to.include("could not be accessed on a registry");
    const own = await cluster.attempt(...update.split(" "));
    expect(own.code, own.err).to.equal(0);
    expect(own.err).to.match(/^Warning: .* cannot be reached/m);
    await logs(/three/);
    for (const manager of cluster.managers()) {
      const path = join(cluster.stateDir, manager.name, "manager/bundles", digest.slice(7));
      await until(
        30_000,
        `${manager.name} has the manifest`,
        () => computeDigest(readFileSync(path)) === digest,
      );
    }
  });
});
