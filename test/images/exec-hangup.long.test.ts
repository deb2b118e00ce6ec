/** A client of `exec -it` vanishes, from a standalone node and from a manager. */
import { execSync } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { DockerCli } from "../support/docker-cli.ts";
import { Machine } from "../support/machine.ts";
import { eventually, until } from "../support/wait.ts";
import { needContainerNetworks } from "./busybox.ts";

const START = '{"Tty":true}';

describe("an exec with a terminal", function () {
  this.timeout(120_000);
  const machine = new Machine(1);
  const docker = DockerCli.at(machine.socket);

  before(async function () {
    needContainerNetworks(this);
    await machine.start();
    execSync(`tar -ch -C / bin/busybox | docker -H unix://${machine.socket} import - box`);
  });
  after(() => machine.remove());

  async function start(container: string, script: string, hasInput = true) {
    const io = { Tty: true, AttachStdin: hasInput, AttachStdout: true };
    const body = { Cmd: ["busybox", "sh", "-c", script], ...io };
    const created = await machine.request(`POST /containers/${container}/exec`, { body });
    expect(created.status, JSON.stringify(created.body)).to.equal(201);
    const path = `/exec/${textAt(created.body, "Id")}`;
    const client = connect({ path: machine.socket, allowHalfOpen: true });
    let output = "";
    client.on("data", (chunk) => {
      output += chunk;
    });
    client.write(
      `POST ${path}/start HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n` +
        `Content-Length: ${START.length}\r\n\r\n${START}`,
    );
    await once(client, "connect");
    return {
      client,
      shows: (text: string) =>
        eventually(30_000, "its output", () => void expect(output).to.include(text)),
      inspect: async () => (await machine.request(`GET ${path}/json`)).body,
    };
  }

  function testSessions(create: () => Promise<string>): void {
    let id = "";
    before(async () => {
      id = (await create()).trim();
    });

    it("ends whenever its client is cut off, even if it neither reads nor writes", async () => {
      const idle = await start(id, "echo ready; exec busybox sleep 771");
      await idle.shows("ready");
      expect(await docker.ok("top", id)).to.include("sleep 771");
      idle.client.destroy();

      const sessions = [idle];
      for (const delayMs of [0, 2, 5, 10, 20, 40, 80, 160]) {
        for (const script of ["exec busybox sleep 771", "exec busybox sh -s 771"]) {
          const session = await start(id, script);
          // Unread output turns the close into a reset, which the node notices at once.
          if (delayMs % 20 === 0) session.client.pause();
          await sleep(delayMs);
          session.client.destroy();
          sessions.push(session);
        }
      }
      await eventually(20_000, "no session is left", async () => {
        for (const { inspect } of sessions) expect(await inspect()).to.include({ Running: false });
        expect(await docker.ok("top", id)).not.to.match(/(sleep|-s) 771/);
      });
    });

    it("goes on if it takes no input, or its client detaches or only ends the input", async () => {
      const detached = await start(id, "echo ready; exec busybox sleep 99");
      await detached.shows("ready");
      await once(detached.client.end("\x10\x11"), "close");

      const batch = await start(id, "echo ready; exec busybox sleep 99", false);
      await batch.shows("ready");
      batch.client.destroy();

      const reading = await start(id, "busybox sleep 2.5; echo finished");
      reading.client.end();
      await reading.shows("finished");
      for (const { inspect } of [detached, batch])
        expect(await inspect()).to.include({ Running: true });
    });
  }

  describe("in a standalone container", () => {
    testSessions(() => docker.ok(..."run -d --init --pull never box busybox sleep 999".split(" ")));
  });

  describe("in a host program, through a manager", () => {
    testSessions(async () => {
      await docker.ok("swarm", "init", "--advertise-addr", machine.address);
      await docker.ok(..."service create -qd --name web host sleep 999".split(" "));
      const find = () => docker.ok("ps", "-q", "--filter", "name=web");
      return until(30_000, "a task", async () => (await find()) || undefined);
    });
  });
});
