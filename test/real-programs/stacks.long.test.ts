/**
 * Deploys the Compose files in `projects` to three installed servers, and updates each under slow
 * requests and uploads. The projects are git checkouts on a laptop, whose files no server sees.
 *
 * No request may fail. After exit code 0, only the new release may run. etcd's update of all three
 * members at once runs without clients. The app in front of Redis asks Sentinel for the master,
 * confirms each write with `WAIT`, and retries for up to 45 s. So its requests do not fail, but
 * writes wait while there is no replica.
 */
import { randomBytes, randomUUID } from "node:crypto";
import { join } from "node:path";
import type { ApiTask } from "@skein/common/api/objects";
import { expect } from "chai";
import { pause, until } from "../support/wait.ts";
import { useLab } from "./lab.ts";
import { readJson, send, slowly, upload, visitDuring } from "./visitors.ts";

const DEADLINE_MS = 180_000;
const POLL_MS = 500;
const KB = 1024;
const MB = 1024 * KB;
const ALL = [1, 2, 3];

describe("Compose files with Debian's programs, on three servers", function () {
  this.timeout(4 * DEADLINE_MS);
  const lab = useLab(ALL.length, ["django", "nginx", "php-fpm", "etcd", "redis"]);
  const { hosts } = lab;
  /** The name of the current project, and of its stack. */
  let project: string;

  const poll = <T>(what: string, check: () => Promise<T | false>) =>
    until(DEADLINE_MS, what, () => pause(POLL_MS).then(check));

  const run = (...args: readonly string[]) => lab.run(project, ...args);

  async function skein(args: string, expectedCode = 0): Promise<string> {
    const { code, output } = await run(...args.split(" "));
    expect(code, `skein ${args}\n${output}`).to.equal(expectedCode);
    return output;
  }

  const deploy = (expectedCode = 0) => skein(`stack deploy ${project}`, expectedCode);

  const edit = (file: string, from: string | RegExp, to: string) =>
    lab.edit(join(project, file), from, to);

  async function listTasks(service: string): Promise<readonly ApiTask[]> {
    const filters = JSON.stringify({ service: [`${project}_${service}`] });
    return lab.manager.get(`/tasks?filters=${encodeURIComponent(filters)}`);
  }

  /** Deploys a new release of these services. Exit code 0 must mean that it runs. */
  async function release(number: number, ...services: readonly string[]): Promise<void> {
    for (const name of services) {
      edit("compose.yml", new RegExp(`RELEASE: ${name}-\\d`), `RELEASE: ${name}-${number}`);
    }
    await deploy();
    for (const name of services) {
      const running = (await listTasks(name)).filter(({ Status }) => Status.State === "running");
      expect(running, name).to.have.length(1);
      expect(running[0]?.Spec.ContainerSpec?.Env).to.include(`RELEASE=${name}-${number}`);
    }
  }

  /** Adds the hooks that check out a project and remove its stack. */
  function useProject(name: string): void {
    before(`a checkout of ${name}`, () => {
      project = name;
      lab.checkOut(name, name);
    });
    after(`remove ${name}`, () => run("stack", "rm", name));
  }

  afterEach("logs of a failure", async function () {
    if (this.currentTest?.state !== "failed") return;
    for (const { log } of lab.servers) console.log(log.match(/^\{.*/gm)?.slice(-10).join("\n"));
    console.log((await run("stack", "ps", project)).output);
    console.log((await run("logs", "--tail", "15", project)).output);
  });

  /** A deploy returns when the leader has the result. The other nodes get their routes later. */
  async function waitForPort(port: number, path: string): Promise<void> {
    for (const at of ALL) {
      const url = `http://${hosts.address(at)}:${port}${path}`;
      await poll(`${url} responds`, async () => (await send(url)).startsWith("200 "));
    }
  }

  describe("gunicorn with Django: two replicas with two sync workers each", () => {
    const url = (at: number, path = "/") => `http://${hosts.address(at)}:8000${path}`;
    const slowRequests = ALL.map((at) => () => send(url(at, "/?seconds=2")));
    useProject("django");

    async function expectRelease(expected: string): Promise<void> {
      for (const at of [...ALL, ...ALL]) expect(await send(url(at))).to.equal(`200 ${expected}`);
    }

    it("serves the code beside the file", async () => {
      await deploy();
      await waitForPort(8000, "/");
      await expectRelease("release 1");
    });

    it("gets a chunked body whole", async () => {
      for (const bytes of [100, 20 * MB])
        await upload(url(2, "/upload"), bytes, { isChunked: true });
    });

    it("serves visitors while four uploads and four forms stand still", async () => {
      // Only the visitors' responses let the uploads go on. Without buffering, each holds a worker.
      const visited = pause(2000).then(() => expectRelease("release 1"));
      const uploads = [2 * MB, 100].flatMap((bytes) =>
        [1, 1, 2, 3].map((at) => upload(url(at, "/upload"), bytes, { pace: () => visited })),
      );
      await Promise.all([visited, ...uploads]);
    });

    it("is updated with exit code 0 while all its workers are busy", async () => {
      const uploads = ALL.map((at) => async () => {
        await upload(url(at, "/upload"), MB, { pace: slowly, isChunked: at === 1 });
        return "uploaded";
      });
      edit("code/app.py", "release 1", "release 2");
      // Six slow requests are open at all times, so some wait in gunicorn's listen queue.
      const results = await visitDuring([...slowRequests, ...slowRequests, ...uploads], deploy);
      expect(results).to.have.members(["200 release 1", "200 release 2", "uploaded"]);
      await expectRelease("release 2");
    });

    it("keeps serving through a broken release, which exits with 1 and its reason", async () => {
      edit("code/app.py", "import time", "import time, missing_module");
      // gunicorn exits with 3 if a worker cannot load the app, but with 1 if a second worker
      // fails while it shuts down.
      edit("compose.yml", "--workers 2", "--workers 1");
      const results = await visitDuring(slowRequests, async () => {
        expect(await deploy(1)).to.match(/exit\D{1,12}3\b/);
        expect(await skein("stack history django")).to.match(
          /automatic rollback\n.* failed \(django_web\)/,
        );
        await skein("stack rollback django");
      });
      expect(results).to.deep.equal(["200 release 2"]);
    });
  });

  describe("nginx with php-fpm: two replicas of each", () => {
    const url = (at: number, path: string) => `http://${hosts.address(at)}:8080${path}`;
    const uploaded: string[] = [];
    useProject("php");

    async function store(at: number): Promise<string> {
      uploaded.push(await upload(url(at, "/upload.php"), 256 * KB, { pace: slowly }));
      return "uploaded";
    }

    async function expectUploads(replicas: number): Promise<void> {
      const seen = new Set<string>();
      await poll(`${replicas} replicas of php-fpm respond`, async () => {
        const { replica, digests } = await readJson<{ replica: string; digests: string[] }>(
          url(1, "/uploads.php"),
        );
        expect(digests, `the uploads of ${replica}`).to.include.members(uploaded);
        return seen.add(replica).size === replicas;
      });
    }

    it("serves the pages beside the file", async () => {
      await deploy();
      await waitForPort(8080, "/index.php");
      expect(await send(url(1, "/"))).to.equal("200 release 1");
    });

    it("sees the visitor's address, and not the one that the visitor claims", async () => {
      const headers = { "x-forwarded-for": "192.0.2.1", "x-real-ip": "192.0.2.1" };
      for (const path of ["/forwarded-for", "/real-ip"]) {
        for (const at of [...ALL, ...ALL]) {
          expect(await send(url(at, path), { headers }), path).to.equal(
            `200 ${hosts.address(254)}`,
          );
        }
      }
    });

    it("answers an upload that is too large with its own 413", async () => {
      const body = Buffer.alloc(30 * MB);
      for (const target of ALL.flatMap((at) => [url(at, "/upload.php"), url(at, "/abrupt")])) {
        for (const sending of [{ body }, { body, isChunked: true }, { body, pace: slowly }]) {
          expect(await send(target, sending), target).to.match(/^413 .*>nginx\//s);
        }
      }
    });

    it("has every upload in every replica, also in one that is added", async () => {
      await Promise.all(ALL.map(store));
      await expectUploads(2);
      await skein("scale php_php=3");
      await expectUploads(3);
    });

    it("is updated with exit code 0 after an edit of ./html", async () => {
      const visits = ALL.flatMap((at) => [
        () => send(url(at, "/index.php?seconds=2")),
        () => store(at),
      ]);
      edit("html/index.html", "release 1", "release 2");
      const results = await visitDuring(visits, deploy);
      expect(results).to.have.members(["200 release 1", "200 release 2", "uploaded"]);
      for (const at of [...ALL, ...ALL]) {
        for (const path of ["/", "/index.php"]) {
          expect(await send(url(at, path)), path).to.equal("200 release 2");
        }
      }
      await expectUploads(2);
    });
  });

  describe("etcd: three members that are healthy only once they have met", () => {
    const written: string[] = [];
    const encode = (text: string) => Buffer.from(text).toString("base64");
    useProject("etcd");

    /** Calls etcd's JSON gateway. Member 1 is reached through server 1, and so on. */
    function call<T>(member: number, method: string, request: object, pace?: typeof slowly) {
      const url = `http://${hosts.address(member)}:2379${member}/v3/kv/${method}`;
      return readJson<T>(url, {
        body: Buffer.from(JSON.stringify(request)),
        ...(pace && { pace }),
      });
    }

    /** As etcd's own client does, it turns to the next member if one fails. Each gets one try. */
    async function put(first: number, bytes: number, pace?: typeof slowly): Promise<string> {
      const pair = {
        key: encode(`row/${randomUUID()}`),
        value: randomBytes(bytes).toString("base64"),
      };
      const tryAt = (offset: number) => call(((first + offset) % 3) + 1, "put", pair, pace);
      await tryAt(0)
        .catch(() => tryAt(1))
        .catch(() => tryAt(2));
      written.push(pair.key);
      return "written";
    }

    async function expectWrites(): Promise<void> {
      const range = { key: encode("row/"), range_end: encode("row0"), keys_only: true };
      for (const member of ALL) {
        const { kvs = [] } = await poll(`e${member} serves reads`, () =>
          call<{ kvs?: { key: string }[] }>(member, "range", range),
        );
        expect(kvs.map(({ key }) => key)).to.include.members(written);
      }
    }

    it("forms a cluster", async () => {
      await deploy();
      await put(0, 10);
      await expectWrites();
    });

    it("is updated one member at a time, and every write succeeds", async () => {
      const writers = ALL.flatMap((at) => [() => put(at, 10), () => put(at, 96 * KB, slowly)]);
      await visitDuring(writers, async () => {
        for (const member of ALL) await release(2, `e${member}`);
      });
      await expectWrites();
    });

    it("meets again after an update of all members at once, and has every write", async () => {
      await release(3, "e1", "e2", "e3");
      await expectWrites();
    });

    it("has run its seed once, through all these deployments", async () => {
      const tasks = await listTasks("seed");
      expect(tasks.map(({ Status }) => Status.State)).to.deep.equal(["complete"]);
      const request = { key: encode("seed") };
      const { kvs } = await call<{ kvs: { version: string }[] }>(1, "range", request);
      // The version of a key counts its writes.
      expect(kvs.map(({ version }) => version)).to.deep.equal(["1"]);
    });
  });

  describe("Redis: a master, a replica and three Sentinels", () => {
    const url = (at: number, path: string) => `http://${hosts.address(at)}:8001${path}`;
    const SENTINELS = ["s1", "s2", "s3"];
    useProject("sentinel");

    /** Returns the Sentinels' IDs, once each knows this master, its replica and both peers. */
    function waitForMaster(name: string): Promise<readonly string[]> {
      type View = { id: string; master: string; replicas: number; peers: number };
      return poll(`all Sentinels follow ${name}`, async () => {
        const views = await readJson<readonly View[]>(url(1, "/sentinels"));
        if (
          views.every((view) => view.master === name && view.replicas === 1 && view.peers === 2)
        ) {
          return views.map(({ id }) => id);
        }
        throw new Error(JSON.stringify(views));
      });
    }

    it("exits with 1 while Sentinel cannot write its file, and gives the label", async () => {
      const output = await deploy(1);
      expect(output).to.include("is not writable");
      expect(output).to.match(/skein\.paths\b.*\.\/s[123]=volume/);
    });

    it("starts with that label", async () => {
      for (const name of SENTINELS) {
        const label = `labels: { skein.paths: ./${name}=volume }`;
        edit("compose.yml", `[./${name}:/etc/redis]`, `$&\n    ${label}`);
      }
      await deploy();
      await waitForPort(8001, "/sentinels");
      await waitForMaster("r1");
    });

    it("is updated around a failover, and a client that asks Sentinel loses nothing", async () => {
      const ids = await waitForMaster("r1");
      const uploaded: string[] = [];
      const store = async (at: number) => {
        uploaded.push(await upload(url(at, "/upload"), 96 * KB, { pace: slowly }));
        return "uploaded";
      };
      const visits = ALL.flatMap((at) => [() => send(url(at, "/?seconds=2")), () => store(at)]);
      const results = await visitDuring(visits, async () => {
        await release(2, "r2");
        // An upload succeeds only once the replica has it.
        await store(1);
        await poll("Sentinel accepts the failover", async () => {
          const failover = "exec sentinel_s1 redis-cli -p 26379 sentinel failover main";
          return (await skein(failover)).trim() === "OK";
        });
        await waitForMaster("r2");
        await release(2, "r1");
        for (const name of SENTINELS) await release(2, name);
      });
      expect(results).to.have.members(["200 waited", "uploaded"]);
      expect(await readJson(url(1, "/uploads"))).to.include.members(uploaded);
      // A Sentinel keeps its ID in the file that it rewrites.
      expect(await waitForMaster("r2")).to.deep.equal(ids);
    });
  });
});
