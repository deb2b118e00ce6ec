/** A small cluster that a release's own programs fill, save in every way they can, and stop. */
import { createHash, randomBytes } from "node:crypto";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ApiTask } from "@skein/common/api/objects";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import { makeImage } from "../support/image.ts";
import type { Release } from "../support/last-release.ts";
import { Machine } from "../support/machine.ts";
import { removeScratch } from "../support/remove-scratch.ts";
import { until } from "../support/wait.ts";

export const DEADLINE_MS = 120_000;
export const SECRET = "hush";
export const CONFIG = "motto";
export const IMAGE_TEXT = "from the image";
const ROWS = randomBytes(2 * 2 ** 20);
export const ROWS_DIGEST = createHash("sha256").update(ROWS).digest("hex");

/** It is sent as a bundle, and answers with its secret and its config. */
const SERVER = `const read = (path) => require("fs").readFileSync(path, "utf8");
const { SKEIN_SECRETS_DIR, SKEIN_CONFIGS_DIR } = process.env;
const text = read(SKEIN_SECRETS_DIR + "/word") + " " + read(SKEIN_CONFIGS_DIR + "/motto");
require("http").createServer((request, response) => response.end(text)).listen(3000);`;

/** The command version of the first release that could store each of these. */
const SINCE = {
  images: 4,
  incidents: 4,
  tiedVolumes: 4,
  volumeArchives: 7,
  publishAddress: 7,
  offsite: 11,
  coverage: 15,
} as const;

export function canStore(release: Release, what: keyof typeof SINCE): boolean {
  return release.commandVersion >= SINCE[what];
}

/** Runs a command that must succeed, and returns its output. */
export async function skein(machine: Machine, line: string, ...rest: string[]): Promise<string> {
  const { code, text } = await machine.skein(...line.split(" "), ...rest);
  if (code !== 0) throw new Error(`${line}: ${text}`);
  return text;
}

export async function joinAsWorker(machine: Machine, manager: Machine): Promise<void> {
  const { Worker } = await until(DEADLINE_MS, "tokens", () => manager.tokens());
  const { status, message } = await machine.join(manager, Worker);
  expect(status, String(message)).to.equal(200);
}

export function printLog(machine: Machine): void {
  console.log(`--- ${machine.name}\n${machine.output().split("\n").slice(-30).join("\n")}`);
}

export function listPaths(directory: string, pattern: RegExp): readonly string[] {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.filter((name) => pattern.test(name)).map((name) => join(directory, name));
}

/** A second full copy of a volume would change a large file, or add one. */
export function describeLargeFiles(paths: readonly string[]): readonly string[] {
  return paths
    .filter((path) => statSync(path).size > 2 ** 19)
    .map((path) => `${path} ${statSync(path).ctimeMs}`);
}

interface StoredObject {
  readonly ID: string;
  readonly Spec: { readonly Name: string };
}

export async function listObjects(machine: Machine): Promise<readonly StoredObject[]> {
  const objects: StoredObject[] = [];
  for (const kind of ["services", "secrets", "configs"]) {
    const { status, body, message } = await machine.request(`GET /${kind}`);
    if (status !== 200) throw new Error(String(message));
    objects.push(...(body as StoredObject[]).map(({ ID, Spec }) => ({ ID, Spec })));
  }
  return objects;
}

/**
 * A manager and a worker. `web` has a bundle, a secret, a config, a network and a port. `shop_box`
 * is in a stack, and has an image. `db` has the volume `data` on the worker.
 */
export class StoredCluster {
  readonly manager = new Machine(1);
  readonly worker = new Machine(2);
  readonly #home = mkdtempSync(join(tmpdir(), "skein-stored-"));
  readonly passphraseFlag = `--passphrase-file ${this.getPath("passphrase")}`;
  readonly #release: Release;
  readonly #endIsolation = isolateSecrets();
  port = 0;
  /** As the release has shown them. */
  objects: readonly StoredObject[] = [];

