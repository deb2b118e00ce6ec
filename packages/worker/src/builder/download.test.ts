import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { downloadAddSource } from "./download.ts";

describe("the download of ADD", () => {
  const servers = [0, 1].map(() =>
    createServer(({ url = "", headers }, response) => {
      const [path, location = url] = url.split("?");
      if (path === "/go") response.writeHead(302, { location }).end();
      else if (path === "/login") response.end(headers.authorization ?? "none");
      else if (path === "/gzip") response.setHeader("content-encoding", "gzip").end(gzipSync("hi"));
      else if (path === "/cut") response.write("x", () => response.destroy());
      else response.writeHead(404).end();
    }),
  );
  const host = (at: number) =>
    servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`)[at];
  let directory = "";
  const download = (path: string) => {
    const file = join(directory, "file");
    return downloadAddSource(`http://me:pw@${host(0)}${path}`, file, undefined).then(
      () => readFileSync(file, "utf8"),
      (error: Error) => error.message.replace(`http://${host(0)}`, ""),
    );
  };
  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "skein-download-"));
    for (const server of servers) await once(server.listen(0, "127.0.0.1"), "listening");
  });
  after(() => {
    for (const server of servers) server.close();
    rmSync(directory, { recursive: true });
  });

  it("follows redirects, with the login only to its own origin", async () => {
    expect(await download(`/go?http://${host(0)}/login`)).to.equal("Basic bWU6cHc=");
    expect(await download(`/go?http://${host(1)}/login`)).to.equal("none");
  });

  it("decodes a file that is sent compressed", async () => {
    expect(await download("/gzip")).to.equal("hi");
  });

  it("fails with the cause, and without the login", async () => {
    expect(await download("/other")).to.equal("/other returned status 404");
    expect(await download("/go")).to.equal("cannot fetch /go: it redirects more than 20 times");
    expect(await download("/cut")).to.equal("cannot fetch /cut: aborted");
  });
});
