/** A new user's own programs and mistakes. Each `Run:` line is pasted, and must help. */
import { expect } from "chai";
import { COPY_SKEIN, EmulatedHost } from "../support/hosts.ts";
import { until } from "../support/wait.ts";
import { ALONE, JOINED, OPEN_NOTICE, Pi, STAYS_NOTICE } from "./pi.ts";

const WAIT_MS = 60_000;
const ADVICE = /^ *(?:Run|[Oo]n the machine of skein up, run): (.*)$/gm;
const SHARING_SERVER = `import http.server as h, socketserver as s
s.TCPServer.allow_reuse_port = True
s.TCPServer(("", 8123), h.SimpleHTTPRequestHandler).serve_forever()`;

for (const layout of [ALONE, ...JOINED]) {
  describe(`a new user on a local cluster, ${layout.title}`, function () {
    this.timeout(300_000);
    const hasJoinedManager = layout.role === "manager";
    let host: EmulatedHost;
    let pi: Pi | undefined;

    /** Runs the one command that a message suggests. */
    function follow(message: string): Promise<string> {
      const commands = [...message.matchAll(ADVICE)].map(([, command]) => command);
      expect(commands, message).to.have.length(1);
      return host.ok(commands.join(""));
    }

    async function complaint(script: string, pattern: RegExp, code = 1): Promise<string> {
      const result = await host.run(script);
      const said = pi ? result.err.replace(STAYS_NOTICE, "").replace(OPEN_NOTICE, "") : result.err;
      expect(said, result.err).to.match(pattern);
      expect(result.code, result.err).to.equal(code);
      return result.err;
    }

    function shows(script: string, pattern: RegExp): Promise<string> {
      return until(WAIT_MS, script, async () => {
        const out = await host.ok(script);
        if (pattern.test(out)) return out;
        throw new Error(`it shows ${out}`);
      });
    }

    before(async () => {
      host = await EmulatedHost.start("linux");
      // The cluster runs from a copy, which one test moves.
      await host.ok(`${COPY_SKEIN}
      mkdir app
      cp checkout/examples/hello/server.js app
      ./node checkout/packages/cli/bin/skein up --detach --no-dashboard --workers 1 \\
        --managers ${hasJoinedManager ? 3 : 2}`);
      if (layout !== ALONE) pi = await Pi.start(host);
      await pi?.join(layout);
    });
    after(() => Promise.all([host.stop(), pi?.stop()]));

    it("runs the program that the shell finds, from a bundle of a nameless user", async () => {
      await host.ok(`set -e
      python3 -m venv --without-pip 'my env'
      . 'my env/bin/activate'
      echo 'import sys, time; print(sys.prefix); time.sleep(600)' >app/app.py
      skein run -d --name venv --bundle app -- python3 app.py`);
      await shows("skein logs --raw venv", /\/my env\n$/);
    });

    it("gives two replicas of a fixed port their own networks", async () => {
      const run = "skein run --name site --replicas 2 -p 8000:8000 --update-monitor 1s";
      await complaint(`${run} -- python3 -m http.server`, /^$/, 0);
      await shows("curl -sSf 127.0.0.1:8000", /Directory listing/);
      await shows("skein logs site | grep Serving | sort", /site\.1.*site\.2/s);
      await complaint(`${run} -d --update -- python3 -m http.server`, /0 settings changed/, 0);
      await host.ok("skein rm site");
    });

    // Only this machine's tasks can be observed.
    if (layout === ALONE) {
      it("publishes a project's own port, and separates replicas that share it", async () => {
        await host.ok(`mkdir shared
        echo 'web: exec python3 serve.py' >shared/Procfile
        echo '${SHARING_SERVER}' >shared/serve.py`);
        const run = "skein run ./shared --replicas 2 --update-monitor 1s";
        const { code, out, err } = await host.run(run);
        expect(code, err).to.equal(0);
        expect(err).to.include("listens on port 8123.").and.not.include("Warning");
        await shows(`curl -sSf ${/http:\S+/.exec(out)}`, /serve\.py/);

        await complaint(`${run} -d --update`, /0 settings changed/, 0);
        await host.ok("skein rm shared");
      });
    }

    it("corrects a command in quotes, and leaves a working program in its network", async () => {
      await follow(
        await complaint('skein run --name web -p 8080:3000 "node app/server.js"', /quotes/),
      );
      await shows("curl -sSf 127.0.0.1:8080", /web\.1/);
      expect(await host.ok("skein inspect web")).to.not.include("skein.network");
    });

    it("corrects an option after the program", async () => {
      await follow(
        await complaint("skein run -d node app/server.js -p 8089:3000", /-p went to/, 0),
      );
      await shows("curl -sSf 127.0.0.1:8089", /\.1/);
    });

    for (const [name, port] of [
      ["--name typo", 8081],
      ["", 8082],
    ] as const) {
      it(`replaces a failed service ${name === "" ? "without" : "with"} a name`, async () => {
        const run = `skein run ${name} -p ${port}:3000`;
        await complaint(`${run} node app/srever.js`, /no such file/);
        await follow(await complaint(`${run} -d node app/server.js`, /tasks do not run/));
        await shows(`curl -sSf 127.0.0.1:${port}`, /\.1/);
      });
    }

    it("restarts a cluster whose checkout has moved", async () => {
      await host.ok("mv checkout moved");
      const run = "skein run --name late -p 8083:3000 node app/server.js";
      await follow(await complaint(run, /Skein's files have moved/));
      await shows("curl -sSf 127.0.0.1:8083", /late\.1/);
    });

    it("stops a service", async () => {
      await follow(await complaint("skein stop venv", /no stop command/));
      await shows("skein ls", /venv .* 0\/0/);
    });

    it("stops a manager, and leads from the logs back to a majority", async () => {
      if (hasJoinedManager) await pi?.lead();
      for (const name of hasJoinedManager ? ["manager-2", "manager-3"] : ["manager-2"])
        await follow(await complaint(`skein stop ${name}`, /no stop command/));
      const majority = hasJoinedManager ? "3 of 4" : "2 of 2";
      const run = pi ? "[Oo]n the machine of skein up, run" : "Run";
      await shows(
        "skein status",
        new RegExp(`changes are rejected until ${majority} .*\\n +${run}: `),
      );
      const status = await follow(
        await complaint("skein logs web", /^Cannot show the logs of web: there is no leader/),
      );
      await follow(/^! cluster: .*\n.*/m.exec(status)?.[0] ?? status);
      await shows("skein logs web", /web\.1/);
    });

    it("stops the cluster", async () => {
      await follow(await complaint("skein stop", /^Cannot stop: there is no stop command/, 2));
      await complaint("skein ls", /is down/);
    });
  });
}
