/** What the power-cut test does to its cluster, and what must hold once that has succeeded. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { MachineInfo } from "@skein/common/api/machine-info";
import { must } from "@skein/common/assert";
import { MACHINE_LOST_SUFFIX } from "@skein/common/model/task";
import { expect } from "chai";
import { buildTarball } from "../../support/builds.ts";
import { makeImage } from "../../support/image.ts";
import { serveRegistry } from "../../support/image-registry.ts";
import type { Server } from "../../support/server.ts";
import { writeFiles } from "../materials.ts";
import type { Operation, PowerCutCluster } from "./cluster.ts";

/** A task that has failed this often in a row does not fail because of the cut itself. */
const FAILURES_MAX = 3;
const NEXT_VERSION = "99.0.0";
const SLEEP = "sh -c 'trap exit TERM; sleep 9999 & wait'";

interface VolumeRow {
  readonly set?: {
    readonly owner: { readonly node: string };
    readonly standby?: { readonly node: string; readonly snapshot?: object };
  };
}

export type OperationName = keyof Operations;

/** Each method prepares an operation. It relies on those above it, if it needs their results. */
export class Operations {
  readonly #cluster: PowerCutCluster;
  /** Commands run here. */
  readonly #first: Server;
  #image = "";
  /** The contents of the image's files, by path. */
  readonly #imageFiles: Record<string, string> = {};
  /** The same for the volume. */
  readonly #volumeFiles: Record<string, string> = { "/data/seed": createText() };

  constructor(cluster: PowerCutCluster) {
    this.#cluster = cluster;
    this.#first = cluster.server(1);
  }

  install(): Operation {
    const server = this.#first;
    return {
      subject: "the installation",
      server,
      flushes: 150,
      run: () => server.sh(`${this.#cluster.root}/packages/cli/bin/skein install`),
      check: async () => {
        await this.#cluster.waitFor("the node serves", () => server.get("/version"));
        await server.sh("test -x /usr/local/bin/skein -a -x /usr/local/lib/skein/run");
      },
    };
  }

  init(): Operation {
    const line = `skein swarm init --advertise-addr ${this.#first.address}`;
    return this.#enter(this.#first, line, 50);
  }

  joinManager(): Promise<Operation> {
    return this.#join(this.#cluster.server(2), "manager");
  }

  joinWorker(): Promise<Operation> {
    return this.#join(this.#cluster.server(3), "worker");
  }

