/** A secret reaches its tasks as a file in memory, and appears nowhere else on the machine. */

import { spawnSync } from "node:child_process";
import { chmodSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { asUser, Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";

const DEADLINE_MS = 30_000;
const VALUE = "kestrel-Vq7ZpLr2-first";
const OTHER = "kestrel-Hd9TnWx4-second";
const THIRD = "kestrel-Bm3RkYs8-third-value";
const CONFIG = "motd: welcome to web.1";
const TEMPLATE = "motd: welcome to {{.Service.Name}}.{{.Task.Slot}}";
/** Prints the secret's length and file mode, but never its value. */
const SCRIPT =
  'echo "len=$(wc -c < "$SKEIN_SECRETS_DIR/pw") mode=$(stat -c %a "$SKEIN_SECRETS_DIR/pw")' +
  ' dir=$SKEIN_SECRETS_DIR motd=$(cat "$SKEIN_CONFIGS_DIR/motd")"; exec sleep 3000';

describe("a secret", function () {
  this.timeout(90_000);
  const machine = new Machine(1);
  let secret = "";
  let directory = "";

  before(async () => {
    await machine.start();
    const made = await machine.init();
    expect(made.status, String(made.message)).to.equal(200);
    await until(
      DEADLINE_MS,
      "an authority",
      async () => (await machine.request("GET /swarm")).status === 200,
    );
  });
  after(() => machine.remove());

  it("is kept by Swarm's rules, and never shown", async () => {
    const body = { Name: "pw", Labels: { a: "1" }, Data: base64(VALUE) };
    const made = await machine.request("POST /secrets/create", { body });
    expect(made.status, String(made.message)).to.equal(201);
    secret = (made.body as { ID: string }).ID;
    const rows = [
      [{ ...body }, 409],
      [{ Name: "", Data: base64("x") }, 400],
      [{ Name: "empty" }, 400],
      [{ Name: "big", Data: base64("x".repeat(512_001)) }, 400],
    ] as const;
    for (const [sent, status] of rows) {
      expect((await machine.request("POST /secrets/create", { body: sent })).status).to.equal(
        status,
      );
    }
    for (const path of ["/secrets", `/secrets/${secret}`, "/secrets/pw"]) {
      const { status, bytes } = await machine.request(`GET ${path}`);
      expect(status).to.equal(200);
      expect(bytes.includes(VALUE) || bytes.includes(base64(VALUE)), path).to.equal(false);
    }
  });

  it("is a file in memory for the task, as is a config", async () => {
    const made = await machine.request("POST /configs/create", {
      body: {
        Name: "motd",
        Labels: {},
        Data: base64(TEMPLATE),
        Templating: { Name: "golang" },
      },
    });
    const config = (made.body as { ID: string }).ID;
    const created = await machine.request("POST /services/create", {
      body: service(secret, config),
    });
    expect(created.status, String(created.message)).to.equal(201);
    const line = await output(machine, `len=${VALUE.length}`);
    expect(line).to.include("mode=440");
    expect(line).to.include(`motd=${CONFIG}`);
    directory = /dir=(\S+)/.exec(line)?.[1] ?? "";
    expect(directory).not.to.include(machine.directory);
    expect(statSync(join(directory, "..")).mode & 0o777).to.equal(0o700);
    const removal = await machine.request(`DELETE /secrets/${secret}`);
    expect(removal.status).to.equal(400);
    expect(removal.message).to.include("secret 'pw' is in use by the following service: web");
  });

  it("is closed to another user, as are socket, keys and state (needs root)", function () {
    needRoot(this);
    const [command = "", ...args] = asUser(64_321, "/");
    const isOpen = (path: string): boolean => {
      expect(existsSync(path), path).to.equal(true);
      return spawnSync(command, [...args, "test", "-r", path, "-o", "-w", path]).status === 0;
    };
    // Open up the parent directory, so that each path's own permissions are tested.
    chmodSync(machine.directory, 0o755);
    const names = [".", "skein.sock", "identity/node.key", "manager", "tasks.db", "node.json"];
    const paths = [join(directory, "pw"), ...names.map((name) => join(machine.directory, name))];
    const open = paths.filter(isOpen);
    chmodSync(machine.directory, 0o700);
    expect(open).to.deep.equal([machine.directory]);
  });

  it("changes: a new value means new tasks, the same value means nothing", async () => {
    // A task can print before the manager knows that it runs.
    const task = await until(DEADLINE_MS, "it runs", async () => (await running(machine))[0]);
    await update(machine, secret, VALUE);
    expect(await running(machine)).to.deep.equal([task]);
    await update(machine, secret, OTHER);
    await output(machine, `len=${OTHER.length}`);
    await until(DEADLINE_MS, "another task", async () => {
      const now = await running(machine);
      return now.length === 1 && now[0] !== task;
    });
    await eventually(DEADLINE_MS, "its files gone", () => {
      expect(existsSync(join(directory, ".."))).to.equal(false);
    });
  });

  it("is sealed with another store key when that is replaced, and found by new tasks", async () => {
    const keys = (): readonly string[] =>
      readdirSync(join(machine.directory, "identity")).filter((name) => name.startsWith("store"));
    const [previous = ""] = keys();
    const replaced = await machine.request("POST /skein/v1/store-key");
    expect(replaced.status, String(replaced.message)).to.equal(200);
    const { id } = replaced.body as { readonly id: string };
    await eventually(DEADLINE_MS, "the new key alone", () => {
      expect(keys()).to.deep.equal([`store-${id}.key`]);
    });
    expect(previous).not.to.include(id);
    await update(machine, secret, THIRD);
    await output(machine, `len=${THIRD.length}`);
  });

  it("a config changes likewise", async () => {
    const { body } = await machine.request("GET /configs/motd");
    const { ID, Version } = body as { ID: string; Version: { Index: number } };
    const query = { version: String(Version.Index) };
    const sent = { Name: "motd", Labels: {}, Data: base64("motd: goodbye") };
    const response = await machine.request(`POST /configs/${ID}/update`, { query, body: sent });
    expect(response.status, String(response.message)).to.equal(200);
    await output(machine, "motd=motd: goodbye");
    const renamed = await machine.request(`POST /configs/${ID}/update`, {
      query,
      body: { ...sent, Name: "other" },
    });
    expect(renamed.status).to.equal(400);
  });

  it("leaves no byte in any file, log, response or command line", async () => {
    expect((await machine.request("DELETE /services/web")).status).to.equal(200);
    await until(DEADLINE_MS, "no task", async () => (await running(machine)).length === 0);
    const removed = await until(DEADLINE_MS, "removed", async () => {
      const response = await machine.request(`DELETE /secrets/${secret}`);
      return response.status === 204 && response;
    });
    expect(removed.status).to.equal(204);
    const needles = [VALUE, OTHER, THIRD].flatMap((value) => [value, base64(value)]);
    const found = (bytes: Buffer): boolean => needles.some((needle) => bytes.includes(needle));
    // Retry, because the directories of ended tasks may be deleted during the listing.
    const names = await until(DEADLINE_MS, "a list of all files", () => {
      return readdirSync(machine.directory, { recursive: true, encoding: "utf8" });
    });
    for (const name of names) {
      const bytes = Buffer.from(readText(join(machine.directory, name)), "latin1");
      expect(found(bytes), name).to.equal(false);
    }
    expect(found(Buffer.from(machine.output())), "the log").to.equal(false);
    for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
      for (const file of ["cmdline", "environ"]) {
        const bytes = Buffer.from(readText(`/proc/${pid}/${file}`), "latin1");
        expect(found(bytes), `${file} of ${pid}`).to.equal(false);
      }
    }
    for (const path of ["/services", "/tasks", "/secrets", "/info", "/metrics"]) {
      expect(found((await machine.request(`GET ${path}`)).bytes), path).to.equal(false);
    }
  });

  it("leaves no directory in memory when its machine stops", async () => {
    const root = join(directory, "../..");
    expect(existsSync(root)).to.equal(true);
    await machine.stop();
    expect(existsSync(root)).to.equal(false);
  });
});

function service(secret: string, config: string): object {
  const file = (name: string) => ({ Name: name, UID: "0", GID: "0", Mode: 0o440 });
  return {
    Name: "web",
    TaskTemplate: {
      ContainerSpec: {
        Image: "host",
        Command: ["/bin/sh", "-c", SCRIPT],
        StopGracePeriod: 100_000_000,
        Secrets: [{ SecretID: secret, SecretName: "pw", File: file("pw") }],
        Configs: [{ ConfigID: config, ConfigName: "motd", File: file("/motd") }],
      },
    },
    Mode: { Replicated: { Replicas: 1 } },
  };
}

async function update(machine: Machine, id: string, value: string): Promise<void> {
  const { body } = await machine.request(`GET /secrets/${id}`);
  const version = String((body as { Version: { Index: number } }).Version.Index);
  const sent = { Name: "pw", Labels: {}, Data: base64(value) };
  const response = await machine.request(`POST /secrets/${id}/update`, {
    query: { version },
    body: sent,
  });
  expect(response.status, String(response.message)).to.equal(200);
}

interface Shown {
  readonly ID: string;
  readonly Status: { readonly State: string };
}

async function running(machine: Machine): Promise<readonly string[]> {
  const { body } = await machine.request("GET /tasks");
  const tasks = body as readonly Shown[];
  return tasks.filter(({ Status }) => Status.State === "running").map(({ ID }) => ID);
}

function output(machine: Machine, part: string): Promise<string> {
  return until(DEADLINE_MS, `a line with ${part}`, async () => {
    const query = { stdout: "1", stderr: "1" };
    const { bytes } = await machine.request("GET /services/web/logs", { query });
    return bytes
      .toString("utf8")
      .split("\n")
      .find((line) => line.includes(part));
  });
}

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}
