/** Asks whether a node's identity runs on another machine (docs/internals/trust.md). */
import type { Clock } from "../io/clock.ts";
import type { DialTarget, Link, LinkAcceptor, LinkCloseInfo, Network } from "../io/network.ts";
import { parseNodeHost } from "../relay/node-address.ts";
import { decode, encode } from "../wire/codec.ts";
import {
  formatIdentityQuestion,
  type IdentityAnswer,
  type IdentityQuestion,
  identityAnswerSchema,
  type NodeMachine,
  parseIdentityQuestion,
} from "../wire/identity-messages.ts";

/** The longest wait for an answer. It covers a manager's own dial to a silent machine. */
export const IDENTITY_ANSWER_MS_MAX = 5000;
/**
 * A node that starts at its previous address waits only this long for silent managers. It has most
 * likely rebooted, and its peers check it again when it dials them.
 */
export const IDENTITY_REBOOT_MS_MAX = 1000;

/**
 * A running machine whose address changed must be back before the leader marks its node down, so
 * its old address gets only this long to accept a connection. A kernel does that even under load.
 */
const OLD_ADDRESS_CONNECT_MS = 500;

export interface IdentityCheckDeps {
  readonly network: Pick<Network, "dial">;
  readonly clock: Pick<Clock, "after">;
}

/** The machine that ran an identity last, as far as it is known. */
export interface IdentityHolder {
  /** Empty if it is not known. */
  readonly hostKey: string;
  /** Its control address, which may name a relay. */
  readonly address: string;
  readonly dataAddress?: string | undefined;
}

export type IdentityCheckResult = IdentityAnswer & {
  /** Why no answer came. */
  readonly failure?: LinkCloseInfo["kind"];
};

type Done = (result: IdentityCheckResult) => void;

/** Asks the machine itself. While its worker restarts, its data plane may still answer. */
export function askHolder(
  deps: IdentityCheckDeps,
  question: IdentityQuestion,
  { hostKey, address, dataAddress }: IdentityHolder,
  done: Done,
): void {
  const { nodeId: expect, machine } = question;
  const query = formatIdentityQuestion(question);
  const isSameBoot = hostKey === machine.hostKey;
  const limit = isSameBoot && { connectTimeoutMs: OLD_ADDRESS_CONNECT_MS };
  request(deps, { address, path: "/identity", query, expect, ...limit }, (result) => {
    const isElsewhere = !isSameBoot && parseNodeHost(address) !== parseNodeHost(machine.address);
    if (result.failure !== "refused" || !isElsewhere || dataAddress === undefined) {
      return done(result);
    }
    request(deps, { address: dataAddress, path: "/identity", query, expect }, done);
  });
}

/**
 * Adds `/identity` to a data plane's port. A data plane can outlive a change of its node's address,
 * so it objects only to another boot or network namespace.
 */
export function withDataPlaneAnswer(network: Network, self: NodeMachine): Network {
  const answer: LinkAcceptor = (_peer, query) => {
    const question = parseIdentityQuestion(query);
    if (question === undefined) return "malformed identity question";
    const isOther = question.machine.hostKey !== self.hostKey;
    const bytes = encode((isOther ? { usedAt: self.address } : {}) satisfies IdentityAnswer);
    const ignore = (): void => undefined;
    return { opened: (link) => void link.send(bytes), message: ignore, closed: ignore };
  };
  return {
    listen: (address, accept, ready) =>
      network.listen(address, { ...accept, "/identity": answer }, ready),
    dial: (target, receiver) => network.dial(target, receiver),
  };
}

/**
 * Asks the previous machine and all managers at once. Any of them can refuse this machine. It is
 * accepted once a manager has agreed and the previous machine has not objected, or nobody answers.
 */
export function checkOwnIdentity(
  deps: IdentityCheckDeps,
  question: IdentityQuestion,
  { previous, managers }: { previous: IdentityHolder; managers: readonly string[] },
  done: (usedAt: string | undefined) => void,
): void {
  const hasMoved = previous.address !== question.machine.address;
  let waiting = managers.length + 1;
  let awaitsPrevious = hasMoved;
  let hasAgreed = false;
  let isOver = false;
  const finish = (usedAt?: string): void => {
    if (isOver) return;
    isOver = true;
    timer.cancel();
    done(usedAt);
  };
  const limitMs = hasMoved ? IDENTITY_ANSWER_MS_MAX : IDENTITY_REBOOT_MS_MAX;
  const timer = deps.clock.after(limitMs, () => finish());
  const answered = ({ usedAt }: IdentityCheckResult): void => {
    waiting -= 1;
    if (usedAt !== undefined || waiting === 0 || (hasAgreed && !awaitsPrevious)) finish(usedAt);
  };
  askHolder(deps, question, previous, (result) => {
    awaitsPrevious = false;
    answered(result);
  });
  const query = formatIdentityQuestion(question);
  for (const address of managers) {
    request(deps, { address, path: "/identity", query, expectRole: "manager" }, (result) => {
      hasAgreed ||= result.failure === undefined;
      answered(result);
    });
  }
}

/** Calls `done` once. */
function request({ network, clock }: IdentityCheckDeps, target: DialTarget, done: Done): void {
  let link: Link | undefined;
  let isOver = false;
  const finish: Done = (result) => {
    if (isOver) return;
    isOver = true;
    timer.cancel();
    if (link === undefined) dial.cancel();
    else link.close("identity check done");
    done(result);
  };
  const timer = clock.after(IDENTITY_ANSWER_MS_MAX, () => finish({ failure: "timeout" }));
  const dial = network.dial(target, {
    opened: (opened) => {
      link = opened;
    },
    message: (bytes) => {
      const answer = decode(identityAnswerSchema, bytes);
      finish(answer.ok ? answer.value : { failure: "protocol" });
    },
    closed: ({ kind }) => finish({ failure: kind }),
  });
}
