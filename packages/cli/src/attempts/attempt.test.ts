import { expect } from "chai";
import {
  ATTEMPT_AGE_MS_MAX,
  type Attempt,
  findFruitlessAttempt,
  type RollbackSubject,
} from "./attempt.ts";

const NOW = 10 * ATTEMPT_AGE_MS_MAX;
const STACK: RollbackSubject = { clusterId: "prod", stack: "shop", serviceNames: [] };
const MEMBER: RollbackSubject = { ...STACK, serviceNames: ["shop_web", "id1"] };
const SERVICE: RollbackSubject = { clusterId: "prod", stack: undefined, serviceNames: ["web"] };

const refused = { result: "unaccepted" } as const;
const changed = { result: "changed" } as const;
const unchanged = { result: "unchanged" } as const;
const web = { kind: "service", name: "web" } as const;
const anyName = { name: undefined };
const anyCluster = { clusterId: undefined };

type Step = Partial<Attempt> & Pick<Attempt, "result">;

/** The steps are a millisecond apart, oldest first. The order of the files must not matter. */
function isStopped(steps: readonly Step[], subject = STACK): boolean {
  const attempts = steps.map(
    (step, index): Attempt => ({
      kind: "stack",
      name: "shop",
      clusterId: "prod",
      at: NOW - steps.length + index,
      ...step,
    }),
  );
  const found = findFruitlessAttempt(attempts, subject, NOW);
  expect(findFruitlessAttempt(attempts.toReversed(), subject, NOW)).to.equal(found);
  return found !== undefined;
}

type Cases = Readonly<Record<string, readonly [readonly Step[], RollbackSubject?]>>;

const STOPS: Cases = {
  "a refusal": [[changed, refused]],
  "a refusal almost an hour ago": [[{ ...refused, at: NOW - ATTEMPT_AGE_MS_MAX + 1 }]],
  "a refusal in the same millisecond as a change": [
    [
      { ...refused, at: NOW },
      { ...changed, at: NOW },
    ],
  ],
  "a failure before the name was known": [[changed, { ...refused, ...anyName }]],
  "a failure before the cluster was known": [[changed, { ...refused, ...anyCluster }]],
  "a refusal, if the rollback's cluster is unknown": [[refused], { ...STACK, ...anyCluster }],
  "a refusal and a change of another stack": [[refused, { ...changed, name: "blog" }]],
  "a refusal and a change on another cluster": [[refused, { ...changed, clusterId: "test" }]],
  "a refusal and a change on an unknown cluster": [[refused, { ...changed, ...anyCluster }]],
  "a refusal and a change of one service": [
    [refused, { ...changed, kind: "service", name: "shop_web" }],
  ],
  "a change, a clock that was set back, and a refusal": [[{ ...changed, at: NOW + 9 }, refused]],
  "a refusal and a clock that was set back": [[{ ...refused, at: NOW + 9 }]],
  "unchanged files": [[unchanged]],
  "unchanged files, whose change is an hour old": [
    [{ ...changed, at: NOW - ATTEMPT_AGE_MS_MAX }, unchanged],
  ],
  "a refusal of the service's stack": [[refused], MEMBER],
  "a refused update": [[{ ...refused, ...web }], SERVICE],
  "a refused update by ID": [[{ ...refused, kind: "service", name: "id1" }], MEMBER],
  "an update that was rolled back": [[{ ...web, result: "undone" }], SERVICE],
};

const GOES_ON: Cases = {
  "no attempt": [[]],
  "a change": [[changed]],
  "a refusal an hour ago": [[{ ...refused, at: NOW - ATTEMPT_AGE_MS_MAX }]],
  "a refusal and a change": [[refused, changed]],
  "a failure of anything anywhere, and a change": [
    [{ ...refused, ...anyName, ...anyCluster }, changed],
  ],
  "a refusal of another stack": [[{ ...refused, name: "blog" }]],
  "a refusal on another cluster": [[{ ...refused, clusterId: "test" }]],
  "a failure without a name on another cluster": [[{ ...refused, ...anyName, clusterId: "test" }]],
  "a refused update of a service with the stack's name": [[{ ...refused, kind: "service" }]],
  "a job that ran twice": [[changed, unchanged]],
  "a refusal, and a return to the files of the last change": [[changed, refused, unchanged]],
  "a failure of any stack, for a service outside stacks": [[{ ...refused, ...anyName }], SERVICE],
  "a refused update and a change of the service's stack": [
    [{ ...refused, kind: "service", name: "shop_web" }, changed],
    MEMBER,
  ],
};

describe("a rollback without --to", () => {
  for (const [name, [steps, subject]] of Object.entries(STOPS))
    it(`stops after ${name}`, () => expect(isStopped(steps, subject)).to.equal(true));
  for (const [name, [steps, subject]] of Object.entries(GOES_ON))
    it(`goes on after ${name}`, () => expect(isStopped(steps, subject)).to.equal(false));
});