  async #join(server: Server, role: string): Promise<Operation> {
    const token = (await this.#first.sh(`docker swarm join-token -q ${role}`)).trim();
    const flags = `--join ${this.#first.address}:2377 --token ${token}`;
    return this.#enter(
      server,
      `${this.#cluster.root}/packages/cli/bin/skein install ${flags}`,
      200,
    );
  }

  #enter(server: Server, line: string, flushes: number): Operation {
    return {
      subject: `the membership of ${server.name}`,
      server,
      flushes,
      run: () => server.sh(line),
      hasHappened: async () =>
        (await server.sh("ls /var/lib/skein || true")).split("\n").includes("node.json"),
      check: async () => {
        await this.#cluster.waitFor(`${server.name} has a leader`, async () => {
          expect(await readSwarmState(server), server.name).not.to.equal("inactive");
          return (await readMachine(server)).connected;
        });
      },
    };
  }

  /** Writes to the store and nothing else. */
  createConfig(): Operation {
    const text = createText();
    const list = () => this.#first.get<{ Spec: { Name: string; Data: string } }[]>("/configs");
    const find = async () => (await list()).find(({ Spec }) => Spec.Name === "note");
    return {
      subject: "the config",
      server: this.#first,
      flushes: 1,
      run: () => this.#first.sh(`printf ${text} | docker config create note -`),
      hasHappened: async () => (await find()) !== undefined,
      check: async () => {
        const [config] = await this.#cluster.waitFor("a list", async () => [await find()]);
        expect(atob(config?.Spec.Data ?? ""), "the config").to.equal(text);
      },
    };
  }

  async pull(): Promise<Operation> {
    const { home, hosts, cleanups } = this.#cluster;
    this.#imageFiles["/pulled"] = createText();
    const files = { ...this.#imageFiles, ...this.#volumeFiles };
    const image = makeImage(join(home, "image"), { files, programs: ["sync"] });
    const registry = await serveRegistry(image, hosts.address(254));
    cleanups.push(registry.close);
    await this.#first.sh(`skein image registries --insecure ${registry.address}`);
    this.#image = `${registry.address}/team/tools:v1`;
    const operation = this.#storeImage(`skein image pull ${this.#image}`, 10);
    // The cluster must not be able to fetch a lost image again.
    const check = () => {
      registry.close();
      return operation.check();
    };
    return { ...operation, check };
  }

  build(): Operation {
    const directory = join(this.#cluster.home, "context");
    const text = createText();
    Object.assign(this.#imageFiles, { "/copied": text, "/built": text });
    const dockerfile = `FROM ${this.#image}\nCOPY copied /\nRUN cat /copied >/built\n`;
    writeFiles(directory, { Dockerfile: dockerfile, copied: text });
    this.#image = "built:v1";
    return this.#storeImage(`skein build --network none -t ${this.#image} ${directory}`, 20);
  }

  #storeImage(line: string, flushes: number): Operation {
    const [image, files] = [this.#image, { ...this.#imageFiles }];
    const run = `docker run --rm --pull never --network none ${image}`;
    return {
      subject: "the image",
      server: this.#first,
      flushes,
      run: () => this.#first.sh(line),
      check: async () => {
        const found = await this.#first.sh(`${run} ${printFiles(files)}`);
        expect(found, "the image's files").to.equal(Object.values(files).join(""));
      },
    };
  }

  /** Every node fetches and unpacks the image. */
  deploy(): Operation {
    const [config, secret] = [createText(), createText()];
    const files = { ...this.#imageFiles, "/config": config, "/run/secrets/secret": secret };
    writeFiles(this.#cluster.home, { config, secret });
    const app = { deploy: { mode: "global" }, configs: ["config"], secrets: ["secret"] };
    const rest = {
      configs: { config: { file: "config" } },
      secrets: { secret: { file: "secret" } },
    };
    return {
      subject: "the stack",
      server: must(this.#cluster.servers.at(-1), "a server"),
      flushes: 25,
      run: this.#writeStack("app", app, rest),
      check: async () => {
        for (const server of this.#cluster.servers) {
          const name = "app_main.$(docker info -f {{.Swarm.NodeID}})";
          const exec = `docker exec $(docker ps -q -f name=${name})`;
          await this.#checkFiles(`the app on ${server.name}`, server, exec, files);
        }
      },
    };
  }

  /** This volume has no snapshots, because the first one would sync its files. */
  fillVolume(): Operation {
    const files = { ...this.#volumeFiles };
    const flags = "--rm --network none -v filled:/data";
    const run = `docker run ${flags} ${this.#image} ${printFiles(files)}`;
    return {
      subject: "the filled volume",
      server: this.#first,
      flushes: 12,
      run: () => this.#first.sh(run),
      check: async () => {
        expect(await this.#first.sh(run), "the filled volume").to.equal(files["/data/seed"]);
      },
    };
  }

  deployVolume(): Operation {
    const labels = { "skein.snapshot.schedule": "0 0 29 2 *", "skein.snapshot.max-pause": "60s" };
    const db = { volumes: ["data:/data"], deploy: { labels } };
    return {
      subject: "the volume's files",
      server: this.#first,
      flushes: 30,
      run: this.#writeStack("db", db, { volumes: { data: { name: "data" } } }),
      check: () =>
        this.#checkFiles("the volume", this.#first, "skein exec db_main.1", this.#volumeFiles),
    };
  }

  #writeStack(name: string, service: object, rest: object): () => Promise<unknown> {
    const file = join(this.#cluster.home, `${name}.yml`);
    const main = { image: this.#image, command: SLEEP, ...service };
    writeFileSync(file, JSON.stringify({ services: { main }, ...rest }));
    return () => this.#first.sh(`skein deploy --resolve-image never -c ${file} ${name}`);
  }

  async #checkFiles(what: string, server: Server, exec: string, files: Record<string, string>) {
    const found = await this.#cluster.waitFor(`${what} can be read`, async () => {
      for (const { object, problem, failures = 0 } of (await this.#first.readStatus()).problems) {
        // Cuts that follow each other quickly count as failures in a row, too.
        if (problem.includes(MACHINE_LOST_SUFFIX)) continue;
        expect(failures, `${object}: ${problem}`).to.be.at.most(FAILURES_MAX);
      }
      return server.sh(`${exec} ${printFiles(files)}`);
    });
    expect(found, what).to.equal(Object.values(files).join(""));
  }

  /** Only a later `promote` shows what the snapshot holds. */
  async snapshot(): Promise<Operation> {
    const { standby } = await this.#waitForStandby();
    await this.#writeToVolume();
    let snapshot: object | undefined;
    return {
      subject: "the standby",
      server: standby,
      flushes: 12,
      run: () => this.#first.sh("skein volume snapshot data"),
      check: async () => {
        const { standby: found } = await this.#readSet();
        snapshot ??= must(found?.snapshot, "the standby's snapshot");
        expect(found?.snapshot, "the standby's snapshot").to.deep.equal(snapshot);
      },
    };
  }

  async promote(): Promise<Operation> {
    const { standby } = await this.#waitForStandby();
    return this.#relocate("skein volume promote --yes data", standby);
  }

  /** The target has no standby, so that all files are copied. */
  async move(): Promise<Operation> {
    const { owner, standby } = await this.#waitForStandby();
    await this.#writeToVolume();
    const others = this.#cluster.servers.filter((one) => one !== owner && one !== standby);
    const target = must(others[0], "a third server");
    return this.#relocate(`skein volume move data ${target.name}`, target);
  }

  #relocate(line: string, server: Server): Operation {
    const readOwner = async () => (await this.#readSet()).owner.node;
    return {
      subject: "the standby",
      server,
      flushes: 40,
      run: () => this.#first.sh(line),
      hasHappened: async () => (await readOwner()) === server.name,
      check: async () => {
        expect(await readOwner(), "the volume's node").to.equal(server.name);
        await this.#checkFiles(
          "the volume",
          this.#first,
          "skein exec db_main.1",
          this.#volumeFiles,
        );
      },
    };
  }

  /** The app syncs, as a database does. */
  async #writeToVolume(): Promise<void> {
    const [path, text] = [`/data/${Object.keys(this.#volumeFiles).length}`, createText()];
    const line = `skein exec db_main.1 sh -c 'printf ${text} >${path} && sync ${path} /data'`;
    await this.#cluster.waitFor("the app writes", () => this.#first.sh(line));
    this.#volumeFiles[path] = text;
  }

  #readSet(): Promise<NonNullable<VolumeRow["set"]>> {
    return this.#cluster.waitFor("the volume is listed", async () => {
      const rows: VolumeRow[] = JSON.parse(await this.#first.sh("skein volume ls --json"));
      return rows.find(({ set }) => set !== undefined)?.set;
    });
  }

  #waitForStandby(): Promise<{ owner: Server; standby: Server }> {
    const find = (node: string) =>
      must(
        this.#cluster.servers.find(({ name }) => name === node),
        node,
      );
    return this.#cluster.waitFor("the standby has a snapshot", async () => {
      const { owner, standby } = await this.#readSet();
      return standby?.snapshot && { owner: find(owner.node), standby: find(standby.node) };
    });
  }

  async removeVolume(): Promise<Operation> {
    const server = this.#first;
    const data = "/var/lib/skein/volumes/old/_data";
    await server.sh(`docker volume create old; echo old >${data}/file; sync ${data}/file`);
    return {
      subject: "the removed volume",
      server,
      flushes: 3,
      run: () => server.sh("docker volume rm --force old"),
      check: async () => {
        const found = await server.sh(`docker volume create old >/dev/null; ls ${data}`);
        expect(found, "a new volume of that name").to.equal("");
      },
    };
  }

  async upgrade(): Promise<Operation> {
    const tarball = join(this.#cluster.home, "skein.tgz");
    writeFileSync(tarball, await buildTarball(NEXT_VERSION));
    return {
      subject: "the version",
      server: this.#first,
      flushes: 160,
      run: () => this.#first.sh(`skein upgrade --timeout 3m ${tarball}`),
      check: async () => {
        for (const server of this.#cluster.servers) {
          const { build } = await this.#cluster.waitFor("a node", () => readMachine(server));
          expect(build, server.name).to.contain(NEXT_VERSION);
        }
      },
    };
  }
}

function createText(): string {
  return randomBytes(12).toString("hex");
}

/** A missing file is a wrong result, and not a command that can be tried again. */
function printFiles(files: Readonly<Record<string, string>>): string {
  return `sh -c 'cat ${Object.keys(files).join(" ")} 2>&1 || true'`;
}

function readMachine(server: Server): Promise<MachineInfo> {
  return server.get("/skein/v1/machines/self");
}

async function readSwarmState(server: Server): Promise<string> {
  return (await server.get<{ Swarm: { LocalNodeState: string } }>("/info")).Swarm.LocalNodeState;
}
