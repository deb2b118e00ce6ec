/** An ordinary user with subordinate ids runs an image that has several users. */
import { randomUUID } from "node:crypto";
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { NOBODY, needRootless } from "../kernel/rootless.ts";
import { findTraces } from "../support/find-traces.ts";
import { makeImage } from "../support/image.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { BUSYBOX, needContainerNetworks } from "./busybox.ts";
import { grantIds } from "./support/grant-ids.ts";
import { checkMountedStack } from "./support/mounted-stack.ts";

describe("images of a user with subordinate ids", function () {
  this.timeout(120_000);
  let scratch: string | undefined;
  let cluster: LocalCluster;
  const token = randomUUID();

  const shell = (script: string) => cluster.skein("exec", "db.1", "sh", "-c", script);

  before(async function () {
    needContainerNetworks(this);
    needRootless(this);
    scratch = mkdtempSync(join(tmpdir(), "skein-ids-"));
    chmodSync(scratch, 0o755);
    const granted = grantIds(scratch, this);
    cluster = new LocalCluster("ids", NOBODY, granted);
    await cluster.up(1, 0);
    const Healthcheck = { Test: ["CMD", "ls", "/data/seed"], Interval: 2e8, Retries: 1 };
    const config = { User: "app", Healthcheck };
    const { archive } = makeImage(scratch, { owner: 1000, files: { "data/seed": "" }, config });
    await cluster.skein("image", "load", archive);
    writeFileSync(join(scratch, "key"), "secret\n");
    await cluster.skein("secret", "create", "key", join(scratch, "key"));
    writeFileSync(join(scratch, "token"), `${token}\n`);
    await cluster.skein("secret", "create", "token", join(scratch, "token"));
    await cluster.skein(
      ..."service create --name db --restart-condition none --stop-grace-period 10ms".split(" "),
      "--volume=data:/data",
      "--container-label=skein.secret-env.KEY=token",
      "--secret=token",
      "--group=42",
      "--secret=source=key,uid=1000,mode=0400",
      `--mount=type=bind,src=${BUSYBOX},dst=/bin/busybox,ro`,
      ..."tools:v1 sleep 600".split(" "),
    );
  });
  after(async () => {
    await cluster?.down();
    if (scratch !== undefined) rmSync(scratch, { recursive: true, force: true });
  });

  it("keeps owners and deletions of layers, also in a volume", async () => {
    const output = await shell("busybox stat -c %u /bin/sh /old /data /data/seed; ls /old");
    expect(output).to.equal("0\n1000\n1000\n1000\nnew\n");
  });

  it("gives its user the image's groups and the service's", async () => {
    expect(await shell("id -G")).to.equal("1000 7 42\n");
  });

  it("lets its user read a secret that no other user may", async () => {
    expect(await shell("cat /run/secrets/key $SKEIN_SECRETS_DIR/key")).to.equal("secret\nsecret\n");
  });

  it("gives it a secret as a variable, which is on no disk", async () => {
    expect(await shell("echo $KEY")).to.equal(`${token}\n`);
    expect(await shell("cat /proc/1/environ")).to.include(`KEY=${token}\0`);
    expect(findTraces(token, [cluster.stateDir])).to.deep.equal([]);
  });

  it("denies the container a user namespace, and resolves its own name", async () => {
    expect(await shell("busybox unshare -U id 2>&1 || true")).to.include("not permitted");
    expect(await shell("busybox hostname -i")).to.match(/^10\./);
  });

  it("lists the container's processes without the helpers beside it", async () => {
    const [container] = await cluster.get("/containers/json");
    const top = JSON.stringify(
      await cluster.request(`GET /containers/${textAt(container, "Id")}/top`),
    );
    expect(top).to.include("sleep 600").and.not.include("container/start");
  });

  it("mounts bundles, subpaths and a tmpfs, and refuses an id that it lacks", async () => {
    const service = { image: "tools:v1", volumes: [`${BUSYBOX}:/bin/busybox:ro`] };
    await checkMountedStack((...args) => cluster.skein(...args), scratch ?? "", service);
    await cluster.skein("stack", "rm", "mounted");
    await cluster.skein(
      ..."service create -d --name far --restart-condition none".split(" "),
      ...["--mount=type=tmpfs,dst=/t,tmpfs-opt=uid=4000000", "tools:v1", "true"],
    );
    await until(60_000, "the task is rejected", async () => {
      const [task] = await cluster.tasks("far");
      return textAt(task, "Status", "Err").includes("uid=4000000: the worker's user has no such");
    });
    await cluster.skein("rm", "far");
  });

  it("ends the task when the image's health check fails", async () => {
    await shell("umask 077; busybox mkdir /data/closed /old/closed; touch /data/closed/file");
    // The container may end before this command has answered.
    await cluster.attempt("exec", "db.1", "busybox", "rm", "/data/seed");
    await until(60_000, "the task is unhealthy", async () => {
      const [task] = await cluster.tasks("db");
      return textAt(task, "Status", "Err").includes("unhealthy");
    });
  });

  it("purges the files of those users", async () => {
    await cluster.skein("down", "--purge");
    expect(existsSync(join(cluster.stateDir, "manager-1"))).to.equal(false);
  });
});
