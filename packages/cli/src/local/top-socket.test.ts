import { once } from "node:events";
import { mkdtempSync, readlinkSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { TopSocket } from "./top-socket.ts";

describe("the cluster's socket", function topSocket() {
  this.timeout(60_000);

  it("passes over a silent manager and one without a leader", async () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-top-"));
    const link = join(directory, "top");
    const states = ["error", "silent", "active/manager"];
    const sockets = states.map((_, number) => join(directory, `${number}`));
    const servers = states.map((Swarm, number) =>
      createServer((_request, response) => {
        if (Swarm !== "silent") response.writeHead(200, { Swarm }).end("OK");
      }).listen(sockets[number]),
    );
    await Promise.all(servers.map((server) => once(server, "listening")));
    const top = new TopSocket(link, () => sockets);
    try {
      top.point();
      while (readlinkSync(link) === sockets[0]) await pause(20);
      expect(readlinkSync(link)).to.equal(sockets[2]);
    } finally {
      top.close();
      for (const server of servers) server.close().closeAllConnections();
      rmSync(directory, { recursive: true });
    }
  });
});
