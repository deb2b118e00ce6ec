import { expect } from "chai";
import {
  formatLinkRejection,
  hasMessageCode,
  isWrongPassphrase,
  parseCloseReason,
  readMessageValues,
  readWarningPorts,
} from "./message-codes.ts";

type StoredCode = Parameters<typeof readMessageValues>[1];

/** Texts as releases stored them, with the values that each names. Never change these. */
const RELEASED: Record<StoredCode, readonly string[]> = {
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
  silent: ["silent for 3 s"],
  stopped: ["worker was stopped"],
  "node-shut-down": ["node shut down"],
  "missed-deadline": ["at the update's deadline: not in rotation"],
  unhealthy: [
    "unhealthy: 3 checks failed in a row: no\nanswer",
    ...["unhealthy: 3 checks failed in a row: ", "no\nanswer"],
  ],
  "machine-lost": ["task: non-zero exit (137): its machine went off"],
  "restarted-locally": ["restarted by its node without a leader after exit code 1"],
  "stopped-locally": ["its local node was stopped"],
  drained: ["node worker-1 is drained", "worker-1"],
  "keeps-exiting": ["its worker keeps exiting: no space left on device"],
  "manual-rollback": ["rolled back to 3"],
  "partial-rollback": ["returned to 1, except shop_db, shop_web"],
  "went-forward": ["went forward to 2"],
  "one-command": ["skein service update --publish-rm 80 --publish-add 80:3000 web"],
  "wrong-passphrase": [
    "Cannot use the destination: on manager-1, the passphrase does not open /srv/backups",
  ],
  "standby-unlisted": ["the node expects no snapshots of this volume from here"],
  "port-unserved": ["127.0.0.1:80 is not served: nginx listens there", "127.0.0.1:80"],
  "member-dead": ["member is dead"],
  "manager-link-closed": ["manager link closed"],
  "raft-role": ["raft role"],
  "stays-removed": ["it was removed by hand during the deployment"],
};

describe("message codes", () => {
  for (const [name, [text = "", ...values]] of Object.entries(RELEASED)) {
    const code = name as StoredCode;
    it(`recognizes the released text of ${code}, and not an unrelated one`, () => {
      expect(hasMessageCode({ message: text }, code)).to.equal(true);
      expect(readMessageValues(text, code)).to.deep.equal(values);
      expect(hasMessageCode({ message: "unhealthy container" }, code)).to.equal(false);
    });
  }

  it("decides by the code alone if there is one", () => {
    expect(hasMessageCode({ code: "no-leader", message: "reworded" }, "no-leader")).to.equal(true);
    const quoted = { code: "start-failed", message: "task: non-zero exit (1)" };
    expect(hasMessageCode(quoted, "non-zero-exit")).to.equal(false);
  });

  it("takes the output of a health check for no other text", () => {
    for (const [code, [text]] of Object.entries(RELEASED)) {
      const message = `unhealthy: 3 checks failed in a row: ${text}`;
      expect(hasMessageCode({ message }, code as StoredCode), code).to.equal(code === "unhealthy");
    }
  });

  it("finds the ports of a warning without a code", () => {
    const [closed = ""] = RELEASED["partly-listening"];
    const [wrong = ""] = RELEASED["wrong-address"];
    const warnings = [closed, wrong, wrong.replace("0.0.0.0", "127.0.0.1"), "stopped"];
    expect(warnings.map(readWarningPorts)).to.deep.equal([[81, 82], [3000, 8000], [], []]);
  });

  it("finds a wrong passphrase by its code, or behind the general code of 0.17.0", () => {
    const [message = ""] = RELEASED["wrong-passphrase"];
    expect(isWrongPassphrase({ code: "wrong-passphrase", message: "reworded" })).to.equal(true);
    expect(isWrongPassphrase({ code: "backup-destination", message })).to.equal(true);
    expect(isWrongPassphrase({ code: "backup-destination", message: "full" })).to.equal(false);
    expect(isWrongPassphrase({ code: "bad-request", message })).to.equal(false);
  });

  it("carries a code in a link's close reason", () => {
    const closed = parseCloseReason(formatLinkRejection("reworded"));
    expect(closed).to.deep.equal({ code: "link-rejected", message: "reworded" });
    expect(parseCloseReason("closed")).to.deep.equal({ message: "closed" });
  });
});
