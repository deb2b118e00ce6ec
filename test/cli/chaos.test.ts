/** `skein chaos` on the smallest cluster. full/chaos-apps.long.test.ts has the complete runs. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import { until } from "../support/wait.ts";

const SLOW_STARTER = "setTimeout(() => http.createServer((_, to) => to.end()).listen(3000), 2000)";

/** Only a visitor who keeps the cookie reaches the page. Each replica has its own script. */
const SITE = `const script = "/" + process.pid + ".js";
http.createServer(({ url, headers }, to) => {
  if (url === "/") to.writeHead(302, { location: "/home", "set-cookie": "user=1" });
  else if (!headers.cookie?.includes("user=1")) to.writeHead(403);
  else to.writeHead([script, "/home"].includes(url) ? 200 : 404, { "content-type": "text/html" });
  to.end(url === "/home" ? "<script src=" + script + "></script>" : "");
}).listen(3000)`;

/** Hangs up on HTTP at port 3001, and its replacement crashes once, well after it has begun. */
const API = `const hangUp = (peer) => peer.on("error", () => {}).on("data", () => peer.end());
net.createServer(hangUp).listen(3001);
http.createServer((_, to) => to.writeHead(404).end()).listen(3000);
fs.appendFileSync(process.argv[1], "x");
if (fs.statSync(process.argv[1]).size === 2) setTimeout(() => { throw new Error("late"); }, 3500);`;

