/** Invalid and unusual requests, and the API's errors and warnings for them. */
import http from "node:http";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";

const SPEC = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "host", Args: ["x"] } } };

describe("engine-api: requests", () => {
  let cluster: FakeCluster;
  let socket = "";
  before(async () => {
    cluster = await FakeCluster.start(1, 1);
    socket = cluster.managers[0]?.socket ?? "";
  });
  after(() => cluster.close());

  it("responds to a ping with all headers that a client needs to negotiate", async () => {
    const { status, headers, bytes } = await requestApi(socket, "HEAD /_ping");
    expect(status).to.equal(200);
    expect(bytes).to.have.length(0);
    expect(headers).to.include({
      "api-version": "1.50",
      ostype: "linux",
      "docker-experimental": "false",
      "cache-control": "no-cache, no-store, must-revalidate",
      pragma: "no-cache",
      "content-type": "text/plain; charset=utf-8",
      swarm: "active/manager",
    });
    expect((await requestApi(socket, "GET /v1.41/_ping")).body).to.equal("OK");
  });

  it("lets only the owner open the socket", async () => {
    const { statSync } = await import("node:fs");
    expect(statSync(socket).mode & 0o777).to.equal(0o600);
  });

  it("rejects a body beyond its bound, and lets its sender see why", async () => {
    const response = await requestApi(socket, "POST /services/create", {
      text: "x".repeat(2 ** 21),
    });
    expect([response.status, response.message]).to.deep.equal([
      413,
      "the request body is longer than 1048576 bytes",
    ]);
    const plugin = await requestApi(socket, "POST /plugins/create", { text: "x".repeat(2 ** 23) });
    expect(plugin.status).to.equal(501);
  });

  it("takes a config of Docker's largest size, and no larger", async () => {
    const data = (bytes: number): string => Buffer.alloc(bytes, 1).toString("base64");
    const body = { Name: "large", Data: data(1_024_000) };
    expect((await requestApi(socket, "POST /configs/create", { body })).status).to.equal(201);
    const more = { Name: "larger", Data: data(1_024_001) };
    expect((await requestApi(socket, "POST /configs/create", { body: more })).message).to.equal(
      "rpc error: code = InvalidArgument desc = " +
        "config data must be larger than 0 and less than 1024000 bytes",
    );
    const bad = { Name: "bad", Data: "a*==" };
    expect((await requestApi(socket, "POST /configs/create", { body: bad })).message).to.equal(
      "illegal base64 data at input byte 1",
    );
  });

  it("accepts docker-py's lower-case keys, and warns of unknown fields", async () => {
    const body = {
      name: "py",
      taskTemplate: { containerSpec: { image: "host", args: ["x"] } },
      mode: { replicated: { replicas: 2 } },
      colour: "red",
    };
    const response = await requestApi(socket, "POST /services/create", { body });
    expect(response.status).to.equal(201);
    expect(response.body).to.have.deep.property("Warnings", ["unknown field colour ignored"]);
    const counts = cluster.managers[0]?.counts;
    expect(counts?.get("skein_api_unknown_fields_total")).to.equal(1);
    const read = await requestApi(socket, "GET /services/py");
    expect(read.body).to.have.nested.property("Spec.Mode.Replicated.Replicas", 2);
  });

  it("accepts a service without a name", async () => {
    const response = await requestApi(socket, "POST /services/create", {
      body: { ...SPEC, Name: "" },
    });
    expect(response.status).to.equal(201);
  });

  it("asks whether a new port is free, but not for one the cluster itself serves", async () => {
    cluster.busyPorts.set(9000, {
      code: "in-use",
      message: "in use on 127.0.0.1 by pid 7 (python3)",
    });
    const ports = (port: number) => ({
      EndpointSpec: { Ports: [{ TargetPort: 1, PublishedPort: port }] },
    });
    const busy = await requestApi(socket, "POST /services/create", {
      body: { ...SPEC, ...ports(9000) },
    });
    expect([busy.status, busy.message]).to.deep.equal([
      400,
      "Cannot publish port 9000: it is in use on 127.0.0.1 by pid 7 (python3)\n" +
        "Stop that program, or publish another port.",
    ]);
    cluster.busyPorts.set(80, { code: "privileged", message: "reserved for root" });
    const low = await requestApi(socket, "POST /services/create", {
      body: { ...SPEC, ...ports(80) },
    });
    expect(low.message).to.match(/reserved for root\nPublish a port from 1024 up/);
    const free = await requestApi(socket, "POST /services/create", {
      body: { ...SPEC, ...ports(9001) },
    });
    expect(free.status).to.equal(201);
    cluster.busyPorts.set(9001, { code: "in-use", message: "in use by ourselves" });
    const again = { ...SPEC, Name: "other", ...ports(9001) };
    const taken = await requestApi(socket, "POST /services/create", { body: again });
    expect(taken.message).to.match(/port '9001' is already in use by service 'web'/);
    const same = await requestApi(socket, "POST /services/web/update", {
      body: { ...SPEC, ...ports(9001), Labels: { a: "b" } },
      query: { version: await version("web") },
    });
    expect(same.status).to.equal(200);
  });

  const version = async (name: string): Promise<string> => {
    const { body } = await requestApi(socket, `GET /services/${name}`);
    return String((body as { Version: { Index: number } }).Version.Index);
  };

  it("rejects unknown parameters on Skein's routes, and ignores them on Docker's", async () => {
    const own = await requestApi(socket, "GET /skein/v1/status", { query: { color: "1" } });
    expect([own.status, own.message]).to.deep.equal([
      400,
      "Cannot show the status: unknown parameter color: it takes none",
    ]);
    expect((await requestApi(socket, "GET /services", { query: { Name: "x" } })).status).to.equal(
      200,
    );
  });

  it("tells apart what is not there and what is not supported", async () => {
    const rows = [
      ["GET /containers/json", 200],
      ["GET /containers/x/json", 404],
      ["GET /images/json", 200],
      ["GET /images/a/b:c/json", 404],
      ["GET /plugins", 200],
      ["GET /plugins/a/b/json", 404],
      ["GET /secrets", 200],
      ["GET /secrets/x", 404],
      ["GET /networks", 200],
      ["GET /networks/ingress", 200],
      ["GET /networks/x", 404],
      ["GET /distribution/host:latest/json", 200],
      ["GET /distribution/nginx/json", 404],
      ["POST /containers/create", 503], // The node's worker serves this; none runs here.
      ["POST /secrets/create", 400],
      ["POST /networks/create", 400],
      ["POST /images/create", 501],
      ["GET /swarm", 503],
      ["GET /swarm/unlockkey", 503],
      ["OPTIONS /services", 200],
    ] as const;
    for (const [what, status] of rows) {
      const response = await requestApi(socket, what, what.startsWith("POST") ? { body: {} } : {});
      expect(response.status, `${what} ${response.message}`).to.equal(status);
    }
  });

  it("contains a bug of a handler: 500 with an id that is in the log", async () => {
    const broken = await FakeCluster.start(1, 0);
    try {
      // Break a table that the background controllers do not read.
      Object.defineProperty(broken.store.view, "configs", {
        get: () => {
          throw new TypeError("planted");
        },
      });
      const at = broken.managers[0]?.socket ?? "";
      const response = await requestApi(at, "GET /configs");
      expect(response.status).to.equal(500);
      const logged = broken.log.find((line) => line.message === "bug in an API handler");
      const { id } = (logged?.fields ?? {}) as { id?: string };
      expect(response.message).to.equal(
        `Cannot handle the request: a bug in Skein, logged by this manager as ${id}`,
      );
      expect((await requestApi(at, "GET /services")).status).to.equal(200);
    } finally {
      await broken.close();
    }
  });

  it("keeps serving when a client disconnects in the middle of its request", async () => {
    await new Promise<void>((resolve) => {
      const headers = { "Content-Type": "application/json", "Content-Length": "100" };
      const options = { socketPath: socket, method: "POST", path: "/services/create", headers };
      const request = http.request(options);
      request.on("error", () => resolve());
      request.write("{");
      setTimeout(() => request.destroy(new Error("gone")), 20);
    });
    expect((await requestApi(socket, "GET /services")).status).to.equal(200);
  });
});
