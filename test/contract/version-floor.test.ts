import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { tryConnectAnyRelease, tryConnectApi } from "@skein/cli/commands/shared/target";
import { nodeId, raftId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import { formatLinkRejection } from "@skein/common/model/message-codes";
import { explainOldNode, isBelowFloor, PREVIOUS_RELEASE } from "@skein/common/model/version-floor";
import { fail, ok } from "@skein/common/result";
import { decodeRefusalCode } from "@skein/common/trust/refusal-cause";
import { FloorRaiser } from "@skein/manager/replication/floor-raiser";
import { RaftPeers, type RaftPeersOptions } from "@skein/manager/replication/peers";
import type { ProposalCallback } from "@skein/manager/replication/proposals";
import { COMMAND_VERSION_MIN } from "@skein/manager/store/command-version";
import { expect } from "chai";

describe("the version floor", () => {
  it("compares releases and the names of builds by their numbers", () => {
    const below = ["0.1.0", "0.9.0", "0.14.6", "0.15.12", "0.15.0-1f2e3d4c"];
    const others = [PREVIOUS_RELEASE, `${PREVIOUS_RELEASE}-1f2e3d4c`, "0.100.0", "1.0.0", ""];
    expect([...below, ...others].filter(isBelowFloor)).to.deep.equal(below);
  });

  it("tells a worker why in the 123 bytes of a WebSocket's close frame", () => {
    expect(formatLinkRejection(explainOldNode("0.14.6"))).to.have.length.at.most(123);
  });

  describe("between managers", () => {
    function connect(clusterVersion: number, commands: readonly number[]) {
      const logged: string[] = [];
      const peers = new RaftPeers({
        self: raftId("a"),
        log: { ...silentLog, write: (_level, message) => void logged.push(message) },
        clusterVersion: () => clusterVersion,
      } as RaftPeersOptions);
      const peer = { nodeId: nodeId("n"), role: "manager" } as Parameters<typeof peers.accept>[0];
      const answers = commands.map((version) =>
        peers.accept(peer, new URLSearchParams({ from: "b", to: "a", commands: `${version}` })),
      );
      return { answers, logged };
    }
    const old = COMMAND_VERSION_MIN - 1;

    it("refuses an older one without the code that would end it, and logs that once", () => {
      const { answers, logged } = connect(old, [old, old]);
      for (const answer of answers) {
        expect(answer).to.contain(`${PREVIOUS_RELEASE} or later`);
        expect(decodeRefusalCode(String(answer))).to.equal(undefined);
      }
      expect(logged).to.deep.equal(["manager refused"]);
    });

    it("accepts the previous release in a cluster that is not raised yet", () => {
      expect(connect(old, [COMMAND_VERSION_MIN]).answers[0]).to.be.an("object");
    });

    it("ends an older one once the cluster is raised", () => {
      const [answer] = connect(COMMAND_VERSION_MIN, [old]).answers;
      expect(decodeRefusalCode(String(answer))).to.equal("too-old");
    });
  });

  describe("at a new leader", () => {
    function start() {
      const timers = new Set<() => void>();
      const after = (_ms: number, what: () => void) => {
        timers.add(what);
        return { cancel: () => void timers.delete(what) };
      };
      const events: string[] = [];
      let done: ProposalCallback | undefined;
      const raiser = new FloorRaiser({
        clock: { after },
        log: silentLog,
        propose: (command, callback) => {
          events.push(JSON.stringify(command));
          done = callback;
        },
        raised: () => events.push("serves"),
      });
      const tick = () => {
        for (const what of [...timers]) if (timers.delete(what)) what();
      };
      const answer = (result: unknown) => {
        done?.(result as Parameters<ProposalCallback>[0]);
        tick();
      };
      tick();
      return { raiser, events, answer };
    }
    const raise = JSON.stringify({ kind: "raise-version", version: COMMAND_VERSION_MIN });

    it("repeats the raise until it is applied, and serves only then", () => {
      const { events, answer } = start();
      answer(fail({ code: "no-quorum", message: "no quorum" }));
      expect(events).to.deep.equal([raise, raise]);
      answer(ok({}));
      expect(events).to.deep.equal([raise, raise, "serves"]);
    });

    it("does not serve if its term ended meanwhile", () => {
      const { raiser, events, answer } = start();
      raiser.close();
      answer(ok({}));
      expect(events).to.deep.equal([raise]);
    });
  });

  describe("in the command line", () => {
    async function connectTo(release: string, connect = tryConnectApi) {
      const directory = mkdtempSync(join(tmpdir(), "skein-floor-"));
      const socket = join(directory, "api.sock");
      const server = createServer((_request, response) => {
        response.setHeader("Server", `Skein/${release} (linux)`);
        response.end(JSON.stringify({ Platform: { Name: `Skein ${release}` } }));
      });
      await new Promise<void>((resolve) => server.listen(socket, resolve));
      try {
        return await connect({ host: `unix://${socket}` });
      } finally {
        server.close();
        rmSync(directory, { recursive: true });
      }
    }

    it("refuses an older server, with the steps", async () => {
      const api = await connectTo("0.15.0");
      expect(api.ok ? "" : api.error)
        .to.contain("the server runs Skein 0.15.0")
        .and.contain("stop all nodes once");
    });

    it("accepts the previous release, and any release for `skein version`", async () => {
      expect((await connectTo(PREVIOUS_RELEASE)).ok).to.equal(true);
      expect((await connectTo("0.15.0", tryConnectAnyRelease)).ok).to.equal(true);
    });
  });
});