describe("skein chaos", () => {
  let cluster: TestCluster;
  let evidenceDir: string;
  before(async () => {
    evidenceDir = mkdtempSync(join(tmpdir(), "skein-chaos-"));
    cluster = await startCluster({ workers: 1, evidenceDir });
    await cluster.run({ name: "web", command: ["node", "-e", SLOW_STARTER], port: 3000 });
  });
  after(async () => {
    await cluster?.stop();
    rmSync(evidenceDir, { recursive: true });
  });

  const readJunit = (): string => readFileSync(join(evidenceDir, "junit.xml"), "utf8");

  it("reports an outage with its cause, also in JUnit and on a page", async () => {
    const options = { only: "kill-task", maxOutageMs: 500, junit: join(evidenceDir, "junit.xml") };
    const { passed, faults, evidence = "", page = "" } = await cluster.chaos("web", options);
    const html = readFileSync(page, "utf8");
    expect(dirname(page)).to.equal(evidence);
    expect(html).to.match(/<svg.*kill-task:web.*<title>(http:|web\.1).*<\/svg>.*outage too long/s);
    expect(readJunit()).to.match(/name="kill-task:web".*\s*<failure message="outage too long">/);
    expect(passed).to.equal(false);
    expect(faults[0]).to.include({ result: "outage-too-long", cause: "web has one replica" });
    expect(faults[0]?.repeat).to.include("chaos web --only kill-task:web --max-outage 0.5s");
  });

  it("finds a script that one replica lacks, despite a redirect and a sticky cookie", async () => {
    const options = [
      "--replicas=2",
      "--label=skein.http.sticky=task",
      `-p${await findFreePort()}:3000`,
    ];
    await cluster.skein("run", "--name=site", ...options, "--", "node", "-e", SITE);
    const error = await cluster.chaos("site").catch(String);
    await cluster.skein("service", "rm", "site");
    expect(error).to.match(/only some replicas have the page's script http:\S+\d\.js/);
  });

  it("accepts a task's 404, leaves out a TCP port, and fails a late crash", async () => {
    const [http, tcp] = [await findFreePort(), await findFreePort()];
    const starts = join(mkdtempSync(join(tmpdir(), "skein-chaos-")), "starts");
    chmodSync(dirname(starts), 0o777); // Under root, a task runs as another user.
    const ports = [`-p${http}:3000`, `-p${tcp}:3001`];
    await cluster.skein("run", "--name=api", ...ports, "--", "node", "-e", API, starts);
    const { passed, faults, untested } = await cluster.chaos("api", { only: "kill-task" });
    await cluster.skein("service", "rm", "api");
    rmSync(dirname(starts), { recursive: true });

    expect(passed).to.equal(false);
    expect(faults[0]).to.include({ result: "recovered", passed: false, crashes: 1 });
    expect(faults[0]?.cause).to.match(/^api crashed .*Error: late/);
    expect(untested.map(({ port }) => port)).to.eql([tcp, http]);
  });

  it("waits for a health check that has retries left, and fails one that stays bad", async () => {
    const state = mkdtempSync(join(tmpdir(), "skein-chaos-"));
    chmodSync(state, 0o777);
    const [starts, repaired] = [join(state, "starts"), join(state, "repaired")];
    // Each task passes its first check. A replacement then fails until the test repairs it.
    const check = `echo >>${state}/$(wc -l <${starts}); test $(wc -l <${starts}) = 1 ||
      test $(wc -l <${state}/$(wc -l <${starts})) = 1 || test -e ${repaired} || ! echo no primary`;
    const health = [`--health-cmd=${check}`, "--health-interval=200ms", "--health-retries=9999"];
    const command = ["sh", "-c", `echo >>${starts}; exec sleep 999`];
    await cluster.skein("service", "create", "--name=db", ...health, "host", ...command);
    const run = (timeoutMs: number) =>
      cluster.chaos("db", { only: "kill-task", check: "true", timeoutMs });

    const [broken] = (await run(5000)).faults;
    const refusal = await run(1000).catch(String);
    writeFileSync(repaired, "");
    const { passed, page = "" } = await run(60_000);
    await cluster.skein("service", "rm", "db");
    rmSync(state, { recursive: true });

    const cause = "db.1 fails its health check: no primary";
    expect(broken).to.include({ result: "not-recovered", cause });
    expect(refusal).to.include(`fails without a fault (${cause})`);
    expect(passed).to.equal(true);
    expect(dirname(dirname(page))).to.equal(evidenceDir);
    expect(readdirSync(dirname(page))).to.have.members([".gitignore", "report.html"]);
  });

  it("rejects an app that fails without a fault", async () => {
    const options = { check: "echo broken; exit 3", junit: join(evidenceDir, "junit.xml") };
    const error = await cluster.chaos("web", options).catch(String);
    expect(readJunit()).to.match(/errors="1".*<error message=".*exited with 3: broken/s);
    expect(error).to.include("fails without a fault (the check exited with 3: broken)");
  });

  it("refuses a JUnit file that it cannot write, before it uses the app", async () => {
    const options = { check: "exit 3", junit: join(evidenceDir, "missing", "junit.xml") };
    const error = await cluster.chaos("web", options).catch(String);
    expect(error).to.match(/Cannot write the JUnit report: ENOENT.*\nGive --junit a file/);
  });

  it("leaves the user's own fault alone", async () => {
    await cluster.slow("worker-1", { linkMs: 1 });
    expect(await cluster.chaos("web").catch(String)).to.match(/has a fault\nRun: skein .* heal/);
    expect(await cluster.skein("heal")).to.include("removed the delays of worker-1");
  });

  it("undoes its fault after Ctrl-C, even if nobody reads its output", async () => {
    const task = (await cluster.tasks("web")).find(({ Status }) => Status.State === "running");
    const isFrozen = () => readProcessStat(task?.Status.ContainerStatus?.PID ?? 0)?.state === "T";
    const args = ["--host", cluster.host, "chaos", "web", "--only=freeze-node"];
    const junit = `--junit=${join(evidenceDir, "junit.xml")}`;
    const child = spawn(process.execPath, ["packages/cli/bin/skein", ...args, junit]);
    const exited = once(child, "exit");
    await until(60_000, "the task is frozen", isFrozen);

    child.stderr.destroy();
    child.kill("SIGINT");
    expect(await exited).to.eql([130, null]);
    expect(isFrozen()).to.equal(false);
    expect(readJunit()).to.include('<error message="The run was interrupted.">');
  });
});
