import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { killProcessGroup } from "@skein/common/system/process/kill";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { ClientSessions } from "./client-sessions.ts";

describe("the command behind a client", () => {
  let server: Server;
  let port: number;
  const accept = async (): Promise<Socket> => (await once(server, "connection"))[0];

  before(async function () {
    needLinux(this);
    server = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
    await once(server, "listening");
    ({ port } = server.address() as AddressInfo);
  });
  after(() => server?.close());

  for (const [title, command] of Object.entries({
    "the command itself": 'exec "$0" -e "$1"',
    "an orphan in its session": '("$0" -e "$1" &)',
    "a descendant with its own session": 'setsid "$0" -e "$1"; true',
  })) {
    it(`is found for ${title}`, async () => {
      const client = `require("net").connect(${port}, "127.0.0.1").resume()`;
      const args = ["-c", command, process.execPath, client];
      const { pid = 0 } = spawn("sh", args, { detached: true, stdio: "ignore" });
      const socket = await accept();
      try {
        const sessions = new ClientSessions();
        expect(sessions.findOwners([socket], new Set([pid]))).to.deep.equal([pid]);
        expect(sessions.findOwners([socket], new Set())).to.deep.equal(["other"]);
      } finally {
        socket.destroy();
        killProcessGroup(pid, "SIGKILL");
      }
    });
  }

  it("is unknown once the client has closed", async () => {
    const client = connect(port, "127.0.0.1");
    const socket = await accept();
    await once(client.destroy(), "close");
    const owners = new ClientSessions().findOwners([socket], new Set([process.pid]));
    socket.destroy();
    expect(owners).to.deep.equal(["unknown"]);
  });
});
