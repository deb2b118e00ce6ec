/** One rule for localhost in programs that are not Node.js, for a user without root. */

import type { ClusterFile } from "@skein/cli/local/cluster-file";
import { expect } from "chai";
import { writeFiles } from "../production/materials.ts";
import { COPY_SKEIN, EmulatedHost } from "../support/hosts.ts";
import { until } from "../support/wait.ts";

const WAIT_MS = 30_000;
const BULK_BYTES = 20_000_001;

/**
 * `serve.py NAME ADDRESS…` answers at each address, over TCP and UDP. To `who` it sends its name
 * and the client's address. To `ask ADDRESS` it sends what that address answers, or the error.
 */
const SERVER = `import os, socket, sys, threading

def resolve(address, kind):
    host, port = os.path.expandvars(address).rsplit(":", 1)
    family, _, _, _, at = socket.getaddrinfo(host, port, type=kind)[0]
    return socket.socket(family, kind), at

def ask(address, line="who"):
    try:
        if address.startswith("/"): client, at = socket.socket(socket.AF_UNIX), address
        elif address.startswith("udp/"): client, at = resolve(address[4:], socket.SOCK_DGRAM)
        else: client, at = resolve(address, socket.SOCK_STREAM)
        client.settimeout(5)
        client.connect(at)
        client.send(line.encode() + b"\\n")
        return client.makefile().readline().strip()
    except OSError as error: return type(error).__name__

held = []

def answer(line, peer):
    verb, *words = line.split()
    if verb == "ask": return ask(words[0], " ".join(words[1:]) or "who")
    if verb == "bulk": return "x" * ${BULK_BYTES}
    if verb == "host": return os.environ["HOST"]
    if verb == "open":
        held.append(socket.create_connection(words[0].rsplit(":", 1)))
        return "open"
    if verb == "finish":
        held[0].send(b"who\\n")
        return held.pop(0).makefile().readline().strip()
    if verb == "listen":
        listen(words[0])
        return ask(words[0])
    return sys.argv[1] + " from " + peer

def accept(server):
    while True: spawn(respond, *server.accept())

def respond(client, peer):
    text = answer(client.makefile().readline(), (peer or ["unix"])[0])
    with client: client.sendall(text.encode() + b"\\n")

def receive(server):
    while True:
        line, peer = server.recvfrom(999)
        server.sendto(answer(line.decode(), peer[0]).encode() + b"\\n", peer)

def spawn(work, *args): threading.Thread(target=work, args=args).start()

def listen(address):
    if address.startswith("/"): server, at = socket.socket(socket.AF_UNIX), address
    else:
        datagrams, at = resolve(address, socket.SOCK_DGRAM)
        datagrams.bind(at)
        spawn(receive, datagrams)
        server, at = resolve(address, socket.SOCK_STREAM)
    server.bind(at)
    server.listen()
    spawn(accept, server)

if sys.argv[1] == "ask": print(ask(sys.argv[2], " ".join(sys.argv[3:]) or "who"))
else:
    for address in sys.argv[2:]: listen(address)
    threading.Event().wait()
`;

const REFUSED = "ConnectionRefusedError";
const RUN = "skein run --update-monitor 1s --stop-grace-period 1s";

