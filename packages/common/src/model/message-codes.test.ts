import { expect } from "chai";
import { NO_LEADER_MESSAGE, NOT_A_MANAGER_MESSAGE } from "../api/api-version.ts";
import {
  formatLinkRejection,
  hasMessageCode,
  type MessageCode,
  parseCloseReason,
  readMessageValues,
  readNodesToStart,
  readWarningPorts,
} from "./message-codes.ts";

/** Texts as released nodes send them, with the values that each names. Never change these. */
const RELEASED: Record<MessageCode, readonly string[]> = {
  "no-leader": [NO_LEADER_MESSAGE],
  "not-manager": [NOT_A_MANAGER_MESSAGE],
  "service-not-found": ["service web not found"],
  "node-not-found": ["rpc error: code = NotFound desc = node n1 not found"],
  "config-not-found": ["config site not found"],
  "network-not-found": ["network blue not found"],
  "service-name-taken": [
    "rpc error: code = AlreadyExists desc = name conflicts with an existing object: service web already exists",
    "web",
  ],
  "version-conflict": ["rpc error: code = Unknown desc = update out of sequence"],
  "failed-task": ["update paused due to failure or early termination of task t1", "t1"],
  "missing-file": ["/bin/app is not on worker-1: no such file; check the path"],
  "missing-program": ["nginx:1 is not on worker-1: no such program in PATH; check the name"],
  "missing-directory": ["/srv is not on worker-1: no such directory; give another --workdir"],
  "limits-unsupported": ["no suitable node (limits cannot be enforced on 3 nodes)"],
  "volume-unavailable": ["waiting for volume data on w1 (its availability is drain)"],
  "start-failed": ['starting container failed: exec: "x": permission denied'],
  "non-zero-exit": ["task: non-zero exit (1)"],
  "out-of-memory": ["task: non-zero exit (137): killed for lack of memory"],
  "not-listening": ["web.1 does not listen on 127.65.0.5:3000 yet"],
  "partly-listening": [
    "web.1 serves its other ports, but does not listen on 10.0.0.5:81 or 10.0.0.5:82 yet",
    "10.0.0.5:81 or 10.0.0.5:82 yet",
  ],
  "wrong-address": [
    "web.1 listens on 0.0.0.0:8000, not on 127.65.0.5:3000: use $HOST and $PORT",
    ...["0.0.0.0", "8000", "127.65.0.5", "3000"],
  ],
  "port-taken": [
    "127.65.0.5:3000 is served by a process other than web.1: it listens on port 3000 on all addresses",
  ],
  "volume-missing": ["Cannot move volume data: worker-1: there is no such volume"],
  "volume-in-use": [
    "Cannot move volume data: worker-1: it is in use; scale its service to 0 first",
  ],
  "volume-exists": [
    "Cannot move volume data: worker-1: a volume of that name already exists; use --replace to delete it",
  ],
  "disk-full": ["its disk is full: its manager cannot write the log"],
  "cluster-stopping": ["the cluster is shutting down"],
  "unknown-request": ["malformed request: do: invalid type"],
  "start-nodes": ["skein start w1 w2, or remove lost nodes: skein node rm --force NODE", "w1 w2"],
  silent: ["silent for 3 s"],
  "node-too-old": ["Cannot read the recording of node worker-1: it answered 404"],
  stopped: ["worker was stopped"],
  "node-shut-down": ["node shut down"],
  "link-rejected": ["more statuses than can be stored: come back"],
};

describe("message codes", () => {
  for (const [name, [text = "", ...values]] of Object.entries(RELEASED)) {
    const code = name as MessageCode;
    it(`recognizes the released text of ${code}, and not an unrelated one`, () => {
      expect(hasMessageCode({ message: text }, code)).to.equal(true);
      expect(readMessageValues(text, code)).to.deep.equal(values);
      expect(hasMessageCode({ message: "unhealthy container" }, code)).to.equal(false);
    });
  }

  it("decides by the code alone if there is one", () => {
    expect(hasMessageCode({ code: "no-leader", message: "reworded" }, "no-leader")).to.equal(true);
    const quoted = { code: "bad-request", message: NO_LEADER_MESSAGE };
    expect(hasMessageCode(quoted, "no-leader")).to.equal(false);
  });

  it("finds the ports of a warning without a code", () => {
    const [closed = ""] = RELEASED["partly-listening"];
    const [wrong = ""] = RELEASED["wrong-address"];
    const warnings = [closed, wrong, wrong.replace("0.0.0.0", "127.0.0.1"), "stopped"];
    expect(warnings.map(readWarningPorts)).to.deep.equal([[81, 82], [3000, 8000], [], []]);
  });

  it("finds the nodes to start in a remedy only if the problem lists none", () => {
    const remedy = "skein start w1 w2; free some space on w3";
    expect(readNodesToStart({ remedy })).to.deep.equal(["w1", "w2"]);
    expect(readNodesToStart({ remedy, nodesToStart: ["w4"] })).to.deep.equal(["w4"]);
    expect(readNodesToStart({ remedy: "skein doctor" })).to.deep.equal([]);
  });

  it("carries a code in a link's close reason", () => {
    const closed = parseCloseReason(formatLinkRejection("reworded"));
    expect(closed).to.deep.equal({ code: "link-rejected", message: "reworded" });
    expect(parseCloseReason("closed")).to.deep.equal({ message: "closed" });
  });
});
