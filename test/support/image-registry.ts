/** A local registry with one repository. It requires a token, and tests can inject faults. */
import type { IncomingMessage, ServerResponse } from "node:http";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { asRegistry, computeDigest, type TestImage } from "./image.ts";

/** Intercepts a read of a stored blob or manifest. Returns true if it handled the request. */
type Fault = (request: IncomingMessage, response: ServerResponse, bytes: Buffer) => boolean;

/** Serves `image` as `team/tools:v1`. Without an image, the registry is empty. */
export async function serveRegistry(
  image?: Pick<TestImage, "config" | "layers">,
  address = "127.0.0.1",
) {
  const { blobs = [], manifests = [] } = image === undefined ? {} : asRegistry(image);
  const stored = new Map<string, Buffer>([...blobs, ...manifests]);
  let fault: Fault = () => false;
  let intercept: (request: IncomingMessage, response: ServerResponse) => boolean = () => false;
  const requests: string[] = [];
  const server = http.createServer(async (request, response) => {
    const { host = "", authorization, range } = request.headers;
    const { pathname, searchParams } = new URL(request.url ?? "/", `http://${host}`);
    requests.push(`${request.method} ${pathname} ${authorization ?? "anonymous"}`);
    if (intercept(request, response)) return undefined;
    if (pathname === "/token") {
      const isRight = searchParams.get("scope")?.startsWith("repository:team/tools:pull") ?? true;
      return response.end(JSON.stringify({ token: isRight ? "t1" : "none" }));
    }
    if (authorization !== "Bearer t1") {
      const realm = `Bearer realm="http://${host}/token",service="tests"`;
      return response.writeHead(401, { "WWW-Authenticate": realm }).end();
    }
    if (pathname === "/v2/") return response.end("{}");
    if (request.method === "POST") return response.writeHead(202, { Location: pathname }).end();
    const name = searchParams.get("digest") ?? pathname.split("/").at(-1) ?? "";
    if (request.method === "PUT") {
      stored.set(name, await buffer(request));
      return response.writeHead(201).end();
    }
    const found = stored.get(name);
    if (found === undefined) return response.writeHead(404).end();
    if (fault(request, response, found)) return undefined;
    const from = Number(/\d+/.exec(range ?? "0"));
    response.setHeader("Docker-Content-Digest", computeDigest(found));
    return response.writeHead(from > 0 ? 206 : 200).end(found.subarray(from));
  });
  await new Promise<void>((done) => server.listen(0, address, done));
  const { port } = server.address() as AddressInfo;
  return {
    address: `${address}:${port}`,
    /** Manifests and blobs, by tag or digest. */
    stored,
    /** "GET /v2/… Bearer t1", for every request so far. */
    requests,
    misbehave: (how: Fault) => {
      fault = how;
    },
    /** Like `misbehave`, for every request. */
    intercept: (how: typeof intercept) => {
      intercept = how;
    },
    close: () => server.close().closeAllConnections(),
  };
}