  constructor(release: Release, root: string) {
    this.#release = release;
    this.manager.root = root;
    this.worker.root = root;
    chmodSync(this.#home, 0o755);
  }

  getPath(name: string): string {
    return join(this.#home, name);
  }

  getVolumeFile(name: string): string {
    return join(this.worker.directory, "volumes/data/_data", name);
  }

  async create(): Promise<void> {
    await Promise.all([this.manager.start(), this.worker.start()]);
    await this.manager.init();
    await joinAsWorker(this.worker, this.manager);
    await this.#createWeb();
    await this.#createStack();
    await this.#createDatabase();
    await this.#save();
    this.objects = await listObjects(this.manager);
    await this.stop();
  }

  async stop(): Promise<void> {
    await Promise.all([this.manager.stop(), this.worker.stop()]);
  }

  async remove(): Promise<void> {
    await Promise.all([this.manager.remove(), this.worker.remove()]);
    removeScratch(this.#home);
    this.#endIsolation();
  }

  #write(name: string, text: string): string {
    writeFileSync(this.getPath(name), text);
    return this.getPath(name);
  }

  async #createWeb(): Promise<void> {
    await skein(this.manager, "secret create word", this.#write("word", SECRET));
    await skein(this.manager, "config create motto", this.#write("motto", CONFIG));
    await skein(this.manager, "network create back");

    mkdirSync(this.getPath("app"));
    this.#write("app/server.cjs", SERVER);
    this.port = await findFreePort();
    const uses = `--secret word --config motto --network back --bundle ${this.getPath("app")}`;
    const flags = `--name web --replicas 2 --user root -p ${this.port}:3000 ${uses}`;
    await skein(this.manager, `run ${flags} --`, process.execPath, "server.cjs");
    // The source must not stand in for the stored bundle.
    rmSync(this.getPath("app"), { recursive: true });
  }

  async #createStack(): Promise<void> {
    const hasImage = canStore(this.#release, "images");
    if (hasImage) {
      const { archive } = makeImage(this.getPath("image"), { files: { note: IMAGE_TEXT } });
      await skein(this.manager, "image load", archive);
    }

    const box = {
      image: hasImage ? "tools:v1" : "host",
      command: ["sleep", "9999"],
      working_dir: "/",
      stop_grace_period: "10ms",
      secrets: ["word"],
    };
    const stack = { services: { box }, secrets: { word: { external: true } } };
    const file = this.#write("compose.yml", JSON.stringify(stack));
    await skein(this.manager, `stack deploy -c ${file} shop`);
  }

  async #createDatabase(): Promise<void> {
    const place = `node.hostname==${this.worker.name}`;
    // The first release's command line has no flag for a volume.
    const Mounts = [{ Type: "volume", Source: "data", Target: "/mnt" }];
    const ContainerSpec = { Image: "host", Command: ["sleep", "9999"], Dir: "/", Mounts };
    const body = {
      Name: "db",
      TaskTemplate: { ContainerSpec, Placement: { Constraints: [place] } },
    };
    const { status, message } = await this.manager.request("POST /services/create", { body });
    expect(status, String(message)).to.equal(201);
    await until(DEADLINE_MS, "db runs", async () => {
      const query = { filters: { service: ["db"] } };
      const tasks = (await this.manager.request("GET /tasks", { query }))
        .body as readonly ApiTask[];
      return tasks.some(({ Status }) => Status.State === "running");
    });
    writeFileSync(this.getVolumeFile("rows"), ROWS);

    // Without the constraint, only the stored place of the volume keeps the task at its files.
    if (canStore(this.#release, "tiedVolumes")) {
      await skein(this.manager, `service update --detach --constraint-rm ${place} db`);
    }
    if (canStore(this.#release, "offsite")) {
      const labels = ["schedule=@yearly", "max-pause=60s"].map(
        (label) => `--label-add skein.snapshot.${label}`,
      );
      await skein(this.manager, `service update --detach ${labels.join(" ")} db`);
    }
  }

  async #save(): Promise<void> {
    this.#write("passphrase", "a passphrase for a test");
    if (canStore(this.#release, "volumeArchives")) {
      await skein(this.manager, "volume backup --live data", this.getPath("data.tar.gz"));
    }
    if (canStore(this.#release, "offsite")) {
      await skein(this.manager, `backup ${this.passphraseFlag} --to`, this.getPath("offsite"));
      // The upgraded cluster goes on to write there. The copy has only what the release wrote.
      cpSync(this.getPath("offsite"), this.getPath("offsite-copy"), { recursive: true });
    }
    await skein(this.manager, `backup ${this.passphraseFlag}`, this.getPath("cluster.bak"));
    if (canStore(this.#release, "incidents")) {
      await skein(this.manager, "incident save --last 5m", this.getPath("saved.incident"));
    }
  }
}

/**
 * The first release fails a task if another cluster removes its secret directory while the task
 * starts. So these nodes keep their secrets where no other test does. Returns the cleanup.
 */
function isolateSecrets(): () => void {
  const inherited = process.env["XDG_RUNTIME_DIR"];
  const directory = mkdtempSync("/dev/shm/test-");
  chmodSync(directory, 0o755);
  process.env["XDG_RUNTIME_DIR"] = directory;
  return () => {
    if (inherited === undefined) delete process.env["XDG_RUNTIME_DIR"];
    else process.env["XDG_RUNTIME_DIR"] = inherited;
    rmSync(directory, { recursive: true });
  };
}
