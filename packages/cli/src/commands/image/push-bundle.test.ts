/** Tests what a push sends, to a manager that keeps its archives in memory. */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { fail, ok } from "@skein/common/result";
import { applyDelta } from "@skein/common/system/bundle/delta";
import { listBundleDirectory } from "@skein/common/system/bundle/list-directory";
import { digestArchive, packDirectory } from "@skein/common/system/bundle/pack";
import { checkBundleArchive } from "@skein/common/system/bundle/read-archive";
import { expect } from "chai";
import type { ApiClient, ApiRequest, UploadBody } from "../../api/client.ts";
import { listBundleFiles } from "../../stack/project-paths/contents.ts";
import { pushBundle } from "./push-bundle.ts";

class Manager {
  readonly archives = new Map<string, Buffer>();
  uploads: { readonly isDelta: boolean; readonly bytes: number }[] = [];
  knowsDeltas = true;

  async call({ path, body }: ApiRequest) {
    if (path === "/info") return fail({ status: 403, message: "not allowed" });
    const { Digest } = Object(body);
    const Size = this.archives.get(Digest)?.length;
    if (Size === undefined) return fail({ status: 404, message: "no such archive" });
    return ok({ Name: "web", Digest, Size, Changed: true });
  }

  async upload(path: string, { content }: UploadBody) {
    const sent = await buffer(content());
    const named = new URL(path, "http://manager").searchParams.get("base");
    this.uploads.push({ isDelta: named !== null, bytes: sent.length });
    const base = named !== null && this.knowsDeltas ? this.archives.get(named) : null;
    if (base === undefined) return fail({ status: 404, message: "no such base" });

    const archive = base ? await buffer(applyDelta(stream(sent), stream(base))) : sent;
    const checked = await checkBundleArchive(stream(archive));
    if (!checked.ok) return fail({ status: 400, message: checked.error });
    const { digest, bytes } = await digestArchive(stream(archive));
    this.archives.set(digest, archive);
    return ok({ Digest: digest, Size: bytes });
  }
}

function stream(bytes: Buffer): Readable {
  return Readable.from([bytes]);
}

describe("the push of an edited bundle", () => {
  const { now } = Date;
  const { XDG_CACHE_HOME } = process.env;
  let home: string;
  let directory: string;
  let manager: Manager;

  const write = (path: string, text: string): void => fs.writeFileSync(join(directory, path), text);

  /** Checks that the cluster gets the directory as it is now. Returns the kinds of the uploads. */
  async function push(): Promise<readonly string[]> {
    manager.uploads = [];
    const api = manager as unknown as ApiClient;
    const { digest } = await pushBundle(api, { name: "web", directory, quiet: true }, "push");
    const listing = listBundleDirectory(directory);
    const entries = listing.ok ? listing.value.entries : [];
    expect(digest).to.equal((await digestArchive(packDirectory(directory, entries))).digest);
    return manager.uploads.map(({ isDelta }) => (isDelta ? "delta" : "whole"));
  }

  /** Keeps the size and the mtime. */
  function editQuietly(path: string, text: string): void {
    const { ctimeMs } = fs.statSync(join(directory, path));
    while (fs.statSync(join(directory, path)).ctimeMs === ctimeMs) {
      write(path, text);
      fs.utimesSync(join(directory, path), 1, 1);
    }
  }

  beforeEach(async () => {
    home = fs.mkdtempSync(join(tmpdir(), "skein-push-"));
    directory = join(home, "app");
    fs.mkdirSync(join(directory, "lib"), { recursive: true });
    for (let at = 0; at < 10; at += 1) write(`lib/${at}`, `${at}`.repeat(50_000));
    write("main.js", "one".padEnd(200));
    fs.utimesSync(join(directory, "main.js"), 1, 1);
    fs.symlinkSync("lib/1", join(directory, "link"));
    process.env["XDG_CACHE_HOME"] = home;
    Date.now = () => now() + 60_000;
    manager = new Manager();
    expect(await push()).to.deep.equal(["whole"]);
  });
  afterEach(() => {
    Date.now = now;
    if (XDG_CACHE_HOME === undefined) delete process.env["XDG_CACHE_HOME"];
    else process.env["XDG_CACHE_HOME"] = XDG_CACHE_HOME;
    fs.rmSync(home, { recursive: true });
  });

  it("sends nothing without a change", async () => {
    expect(await push()).to.deep.equal([]);
  });

  it("sends only what changed, after each kind of edit", async () => {
    const at = (path: string): string => join(directory, path);
    const edits = [
      () => editQuietly("main.js", "two".padEnd(200)),
      () => write("lib/55", "added"),
      () => fs.rmSync(at("lib/3")),
      () => fs.chmodSync(at("main.js"), 0o755),
      () => fs.renameSync(at("lib/55"), at("a")),
      () => [fs.rmSync(at("link")), fs.symlinkSync("lib/2", at("link"))],
      () => write("a", ""),
      () => fs.chmodSync(at("a"), 0o755),
      () => [fs.rmSync(at("a")), fs.mkdirSync(at("a"))],
      () => fs.rmSync(at("main.js")),
    ];
    for (const edit of edits) {
      edit();
      expect(await push(), String(edit)).to.deep.equal(["delta"]);
      expect(manager.uploads[0]?.bytes).to.be.lessThan(3000);
    }
  });

  it("sends a file again that could have changed within one tick", async () => {
    const { ctimeMs } = fs.statSync(join(directory, "lib/0"));
    Date.now = () => ctimeMs + 2000;
    write("main.js", "two");
    await push();
    Date.now = () => now() + 60_000;
    write("main.js", "three");
    await push();
    expect(manager.uploads[0]?.bytes).to.be.greaterThan(500_000);
  });

  it("sends the whole archive if the cluster has lost the base", async () => {
    manager.archives.clear();
    expect(await push()).to.deep.equal(["delta", "whole"]);
  });

  it("sends the whole archive to a manager that knows no deltas", async () => {
    manager.knowsDeltas = false;
    write("main.js", "two");
    expect(await push()).to.deep.equal(["delta", "whole"]);
  });

  it("does without a cache that is damaged or cannot be written", async () => {
    const records = join(home, "skein/stamps");
    for (const name of fs.readdirSync(records)) {
      const text = fs.readFileSync(join(records, name), "utf8");
      fs.writeFileSync(join(records, name), text.replace("50688", "51200"));
    }
    write("main.js", "two");
    expect(await push()).to.deep.equal(["whole"]);

    process.env["XDG_CACHE_HOME"] = join(directory, "main.js");
    write("main.js", "three");
    expect(await push()).to.deep.equal(["whole"]);
  });

  it("warns of a key that an edit has put into a known file, every time", () => {
    editQuietly("main.js", `-----BEGIN PRIVATE KEY-----\n${"A".repeat(64)}`.padEnd(200));
    const warnings: string[] = [];
    for (const _ of [1, 2]) listBundleFiles(directory, (text) => warnings.push(text));
    expect(warnings.filter((text) => text.includes("main.js may hold secrets"))).to.have.length(2);
  });
});