describe("localhost in a program that is not Node.js", function () {
  this.timeout(120_000);
  let host: EmulatedHost;

  const ask = async (words: string): Promise<string> =>
    (await host.ok(`python3 serve.py ask ${words}`)).trim();
  /** Asks from inside the task of `app`. */
  const askInside = (words: string): Promise<string> => ask(`127.0.0.1:8001 ask ${words}`);
  const awaitAnswer = (words: string, expected: string): Promise<unknown> =>
    until(WAIT_MS, words, async () => expect(await ask(words)).to.equal(expected));

  before(async () => {
    host = await EmulatedHost.start("linux");
    writeFiles(host.home, { "serve.py": SERVER });
    await host.ok(`${COPY_SKEIN}
    python3 serve.py machine 127.0.0.1:5001 127.0.0.1:6001 ::1:6002 ~/db.sock >/dev/null 2>&1 &
    ./node checkout/packages/cli/bin/skein up --detach --no-dashboard --managers 1 --workers 2
    skein network create back
    ${RUN} --name app --network back --constraint node.hostname==worker-1 \\
      -p 8001:5001 -p 8002:5002 -p 8003:5003 -p 8004:5004 -p 8001:5001/udp -p 8002:5002/udp -- \\
      python3 serve.py app 127.0.0.1:5001 ::1:5002 '$HOST:5003' 0.0.0.0:5004`);
  });
  after(() => host.stop());

  it("gets published traffic on every kind of address, from a loopback address", async () => {
    for (const port of [8001, 8003, 8004])
      await awaitAnswer(`127.0.0.1:${port}`, "app from 127.0.0.1");
    await awaitAnswer("127.0.0.1:8002", "app from ::1");
    expect(await ask("udp/127.0.0.1:8001")).to.equal("app from 127.0.0.1");
    expect(await ask("udp/127.0.0.1:8002")).to.equal("app from ::1");
  });

  it("has its own listeners at once, also on a port of the machine", async () => {
    expect(await askInside("127.0.0.1:5001")).to.equal("app from 127.0.0.1");
    expect(await askInside("udp/127.0.0.1:5001")).to.equal("app from 127.0.0.1");
    expect(await askInside("::1:5002")).to.equal("app from ::1");
    expect(await ask("127.0.0.1:5001")).to.equal("machine from 127.0.0.1");
    expect(await ask("127.0.0.1:8001 listen 127.0.0.1:5010")).to.equal("app from 127.0.0.1");
    expect(await ask("127.0.0.1:8001 listen ::1:5011")).to.equal("app from ::1");
  });

  it("reaches the machine at every other port, and is refused at a closed one", async () => {
    for (const transport of ["", "udp/"]) {
      expect(await askInside(`${transport}127.0.0.1:6001`)).to.equal("machine from 127.0.0.1");
      expect(await askInside(`${transport}::1:6002`)).to.equal("machine from ::1");
    }
    expect(await askInside(`${host.home}/db.sock`)).to.equal("machine from unix");
    for (const closed of ["127.0.0.1:6002", "::1:6001"])
      expect(await askInside(closed)).to.equal(REFUSED);
  });

  it("carries large responses in both directions and both IP versions", async () => {
    const paths = [
      "127.0.0.1:8002",
      "127.0.0.1:8001 ask 127.0.0.1:6001",
      "127.0.0.1:8001 ask ::1:6002",
    ];
    for (const path of paths) {
      const count = await host.ok(`python3 serve.py ask ${path} bulk | wc -c`);
      expect(Number(count), path).to.equal(BULK_BYTES + 1);
    }
  });

  it("opens only its listeners on $HOST to the machine", async () => {
    await host.ok(`${RUN} --name lone -p 8008:5001 -- \\
      python3 serve.py lone 127.0.0.1:5001 '$HOST:5003' 127.0.0.1:5005 0.0.0.0:5006`);
    const address = await ask("127.0.0.1:8008 host");
    await awaitAnswer(`${address}:5003`, "lone from 127.0.0.1");
    expect(await askInside(`${address}:5003`)).to.equal("lone from 127.0.0.1");
    for (const at of [`${address}:5005`, `${address}:5006`, "127.0.0.1:5005", "127.0.0.1:5006"])
      expect(await ask(at), at).to.equal(REFUSED);
    await host.ok("skein rm lone");
  });

  it("is reached by name and at $HOST from another node, and by itself", async () => {
    await host.ok(`${RUN} --name peer --network back --constraint node.hostname==worker-2 \\
      -p 8005:5001 -- python3 serve.py peer 127.0.0.1:5001`);
    const address = await ask("127.0.0.1:8001 host");
    for (const from of ["127.0.0.1:8005", "127.0.0.1:8001"]) {
      for (const to of ["app:5001", "tasks.app:5001", "tasks.app:5003", `${address}:5003`])
        await awaitAnswer(`${from} ask ${to}`, "app from 127.0.0.1");
      await awaitAnswer(`${from} ask app:5002`, "app from ::1");
    }
    await host.ok("skein rm peer");
  });

  it("reaches a Node.js task by name, and is reached by it", async () => {
    const relay = `net.createServer((from) => from.pipe(net.connect(5001, "app")).pipe(from))`;
    await host.ok(
      `${RUN} --name js --network back -p 8006:5007 -- \\
      ~/node -e '${relay}.listen(5007)'`,
    );
    expect(await host.ok("skein inspect js")).to.not.include("skein.network");
    await awaitAnswer("127.0.0.1:8001 ask js:5007", "app from 127.0.0.1");
    await host.ok("skein rm js");
  });

  it("passes a health check at localhost", async () => {
    const check = `python3 serve.py ask 127.0.0.1:5001 | grep '^checked'`;
    await host.ok(`${RUN} --name checked --replicas 2 --health-interval 1s \\
      --health-cmd "${check}" -- python3 serve.py checked 127.0.0.1:5001
    skein rm checked`);
  });

  it("keeps its network and its connections to the machine when its worker dies", async () => {
    for (const to of ["127.0.0.1:6001", "::1:6002"]) await ask(`127.0.0.1:8001 open ${to}`);
    const file = JSON.parse(await host.ok("cat .local/state/skein/default/cluster.json"));
    const { pids } = (file as ClusterFile).nodes.find(({ name }) => name === "worker-1") ?? {};
    await host.ok(`kill -KILL ${pids?.worker}`);
    await until(WAIT_MS, "it starts again", async () =>
      expect(await host.ok("skein start worker-1")).to.not.include("already"),
    );
    await awaitAnswer("127.0.0.1:8001 ask ::1:6002", "machine from ::1");
    for (const from of ["127.0.0.1", "::1"])
      expect(await ask("127.0.0.1:8001 finish")).to.equal(`machine from ${from}`);
  });

  it("stays isolated with --own-network, and is refused on an internal network", async () => {
    await host.ok(
      `${RUN} --name own --own-network -p 8007:5001 -- \\
      python3 serve.py own 0.0.0.0:5001`,
    );
    for (const to of ["127.0.0.1:6001", "::1:6002"])
      expect(await ask(`127.0.0.1:8007 ask ${to}`)).to.equal(REFUSED);
    // The address that stands for the machine's 127.0.0.1.
    expect(await ask("127.0.0.1:8007 ask 243.0.0.1:6001")).to.not.include("machine");

    await host.ok(`skein rm own && skein network create --internal closed
    ${RUN} -d --name closed --network closed -- python3 serve.py closed`);
    await until(WAIT_MS, "the task is refused", async () =>
      expect(await host.ok("skein explain closed")).to.include("internal networks"),
    );
    await host.ok("skein rm closed");
  });

  it("leaves a single program without a port at the machine's localhost", async () => {
    await host.ok(`${RUN} --name db -- python3 serve.py db 127.0.0.1:6003`);
    await awaitAnswer("127.0.0.1:6003", "db from 127.0.0.1");
    expect(await askInside("127.0.0.1:6003")).to.equal("db from 127.0.0.1");
  });
});
