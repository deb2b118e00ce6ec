/** Runs `ssh://` against a real sshd, with the restrictions and settings that servers have. */
import { existsSync } from "node:fs";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { IS_LONG, selectRows } from "../support/tier.ts";
import { until } from "../support/wait.ts";
import { RELAY, SshServer } from "./ssh-server.ts";

const DEADLINE_MS = 120_000;
const ASKPASS = "SSH_ASKPASS=/run/askpass SSH_ASKPASS_REQUIRE=force";
/** The second node's state directory. Shells and ssh would each expand a part of it. */
const SECOND = "/run/it's $(id) %h";
const SECOND_URL = `ssh://open${SECOND}/skein.sock`;
/** Responds as a manager does. At a write, it ends the relay and itself. */
const DYING_MANAGER = `require("http").createServer((request, response) => {
  response.setHeader("Swarm", "active/manager");
  if (request.method === "GET") return response.end('{"Platform":{"Name":"Skein"}}');
  console.log(request.method);
  require("child_process").execSync("kill -9 $(pgrep -f 'bin/skein system dial-[s]tdio')");
  process.exit();
}).listen("/run/dying.sock")`;

describe("ssh://", function () {
  this.timeout(2 * DEADLINE_MS);
  const rig = new SshServer();
  const sh = (line: string) => rig.server.sh(line);
  const quote = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`;
  const waitFor = (what: string, line: string) =>
    until(DEADLINE_MS, what, () => sh(`${line}; echo`));

  async function expectNodes(target: string, logins = 1, env = ""): Promise<string> {
    const flag = target.includes("://") ? "--host" : "--context";
    const result = await rig.run(`${env} skein ${flag} ${quote(target)} node ls --json`);
    expect(result, result.err).to.include({ code: 0, logins });
    expect(JSON.stringify(JSON.parse(result.out))).to.include('"server"');
    return result.err;
  }

  async function expectFailure(url: string): Promise<string> {
    const result = await rig.run(`skein --host ${quote(url)} node ls`);
    expect(result, result.err).to.include({ code: 1, out: "" });
    return result.err;
  }

  before(async function () {
    if (!existsSync("/usr/sbin/sshd") || !existsSync("/usr/bin/sudo")) {
      skip(this, "this machine lacks openssh-server or sudo");
    }
    await rig.start();
  });
  after(() => rig.remove());

  const hosts = selectRows({
    full: ["restricted", "cleared", "forced", "old"],
    long: ["open", "closed", "terminal", "forward-only", "forced-silent"],
  });
  for (const host of hosts) {
    it(`logs in once to the host "${host}"`, async () => {
      expect(await expectNodes(`ssh://${host}`)).to.equal("");
    });
  }

  it("shows the banner, and skips the output of startup files", async () => {
    expect(await expectNodes("ssh://noisy")).to.equal("Authorized use only\n");
  });

  it("asks for a password once, for an exec that reads its input to the end", async () => {
    await sh("skein run --name idle -- sleep 3600; head -c 3000000 /dev/urandom >/run/data");
    const exec = `${ASKPASS} skein --host ssh://password exec -i idle sh -c 'cat; echo end'`;
    const result = await rig.run(`${exec} <data >copy; echo end | cat data - | cmp - copy`);
    expect(result, result.err).to.include({ code: 0, logins: 1 });
    expect((await sh("cat /run/prompts")).match(/password/g)).to.have.length(1);
  });

  it("names the cause if the server has no relay and does not forward", async () => {
    expect(await expectFailure("ssh://old-closed")).to.match(/older than.*\n.*AllowTcpForwarding/);
    expect(await expectFailure("ssh://no-node")).to.match(/not on the PATH.*\nLink skein and node/);
  });

  it("serves docker, with the server's docker or with a forced command", async () => {
    for (const host of selectRows({ full: ["forced"], long: ["closed"] })) {
      const result = await rig.run(`docker -H ssh://${host} service ls`);
      expect(result.out, result.err).to.include("idle");
    }
  });

  it("uses sudo if it needs no password, and otherwise names both remedies", async () => {
    await expectNodes("ssh://deploy@closed");
    expect((await expectFailure("ssh://guest@open")).split("\n")).to.deep.equal([
      "Cannot list nodes: failed to connect to ssh://guest@open: guest has no access to " +
        "/run/skein/skein.sock (sudo: a password is required)",
      "On the server, add guest to a group and run: skein install -- --api-group GROUP",
      `Or add to sudoers: guest ALL=(root) NOPASSWD: ${RELAY}`,
      "",
    ]);
    expect(await sh("stat -c '%a %g' /run/skein/skein.sock")).to.equal("600 0\n");
  });

  it("opens the socket in a state directory to a group, and nothing else there", async () => {
    const dir = quote(SECOND);
    await sh(`mkdir -m 700 ${dir}; echo private >${dir}/log
      setsid /usr/local/lib/skein/current/packages/cli/bin/skein-worker --state-dir ${dir} \\
        --name second --api-group skein --api-port 2376 >/run/second.log 2>&1 &`);
    await waitFor("the second node", `test -S ${dir}/skein.sock`);
    const join = `$(skein swarm join-token -q worker) --advertise-addr 127.0.0.2 127.0.0.1:2377`;
    const url = quote(SECOND_URL.replace("//", "//member@"));
    const joined = await rig.run(`skein --host ${url} swarm join --token ${join}`);
    expect(joined, joined.err).to.include({ code: 0, logins: 1 });
    const member = "setpriv --reuid 2001 --regid 2001 --groups 2000";
    const check = `${member} sh -c 'test -r "$0" -o -w "$0" -o -x "$0"' {} \\; -printf '%f\\n'`;
    expect(await sh(`find ${dir} -mindepth 1 -exec ${check}`)).to.equal("skein.sock\n");
    expect(await sh(`stat -c '%a %G' ${dir}`)).to.equal("710 skein\n");
  });

  it("goes on to a context's next server, and says why", async () => {
    const urls = ["ssh://refused", "ssh://open/run/none.sock", SECOND_URL, "ssh://closed"];
    const contexts = "/run/.config/skein/contexts";
    const save = (name: string, list: readonly string[]) => {
      const json = quote(JSON.stringify({ name, hosts: list }));
      return sh(`mkdir -p ${contexts}/${name}; echo ${json} >${contexts}/${name}/context.json`);
    };
    await save("prod", urls);
    const refused = "ssh: connect to host 127.0.0.1 port 2299: Connection refused";
    expect((await expectNodes("prod", 3)).split(/\r?\n/)).to.deep.equal([
      refused,
      `ssh://refused: ${refused}`,
      "ssh://open/run/none.sock: Skein is not running: there is no socket at /run/none.sock",
      `${SECOND_URL}: this node is not a manager`,
      "Using ssh://closed",
      "",
    ]);
    await sh("skein context create tls");
    await save("tls", ["127.0.0.2:2376", "127.0.0.1:2376"]);
    expect(await expectNodes("tls", 0)).to.equal(
      "tcp://127.0.0.2:2376: this node is not a manager\nUsing tcp://127.0.0.1:2376\n",
    );
  });

  if (!IS_LONG) return;

  it("works through a jump host and a ControlMaster", async () => {
    await expectNodes("ssh://jump", 2);
    await expectNodes("ssh://shared", 1);
    await expectNodes("ssh://shared", 0);
  });

  it("logs in for each request if the forced command is docker's", async () => {
    const result = await rig.run("skein --host ssh://forced-docker service ls");
    expect(result.out, result.err).to.include("idle");
  });

  it("uploads a bundle", async () => {
    await sh("mkdir /run/app; cp /run/data /run/app");
    const result = await rig.run("skein --host ssh://closed bundle push app app");
    expect(result, result.err).to.include({ code: 0, logins: 1 });
  });

  it("lets ssh ask about an unknown host key on the terminal", async () => {
    const command = "script -qec 'skein --host ssh://unknown node ls' /run/typescript";
    const answer = "until grep -qs 'yes/no' typescript; do sleep 0.1; done; echo yes";
    const result = await rig.run(`(${answer}) | ${command} -f`);
    expect(result.out).to.match(/continue connecting[^]*HOSTNAME/);
  });

  it("shows a proxy's link at once, and waits past ssh's timeouts", async () => {
    const signIn = "until grep -q login.example err; do sleep 0.1; done; sleep 17; touch signed-in";
    expect(await expectNodes("ssh://sign-in", 2, `(${signIn}) &`)).to.include("Sign in at");
  });

  it("keeps the group over a reinstall and a restart, and refuses unknown ones", async () => {
    const unknown = await rig.run("skein install -- --api-group nobody-has-it");
    expect(unknown.err).to.include("group not found");
    expect(await expectFailure("ssh://member@open")).to.include("--api-group");
    await sh("skein install -- --api-group skein; skein install");
    await rig.server.stopNode();
    expect(await expectFailure("ssh://open")).to.include("Skein is not running");
    await rig.server.startNode();
    await waitFor("the leader", "skein node ls");
    await expectNodes("ssh://member@closed");
    await expectNodes("ssh://tunnel@forward-only");
    await expectNodes("ssh://tunnel@open", 2);
    expect(await expectFailure("ssh://tunnel@closed")).to.include("AllowTcpForwarding");
    expect(await expectFailure("ssh://guest@open")).to.include("guest has no access");
  });

  it("moves a running command to the next server when its manager is demoted", async () => {
    await sh("skein node promote second");
    await waitFor("two managers", "skein node ls | grep -qi 'second.*reachable'");
    await rig.run(`skein context add two ${quote(SECOND_URL)} ssh://closed`);
    await sh("TMPDIR=/run skein --context two status --watch >/run/watch 2>&1 & echo $! >/run/pid");
    await waitFor("the list", "grep -q idle /run/watch");
    await sh("skein node demote second");
    await waitFor("the move", "grep -q 'Using ssh://closed' /run/watch");
    await sh("skein run --detach --name later -- sleep 3600");
    await waitFor("the new service", "grep -q later /run/watch");
    await sh("kill -KILL $(cat /run/pid)");
  });

  it("does not repeat a write at the next server when the first is lost with it", async () => {
    await sh(`node -e ${quote(DYING_MANAGER)} >/run/dying.log 2>&1 &`);
    await waitFor("the stand-in", "test -S /run/dying.sock");
    await rig.run("skein context add dying ssh://open/run/dying.sock ssh://closed");
    const result = await rig.run("skein --context dying config create once /etc/hosts");
    expect(result.code, result.err).to.equal(1);
    expect(result.err).to.include("Lost the connection to ssh://open/run/dying.sock");
    expect(await sh("cat /run/dying.log")).to.equal("POST\n");
    expect(await sh("skein config ls")).not.to.include("once");
  });

  it("says so when it loses the connection during a stream", async () => {
    await sh("skein run --name talker -- sh -c 'echo hello; exec sleep 3600'");
    const cut = "until grep -q hello out; do sleep 0.1; done; kill $(pgrep -P $! -x ssh); wait $!";
    const result = await rig.run(`skein --host ssh://closed logs -f talker & ${cut}`);
    expect(result.code, result.err).to.equal(1);
    expect(result.err).to.include("the connection was lost");
  });

  it("leaves no process or socket behind", async () => {
    await sh("ssh -O exit shared || true");
    await waitFor(
      "the end",
      "! pgrep -x ssh && ! pgrep -f 'dial-[s]tdio' && ! ls -d /run/skein-ssh-*",
    );
  });
});
