/** A container's states, start errors, execs and signals are Docker's. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { BoxMachine } from "./support/box-machine.ts";
import { describeSecretEnv } from "./support/secret-env.ts";

const IS_CGROUP_V1 = fs.existsSync("/sys/fs/cgroup/memory");
const MIB = 2 ** 20;

function addFiles(root: string): void {
  for (const tool of ["id", "ln", "mkdir"]) fs.symlinkSync("busybox", join(root, "bin", tool));
  fs.mkdirSync(join(root, "etc"));
  fs.writeFileSync(join(root, "etc/passwd"), "root:x:0:0::/root:\napp:x:1000:1000::/:\n");
  fs.writeFileSync(join(root, "text"), "", { mode: 0o644 });
}

describe("the states of a container", function () {
  this.timeout(120_000);
  let box: BoxMachine;

  before(async function () {
    box = await BoxMachine.start(this, addFiles);
  });
  after(() => box?.remove());

  const RUN = "run --network none";
  const attempt = (line: string) => box.docker.run(line.split(" "));
  const inspect = async (name: string, format: string) =>
    (await box.ok("inspect -f", format, name)).trim();

  for (const [line, code, error] of [
    ["-d box PIN=12 true", 127, '"PIN=********": executable file not found; set variables with'],
    ["-d box nosuch", 127, 'exec: "nosuch": executable file not found in $PATH'],
    ["--rm -t box /nosuch", 127, 'exec: "/nosuch": stat /nosuch: no such file or directory'],
    ["--rm --log-driver none box /text", 126, 'exec: "/text": permission denied'],
    ["--rm -u nosuch box id", 125, "unable to find user nosuch"],
    ["--mount type=bind,src=/nosuch,dst=/d box id", 125, "bind source path does not exist"],
    ["-d --tmpfs /text box id", 125, "not a directory"],
    [`-d --ulimit nofile=${2 ** 40} box id`, 125, "Cannot set ulimit nofile"],
  ] as const) {
    it(`ends docker run ${line} with ${code}`, async () => {
      const ran = await attempt(`${RUN} ${line}`);
      expect(ran.err).to.include(error).and.include("Error response from daemon");
      expect(ran.code).to.equal(code);
    });
  }

  it("stays created after a failed start, unlike a program that exits at once", async () => {
    const format = "{{.State.Status}} {{.State.ExitCode}} {{.State.Error}}";
    await attempt(`${RUN} --name typo box nosuch`);
    expect(await inspect("typo", format)).to.match(/^created 127 exec: "nosuch"/);
    await box.ok(`${RUN} -d --name own box sh -c`, "exit 127");
    expect(await box.ok("wait own")).to.equal("127\n");
    expect(await inspect("own", format)).to.equal("exited 127");
  });

  it("runs an exec as a user of the container's current files, linked or not", async () => {
    await box.ok(`${RUN} -d --name users -u app --group-add 42 box sleep 600`);
    const edit = `echo app:x:1234:55::/new: >/list; ln -sf ../../../list /etc/passwd
      echo staff:x:7:app >/etc/group`;
    await box.ok("exec -u 0 users sh -c", edit);
    const shown = await box.ok("exec -t users sh -c", "echo $(id -u) $(id -G) $HOME $TERM");
    expect(shown).to.equal("1234 55 7 42 /new xterm\r\n");
    const outside = join(box.scratch, "passwd");
    fs.writeFileSync(outside, "outside:x:9:9::/:\n");
    await box.ok(`exec -u 0 users ln -sf ${outside} /etc/passwd`);
    expect((await attempt("exec -u outside users id")).out).to.include("unable to find user");
    expect((await attempt("exec -u 0 users /text")).code).to.equal(126);
    await box.ok("rm -f users");
  });

  for (const image of ["box", "host"]) {
    it(`runs execs and health checks of ${image} within its cgroups and ulimits`, async () => {
      const script = "ulimit -n; cat /proc/self/cgroup";
      const limits = "--pids-limit 50 --ulimit nofile=1234 --health-interval 100ms --health-cmd";
      const run = `run -d --network host -u 1000 --name ${image} ${limits}`;
      await box.ok(run, script, image, "sh", "-c", `${script}; echo end; sleep 600`);
      const own = (await box.docker.shows(/end/, "logs", image)).replace("end\n", "");
      expect(await box.ok(`exec ${image} sh -c`, script)).to.equal(own);
      const format = "{{(index .State.Health.Log 0).Output}}";
      expect(await box.docker.shows(/\d/, "inspect", "-f", format, image)).to.equal(`${own}\n`);
      await box.ok(`rm -f ${image}`);
    });

    it(`stops ${image} with a real-time signal`, async () => {
      const script = "trap 'exit 3' 37; echo ready; while :; do sleep 0.05; done";
      const run = `run -d --network host --name rt --stop-signal SIGRTMIN+3 ${image} sh -c`;
      await box.ok(run, script);
      await box.docker.shows(/ready/, "logs", "rt");
      await box.ok("stop -t 60 rt");
      expect(await inspect("rt", "{{.State.ExitCode}}")).to.equal("3");
      await box.ok("rm rt");
    });
  }

  it("takes CPU shares, CPUs and swap, also from docker update", async function () {
    if ((await box.ok("info -f {{.CPUSet}},{{.SwapLimit}}")).trim() !== "true,true") {
      skip(this, "it needs cgroups with CPU sets and swap limits");
    }
    const listCpus = (status: string) => status.match(/(?<=Cpus_allowed_list:\s).*/g) ?? [];
    const cpu = String(
      Number.parseInt(listCpus(fs.readFileSync("/proc/self/status", "utf8")).join(), 10),
    );
    const files = IS_CGROUP_V1
      ? "cpu/cpu.shares memory/memory.memsw.limit_in_bytes"
      : "cpu.weight memory.swap.max";
    const read = async () =>
      (await box.ok(`exec -w /sys/fs/cgroup tuned cat ${files}`)).trim().split("\n").map(Number);
    const limits = `--cpu-shares 512 --cpuset-cpus ${cpu} -m 64m --memory-swap 96m`;
    await box.ok(`${RUN} -d --name tuned ${limits} box sleep 600`);
    expect(await read()).to.deep.equal(IS_CGROUP_V1 ? [512, 96 * MIB] : [50, 32 * MIB]);
    const statuses = await box.ok("exec tuned cat /proc/1/status /proc/self/status");
    expect(listCpus(statuses)).to.deep.equal([cpu, cpu]);
    await box.ok("update --cpu-shares 2048 -m 256m --memory-swap 300m tuned");
    expect(await read()).to.deep.equal(IS_CGROUP_V1 ? [2048, 300 * MIB] : [200, 44 * MIB]);
    expect((await attempt("update --cpuset-cpus 99999 tuned")).err).to.include("not available");
    const shown = await inspect("tuned", "{{.HostConfig.CpuShares}} {{.HostConfig.CpusetCpus}}");
    expect(shown).to.equal(`2048 ${cpu}`);
    await box.ok("rm -f tuned");
  });

  it("gets its memory reservation, or is refused", async () => {
    const file = IS_CGROUP_V1 ? "memory/memory.soft_limit_in_bytes" : "memory.low";
    const ran = await attempt(`${RUN} --rm --memory-reservation 8m box cat /sys/fs/cgroup/${file}`);
    if (ran.code === 0) expect(Number(ran.out)).to.equal(8 * MIB);
    else expect(ran.err).to.match(/cannot (reserve|limit) memory/);
  });

  it("has no seccomp filter when unconfined, except the one for device nodes", async () => {
    const run = `${RUN} --rm --security-opt seccomp=unconfined`;
    const own = /^Seccomp_filters:.*/m.exec(fs.readFileSync("/proc/self/status", "utf8"))?.[0];
    expect((await box.ok(`${run} box cat /proc/self/status`)).split("\n")).to.include(own);
    const script = "mknod /disk b 7 0 || echo denied; mknod /null c 1 3 && echo made";
    expect(await box.ok(`${run} --cap-add MKNOD box sh -c`, script)).to.equal("denied\nmade\n");
  });

  it("kills a health check that times out", async () => {
    const check = "--health-interval 1h --health-start-period 1h --health-start-interval 200ms";
    await box.ok(
      `${RUN} -d --name hung ${check} --health-timeout 1s --health-cmd`,
      "sleep 601",
      "box",
      "sleep",
      "600",
    );
    await box.docker.shows(
      /^(-1 ){2}/,
      "inspect",
      "-f",
      "{{range .State.Health.Log}}{{.ExitCode}} {{end}}",
      "hung",
    );
    expect((await box.ok("top hung")).split("sleep 601").length - 1).to.be.at.most(1);
    await box.ok("rm -f hung");
  });

  it("gets a signal that its crun does not pass on", async () => {
    const script = "trap 'echo got' CHLD; echo ready; read -r _; read -r _";
    await box.ok(`${RUN} -di --name direct box sh -c`, script);
    await box.docker.shows(/ready/, "logs", "direct");
    await box.ok("kill -s CHLD direct");
    await box.docker.shows(/got/, "logs", "direct");
    await box.ok("rm -f direct");
  });

  /** A container that fills the volume waits for this lock. */
  async function lockVolume(name: string): Promise<ChildProcess> {
    await box.ok(`volume create ${name}`);
    const path = dirname((await box.ok("volume inspect -f {{.Mountpoint}}", name)).trim());
    const holder = spawn("flock", [path, "sh", "-c", "echo; read -r _"]);
    await once(holder.stdout, "data");
    return holder;
  }

  it("is not running until it exists, and the next worker finishes its start", async () => {
    const holder = await lockVolume("slow");
    try {
      await box.ok("create --network none --name late -v slow:/etc box sleep 600");
      await box.ok("create --network none --name never -v slow:/etc box nosuch");
      for (const name of ["late", "never"]) void attempt(`start ${name}`);
      const directory = dirname(dirname(await inspect("late", "{{.LogPath}}")));
      await until(60_000, "both mount their roots", () => {
        const work = (id: string) => join(directory, id, "container/work/work");
        const waiting = fs.readdirSync(directory).filter((id) => fs.existsSync(work(id)));
        const exitCode = (id: string) => fs.readFileSync(join(directory, id, "status"), "utf8");
        return waiting.filter((id) => exitCode(id).trim() === "").length === 2;
      });
      await box.machine.kill();
      await box.machine.start();
      expect(await inspect("late", "{{.State.Status}}")).to.equal("created");
    } finally {
      holder.stdin?.end();
    }
    await box.docker.shows(/running/, "inspect", "-f", "{{.State.Status}}", "late");
    await box.docker.shows(/nosuch/, "inspect", "-f", "{{.State.Error}}", "never");
    await box.ok("rm -f late");
  });

  describe("of a task", () => {
    before(async () => {
      expect((await box.machine.init()).status).to.equal(200);
    });
    const SERVICE = "service create -d --restart-condition none --stop-grace-period 10ms";
    const PS = ["service", "ps", "--no-trunc", "--format", "{{.CurrentState}} {{.Error}}"];

    it("is failed without a program, and rejected without a bind source", async () => {
      await box.ok(`${SERVICE} --name typo box nosuch`);
      await box.ok(`${SERVICE} --name bind --mount type=bind,src=/nosuch,dst=/d box id`);
      await box.docker.shows(/^Failed .*starting container failed: exec: .*nosuch/, ...PS, "typo");
      expect(await inspect("typo.1", "{{.State.Status}} {{.State.ExitCode}}")).to.equal(
        "created 127",
      );
      await box.docker.shows(
        /^Rejected .*bind source path does not exist: \/nosuch/,
        ...PS,
        "bind",
      );
    });

    it("is replaced after docker restart, also if it exits with 0 under on-failure", async () => {
      const program = "trap 'exit 0' TERM; echo up; sleep 600 & wait";
      await box.ok(
        "service create -d --restart-condition on-failure --name again box sh -c",
        program,
      );
      await box.docker.shows(/up/, "service", "logs", "again");
      const first = await inspect("again.1", "{{.Id}}");
      await box.ok(`restart -t 60 ${first}`);
      await box.docker.shows(/^Running .*\nShutdown /, ...PS, "again");
      expect(await inspect(first, "{{.State.Status}} {{.State.ExitCode}}")).to.equal("exited 0");
      expect((await attempt(`restart ${first}`)).err).to.include("service update --force again");
      await box.ok("service rm again");
    });

    it("is up before its health check passes, and shows the check's output", async () => {
      await box.ok("network create -d overlay front");
      const options = "--network front -e A={{.Task.Slot}} --health-start-period 1h --health-cmd";
      await box.ok(`${SERVICE} --name db ${options}`, "echo sealed; ls /ok", "box", "sleep", "600");
      const status = ["ps", "-f", "name=db.1", "--format", "{{.Status}} {{.Networks}}"];
      await box.docker.shows(/^Up .* \(health: starting\) front$/m, ...status);
      await until(60_000, "explain shows the output", async () =>
        (await box.machine.skein("explain", "db")).text.includes("check failed: sealed"),
      );
      const format =
        "{{(index .State.Health.Log 0).ExitCode}} {{.Config.Env}} ({{.Config.User}}) " +
        "{{.NetworkSettings.Networks.front.IPPrefixLen}}";
      expect(await inspect("db.1", format)).to.match(/^1 \[A=1.*\] \(\) 2\d$/);
      expect(await box.ok("network inspect front")).to.include('"Name": "db.1.');
      expect((await attempt("restart db.1")).err).to.include("restart condition is none");
      expect(await box.ok("top db.1")).to.include("sleep 600");
      await box.ok("exec db.1 mkdir /ok");
      await box.docker.shows(/\(healthy\)/, ...status);
    });

    it("tells an exec of a plain process where its secrets are", async () => {
      await box.docker.run(["secret", "create", "key", "-"], "word");
      await box.ok(`${SERVICE} --name plain --secret key host sleep 600`);
      await box.docker.shows(/^word$/, "exec", "plain.1", "sh", "-c", "cat $SKEIN_SECRETS_DIR/key");
    });

    describeSecretEnv(() => box);
  });
});
