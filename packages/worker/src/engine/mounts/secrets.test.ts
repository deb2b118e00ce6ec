/** Tests of the node's secret directories, whose parent is world-writable. */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { taskId } from "@skein/common/ids";
import { needLinux, needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { buildMountScript, type PlannedMount } from "./mount-plan.ts";
import { SecretFiles } from "./secrets.ts";

const STRANGER = 64_321;

describe("secrets of tasks beside directories of other users", () => {
  const before = process.env["XDG_RUNTIME_DIR"];
  let directory = "";

  beforeEach(function () {
    needLinux(this);
    needRoot(this);
    directory = mkdtempSync("/dev/shm/test-");
    chmodSync(directory, 0o755);
    process.env["XDG_RUNTIME_DIR"] = directory;
  });
  afterEach(() => {
    if (before === undefined) delete process.env["XDG_RUNTIME_DIR"];
    else process.env["XDG_RUNTIME_DIR"] = before;
    if (directory !== "") rmSync(directory, { recursive: true });
  });

  function strangers(name: string): void {
    mkdirSync(join(directory, name));
    chownSync(join(directory, name), STRANGER, STRANGER);
  }

  it("hide every node's secret directory, and no other directory", () => {
    for (const name of ["skein-n1", "skein-n2-single", "skein-my notes "]) {
      mkdirSync(join(directory, name));
    }
    strangers("skein-n3");
    symlinkSync("/etc", join(directory, "skein-n4"));
    const found = new SecretFiles({ node: "n1", disk: undefined }).listAllRoots();
    expect(found).to.have.members([
      join(directory, "skein-n1"),
      join(directory, "skein-n2-single"),
    ]);
  });

  it("are never written to a directory that another user created", async () => {
    const files = new SecretFiles({ node: "n1", disk: undefined });
    strangers("skein-n1");
    strangers("skein-n2");
    const elsewhere = new SecretFiles({ node: "n2", disk: undefined }).root ?? "";
    expect(elsewhere.startsWith(directory)).to.equal(false);
    const file = { kind: "secret", target: "s", data: Buffer.from("x"), uid: "", gid: "", mode: 0 };
    const spec = { taskId: taskId("t1"), files: [file] } as never;
    const written = await files.write(spec, { uid: 0, gid: 0 });
    expect(written.ok ? "" : written.error).to.match(
      /skein-n1 belongs to another user; remove it$/,
    );
  });
});

describe("a node without a tmpfs", () => {
  const candidates = ["/proc"];

  it("rejects a task with a secret, unless it may use its disk", async () => {
    const files = new SecretFiles({ node: "n1", disk: undefined, candidates });
    const spec = { taskId: taskId("t1"), files: [{ kind: "secret" }] } as never;
    const written = await files.write(spec, { uid: 0, gid: 0 });
    expect(written.ok ? "" : written.error).to.include("this node has no tmpfs");
    expect(new SecretFiles({ node: "n1", disk: "/state", candidates }).root).to.equal(
      "/state/skein-n1",
    );
  });
});

describe("secrets when a logout removes their directory", () => {
  const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  const data = Buffer.from("hush");
  const file = { kind: "secret", target: "s", data, uid: "", gid: "", mode: 0o400 };
  const spec = { taskId: taskId("t1"), files: [file] } as never;
  let lasting = "";
  let login: string;
  let files: SecretFiles;

  beforeEach(function () {
    needLinux(this);
    lasting = mkdtempSync("/dev/shm/test-");
    login = join(lasting, "login");
    mkdirSync(login);
    const candidates = [login, lasting];
    for (const directory of candidates) chmodSync(directory, 0o755);
    files = new SecretFiles({ node: "n1", disk: undefined, candidates, endsAtLogout: true });
  });
  afterEach(() => rmSync(lasting, { recursive: true, force: true }));

  it("use the next tmpfs for a new task", async () => {
    rmSync(login, { recursive: true });
    const written = await files.write(spec, owner);
    expect(written.ok && written.value?.directory).to.equal(join(lasting, "skein-n1/t1"));
  });

  it("stay in /run/secrets of a running task", async function () {
    if (spawnSync("unshare", ["-rm", "true"]).status !== 0) skip(this, "it needs user namespaces");
    const written = await files.write(spec, owner);
    const all = (written.ok ? written.value?.mounts : []) as readonly PlannedMount[];
    const mounts = all.filter(({ target }) => target.startsWith("/run/secrets"));
    const plan = { mounts, readOnly: false, hidden: ["/run"], textFile: String, asUser: [] };
    const script = [...buildMountScript(plan), `rm -r ${login} && cat /run/secrets/s`].join("\n");
    expect(String(execFileSync("unshare", ["-rm", "sh", "-c", script]))).to.equal("hush");
  });
});
