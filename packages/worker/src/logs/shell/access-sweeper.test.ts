import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "@skein/common/io/log";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { instant, wallTime } from "@skein/common/time";
import { expect } from "chai";
import { ACCESS_LOG_RETENTION_MS } from "../../limits.ts";
import { claimAccessLog } from "./access-files.ts";
import { AccessLogSweeper } from "./access-sweeper.ts";

const DAY_MS = 24 * 60 * 60_000;

describe("the sweeper of access logs", () => {
  let directory = "";
  let aheadMs = 0;
  /** The services by name. Undefined: there is no leader. */
  let services: Record<string, string> | undefined;
  let duringRead: (() => Promise<void>) | undefined;
  let sweeper: AccessLogSweeper;

  beforeEach(() => {
    directory = fs.mkdtempSync(join(tmpdir(), "skein-access-"));
    [aheadMs, services, duringRead] = [0, {}, undefined];
    const wall = () => wallTime(Date.now() + aheadMs);
    const clock = { now: () => instant(0), wall, after: () => ({ cancel: () => undefined }) };
    const fetchIds = async () => {
      await duringRead?.();
      return services && new Map(Object.entries(services));
    };
    sweeper = new AccessLogSweeper({
      directory,
      clock,
      settledWall: wall,
      log: silentLog,
      fetchIds,
    });
  });
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  /** Without an ID it writes as the data plane of 0.16.0 does. */
  async function write(name: string, id?: string): Promise<void> {
    if (id !== undefined) await claimAccessLog(directory, name, id);
    fs.appendFileSync(join(directory, `${name}.log`), `<${id ?? "old"}>`);
  }

  function readFiles(): Record<string, string> {
    const paths = fs.readdirSync(directory, { recursive: true, encoding: "utf8" });
    const files = paths.filter((path) => fs.statSync(join(directory, path)).isFile());
    return Object.fromEntries(
      files.map((path) => [path, fs.readFileSync(join(directory, path), "utf8")]),
    );
  }

  async function sweepAfter(days: number): Promise<Record<string, string>> {
    aheadMs = days * DAY_MS;
    await sweeper.sweep();
    return readFiles();
  }

  it("deletes both files of a log seven days after it found the service removed", async () => {
    await write("web", "a");
    fs.writeFileSync(join(directory, "web.log.1"), "older");
    fs.utimesSync(join(directory, "web.log"), 0, 0);
    const aside = { "removed/web.a/web.log": "<a>", "removed/web.a/web.log.1": "older" };
    expect(await sweepAfter(0)).to.deep.equal(aside);
    expect(await sweepAfter(6.9)).to.deep.equal(aside);
    expect(await sweepAfter(7.1)).to.deep.equal({});
  });

  it("keeps the log of a service that exists, at any age", async () => {
    await write("web", "a");
    services = { web: "a" };
    expect(await sweepAfter(1000)).to.deep.equal({ "web.id": "a", "web.log": "<a>" });
  });

  it("changes nothing without a leader", async () => {
    await write("web", "a");
    await write("web", "b");
    await write("api");
    const before = readFiles();
    services = undefined;
    expect(await sweepAfter(1000)).to.deep.equal(before);
  });

  it("gives a log without an owner to the service with its name, or expires it", async () => {
    await write("web");
    await write("gone");
    services = { web: "a" };
    const adopted = { "web.id": "a", "web.log": "<old>" };
    expect(await sweepAfter(0)).to.deep.equal({
      ...adopted,
      "removed/gone.unknown/gone.log": "<old>",
    });
    expect(await sweepAfter(8)).to.deep.equal(adopted);
  });

  it("expires a log whose name has a new service, even one without requests", async () => {
    await write("web", "a");
    services = { web: "b" };
    await sweepAfter(0);
    expect(await sweepAfter(8)).to.deep.equal({ "web.id": "b" });
  });

  it("brings back the log of a service that stale routes had replaced", async () => {
    await write("web", "b");
    await write("web", "a");
    services = { web: "b" };
    expect(await sweepAfter(8)).to.include({ "web.id": "b", "web.log": "<b>" });
  });

  it("leaves alone a service that is newer than the manager's response", async () => {
    await write("web", "a");
    duringRead = async () => {
      await write("web", "b");
      await write("api", "c");
      await write("api", "d");
    };
    const files = await sweepAfter(8);
    expect(Object.keys(files).filter((path) => path.endsWith(".log"))).to.have.members([
      "web.log",
      "api.log",
      "removed/api.c/api.log",
    ]);
  });

  it("counts from now if the clock was ahead at the removal", async () => {
    await write("web", "a");
    expect(await sweepAfter(-1000)).to.have.keys("removed/web.a/web.log");
    expect(await sweepAfter(-999 + ACCESS_LOG_RETENTION_MS / DAY_MS)).to.deep.equal({});
  });

  it("gives a short disk the logs of removed services, oldest first", async () => {
    for (const name of ["live", "newer", "older"]) await write(name, "a");
    services = { live: "a" };
    await sweepAfter(0);
    const yesterday = new Date(Date.now() - DAY_MS);
    fs.utimesSync(join(directory, "removed/older.a"), yesterday, yesterday);
    await sweepAfter(0);

    const evictDownTo = async (files: number) => {
      const findNeed = () =>
        Object.keys(readFiles()).length > files ? { bytes: 1, files: 0 } : undefined;
      await sweeper.evict({ request: undefined, findNeed, remove: removeTree, count: () => {} });
      return readFiles();
    };
    expect(await evictDownTo(3)).to.have.keys("live.id", "live.log", "removed/newer.a/newer.log");
    expect(await evictDownTo(0)).to.have.keys("live.id", "live.log");
  });
});
