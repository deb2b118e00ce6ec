/** `skein up` and `skein join` off the documented path. Each test runs the advice that it gets. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { HOST_CHECKOUT } from "../support/hosts.ts";
import { findJoinLine } from "../support/join-line.ts";
import { until } from "../support/wait.ts";
import { connectHosts, FIRST_ADDRESS, findAdvice, Reader, SECOND_ADDRESS } from "./reader.ts";

const WAIT_MS = 60_000;
const HELLO = `--bundle ${HOST_CHECKOUT}/examples/hello -- node server.js`;

describe("skein up and skein join", function () {
  this.timeout(300_000);
  this.bail(true);
  let first: Reader;
  let second: Reader;
  /** The arguments of `skein join`. */
  let ticket = "";

  const readCluster = () =>
    JSON.parse(
      readFileSync(join(first.host.home, ".local/state/skein/default/cluster.json"), "utf8"),
    );
  const get = (reader: Reader, url: string): Promise<string> =>
    until(WAIT_MS, `${url} answers`, () => reader.type(`curl -fsS -m 5 ${url}`));
  const waitForNoNode = (reader: Reader): Promise<unknown> =>
    until(
      WAIT_MS,
      "no node runs",
      async () => !/lib\/skein\//.test(await reader.type("ps -eww -o args")),
    );

  before(async () => {
    [first, second] = await Promise.all([Reader.start("linux"), Reader.start("pi")]);
    connectHosts(first.host, second.host);
    for (const each of [first, second])
      await each.type(`PATH=${HOST_CHECKOUT}/packages/cli/bin:$PATH`);
  });
  after(() => Promise.all([first?.host.stop(), second?.host.stop()]));

  it("down without a cluster suggests no start", async () => {
    expect(await first.fail("skein down")).to.match(/\nNothing needs to be stopped\.\n$/);
  });

  it("two up at once start one dashboard", async () => {
    const up = "skein up -d --managers 1 --workers 0";
    const links = (await first.type(`${up} & ${up}; wait`)).match(/^Dashboard: .*/gm);
    expect(links).to.deep.equal([links?.[0], links?.[0]]);
  });

  it("without a launcher, run prints a URL that answers, and up keeps the task", async () => {
    await first.type(`kill -9 ${readCluster().launcher.pid}`);
    const { out, err } = await first.try(`skein run --name web -p 8080:3000 ${HELLO}`);
    const url = new URL(/http:\S+/.exec(out)?.[0] ?? "");
    const [task] = (await get(first, url.href)).split(" on ");
    expect(await first.type("skein ls")).to.include(`${url.host}->3000`);
    await first.type(findAdvice(err));
    expect(await get(first, "http://127.0.0.1:8080/")).to.include(task);
  });

  it("a suspended launcher is reported, and up continues it", async () => {
    const { pid } = readCluster().launcher;
    await first.type(`kill -STOP ${pid}; until ps -o state= ${pid} | grep -q T; do :; done`);
    await first.type(findAdvice(await first.fail("skein start manager-1")));
    expect(await first.type("skein start manager-1")).to.include("already running");
  });

  it("join without arguments leads to the line, by way of opening the cluster", async () => {
    const showToken = findAdvice(await second.fail("skein join"));
    const closed = await first.try(showToken);
    expect(closed.err).to.include("loopback only").and.not.include("https://");
    await first.type(findAdvice(closed.err));
    ticket = /skein join (.*)/.exec(await first.type(showToken))?.[1] ?? "";
    expect(ticket).to.include(` ${FIRST_ADDRESS}:2377`);
  });

  it("join on the cluster's own machine leads to another worker", async () => {
    const grow = findAdvice(await first.fail(`skein join ${ticket}`));
    expect(await first.type(grow)).to.include("Ready: 1 manager and 1 worker");
  });

  let joined = "";
  it("swarm join at a URL, before a node runs, leads to a joined machine", async () => {
    const atUrl = ticket.replace(FIRST_ADDRESS, "https://$&");
    joined = await second.type(
      `${findAdvice(await second.fail(`skein swarm join ${atUrl}`))} 2>&1`,
    );
    expect(joined)
      .to.include("joined as a worker")
      .and.include("@reboot")
      .and.not.match(/as root/);
    expect(await get(first, `http://${SECOND_ADDRESS}:8080/`)).to.include("Hello from web.1");
    expect((await second.try(findAdvice(joined, "For details"))).out).to.include("cgroup");
  });

  it("the manager's line on a joined worker leads to its promotion", async () => {
    const line = /skein join .*/.exec(await first.type("skein swarm join-token manager"))?.[0];
    await first.type(findAdvice(await second.type(`${line} 2>&1`), "To make it a manager"));
    const status = await until(
      WAIT_MS,
      "two managers",
      async () => /2 of 2 managers[^]*/.exec(await first.type("skein status"))?.[0],
    );
    expect(status).to.include("the loss of either machine ends the majority");

    await first.type("skein node demote pi");
    await until(WAIT_MS, "pi is a worker", async () =>
      (await second.type("skein status")).includes("is a worker, in contact"),
    );
  });

  it("--listen serves the ports and the dashboard to others, until it is undone", async () => {
    const web = `http://${FIRST_ADDRESS}:8080/`;
    await second.fail(`curl -sS ${web}`);
    const out = await first.type("skein up --listen 0.0.0.0 --allow-host localhost:9000");
    const page = `http://${FIRST_ADDRESS}:${/Dashboard: \S+:(\d+)/.exec(out)?.[1]}/`;
    expect(await get(second, web)).to.include("Hello from web.1");
    await get(second, `-H 'Host: localhost:9000' ${page}`);
    await second.fail(`curl -fsS -H 'Host: localhost:9001' ${page}`);

    await first.type(`skein run --name own -p 127.0.0.1:8081:3000 ${HELLO}`);
    await get(first, "http://127.0.0.1:8081/");
    await second.fail(`curl -sS http://${FIRST_ADDRESS}:8081/`);
    await first.fail(`curl -sS http://${SECOND_ADDRESS}:8081/`);
    await first.type("skein service update --publish-add 0.0.0.0:8081:3000 own");
    await get(second, `http://${FIRST_ADDRESS}:8081/`);
    await first.type("skein service rollback own");
    await until(WAIT_MS, "it is closed", () =>
      second.fail(`curl -sS http://${FIRST_ADDRESS}:8081/`),
    );
    await get(first, "http://127.0.0.1:8081/");
    await second.fail(`curl -sS http://${FIRST_ADDRESS}:8081/`);
    await first.type("skein rm own");

    await first.type("skein up --listen 127.0.0.1");
    for (const url of [web, page]) await second.fail(`curl -sS ${url}`);
  });

  it("a cluster that started offline listens when its address is back", async () => {
    await first.type("skein down");
    first.ip(`address del ${FIRST_ADDRESS}/24 dev eth0`);
    expect((await first.try("skein up -d --listen 0.0.0.0")).err).to.include("no longer has");
    first.ip(`address add ${FIRST_ADDRESS}/24 dev eth0`);
    await get(second, `http://${FIRST_ADDRESS}:8080/`);
    await until(WAIT_MS, "it is open", async () =>
      (await first.type("skein up")).includes("can join"),
    );
    await get(first, `http://${SECOND_ADDRESS}:8080/`);
  });

  it("up and status name a program on an advertised port, until it has ended", async () => {
    await first.type("skein down");
    const server = `http.createServer((_, to) => to.end("other")).listen(2378, "${FIRST_ADDRESS}")`;
    const pid = (await first.type(`node -e '${server}' >/dev/null 2>&1 & echo $!`)).trim();
    await get(first, `http://${FIRST_ADDRESS}:2378/`);
    const problem = `manager-1 cannot listen at ${FIRST_ADDRESS}:2378, where pid ${pid}`;
    const { out, err } = await first.try("skein up -d");
    expect(out + err)
      .to.include(problem)
      .and.not.include("can join");
    expect((await first.try("skein status")).out).to.include(problem);
    await first.type(`kill ${pid}`);
    await until(WAIT_MS, "it is open", async () =>
      (await first.type("skein up")).includes("can join"),
    );
  });

  it("up adds managers, and brings back a lost majority", async () => {
    expect(await first.type("skein up --managers 3")).to.include("Ready: 3 managers");
    await first.type("skein kill manager-1 && skein pause manager-2");
    expect(await first.type("skein up")).to.include("Ready: 3 managers and 1 worker");
    await first.type("skein kill manager-1 && skein scale web=2");
  });

  it("up notices another build, and the restarted cluster stays open", async () => {
    await first.type('cp -R "$(dirname "$(command -v skein)")/../../../"package* .');
    writeFileSync(join(first.host.home, "packages/cli/bin/new.cjs"), "");
    const { err } = await first.try("PATH=~/packages/cli/bin:$PATH; skein up");
    expect(await first.type(findAdvice(err))).to.include("Other machines can join");
    expect((await first.try("skein up")).err).to.not.include("still runs");
    await get(first, `http://${SECOND_ADDRESS}:8080/`);
  });

  it("a joined machine follows the cluster to a new address by the new line", async () => {
    first.ip(`address del ${FIRST_ADDRESS}/24 dev eth0`);
    first.ip("address add 192.0.2.11/24 dev eth0");
    const opened = await first.type(findAdvice((await first.try("skein up")).err));
    const again = await second.type(/skein join .*/.exec(opened)?.[0] ?? "false");
    expect(joined).to.include(again);
  });

  it("a joined machine can become a manager", async () => {
    const id = /\(node (\w+)\)/.exec(joined)?.[1];
    await first.type(`skein node promote ${id}`);
    await until(WAIT_MS, "it manages", () => second.type("skein ls"));
    await first.type(`skein node demote ${id}`);
    await until(WAIT_MS, "it is a worker", async () =>
      /not a (swarm )?manager/.test(await second.fail("skein ls")),
    );
  });

  it("kill on a server leads to a local cluster, and down leads to its end", async () => {
    await second.type(findAdvice(await second.fail("skein kill leader")));
    expect(await second.type("skein kill leader")).to.include("killed manager-");
    await second.type("unset SKEIN_HOST DOCKER_HOST");
    const stop = findAdvice(await second.fail("skein down --cluster default"));
    expect(await second.type(stop)).to.include("Cluster test is down");
  });

  it("down on a joined machine leads to leaving, after which nothing runs", async () => {
    const leave = findAdvice(await second.fail("skein down"));
    expect(findAdvice(joined, "To stop it")).to.equal(leave);
    const left = await second.type(`${leave} 2>&1`);
    await waitForNoNode(second);
    await until(WAIT_MS, "the node is removed", () => first.type(findAdvice(left)));
  });

  it("--advertise-addr none returns to loopback", async () => {
    const isOpen = async () => (await first.type("ss -Hltn")).includes("192.0.2.");
    expect(await isOpen()).to.equal(true);
    await first.type("skein up --advertise-addr none");
    await until(WAIT_MS, "the ports are closed", async () => !(await isOpen()));
  });

  it("swarm init leads from a local cluster, in any state, to the installed node", async () => {
    const init = "skein swarm init --advertise-addr eth0";
    await first.type('eval "$(skein env)"');
    await first.type(findAdvice(await first.fail(init)));
    await first.type(findAdvice(await first.fail(init)));
    const select = await until(WAIT_MS, "the node runs", async () =>
      findAdvice(await first.fail(init), "To use"),
    );
    for (const down of ["skein down", "skein down --purge"]) {
      await first.type(down);
      expect(findAdvice(await first.fail(init))).to.equal(select);
    }
    await first.type(select);
    const created = await until(WAIT_MS, "the node serves", () => first.type(`${init} 2>&1`));
    // Without systemd, the line for servers starts the node too.
    expect(await second.type(findJoinLine(created))).to.include("joined as a worker");
  });
});
