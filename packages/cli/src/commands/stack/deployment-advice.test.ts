import type { ApiService } from "@skein/common/api/objects";
import type { DeploymentFailure, UndoRow } from "@skein/common/model/stack";
import { expect } from "chai";
import { describeFailure, describeSuccess, type FailedDeployment } from "./deployment-advice.ts";

const ANSWERS = { state: "answers", seen: "0 of 8 requests failed" } as const;
const FAILS = { state: "fails", seen: "8 of 8 requests failed" } as const;
const UNSEEN = { state: "unseen", seen: "no responses from the site, or only 4xx" } as const;

const BACK: UndoRow = { service: "worker", action: "returned" };
const KEPT: UndoRow = { service: "web", action: "stayed", reason: "it works", isKept: true };
const WROTE: UndoRow = { service: "web", action: "stayed", reason: "it wrote", hasWritten: true };

const BACK_LINE = "  worker is back on its previous version";
const RAN_LINE = "  migrate ran, and its changes to data are not undone";
const KEPT_ADVICE =
  "The previous version of web may no longer work with the data or settings. " +
  "To go back anyway, run: skein stack rollback --to 4 s";
const WROTE_LINES = [
  "Cannot",
  "Stack s was not rolled back:",
  "  web stays on the new version: it wrote",
  "If it is safe for web to go back, run: skein stack rollback s",
  "If the volumes of web hold only uploads or static files, set " +
    "deploy.update_config.failure_action: rollback to roll back automatically next time.",
];
const ANYWAY =
  "To deploy it anyway, as for a maintenance page or a new login, " +
  "set deploy.update_config.monitor: 0s";
const LOGS = "To see all its output, run: skein logs worker";

function service(Name: string, more: object = {}): ApiService {
  return { Spec: { Name }, ...more } as ApiService;
}

type Case = [string, Partial<DeploymentFailure>, Partial<FailedDeployment>, string[]];

const FAILURES: readonly Case[] = [
  [
    "everything went back, so a rollback would do nothing",
    { undo: [BACK, { service: "new", action: "removed" }], cause: "trial" },
    { site: ANSWERS, requests: { requests: 412, failures: 38 } },
    [
      "Cannot",
      "Stack s was rolled back:",
      BACK_LINE,
      "  new was new, and is removed",
      "The site answers: 0 of 8 requests failed.",
      "During the whole deployment, 38 of 412 requests failed.",
      `${ANYWAY} for worker.`,
    ],
  ],
  [
    "a migration ran, and an undone version had served",
    {
      undo: [
        { service: "migrate", action: "returned", isJob: true, hasServed: true },
        { service: "seed", action: "returned", isJob: true },
        { ...BACK, hasServed: true },
      ],
    },
    {},
    [
      "Cannot",
      "Stack s was rolled back:",
      RAN_LINE,
      "  seed did not run, and is back on its previous version",
      BACK_LINE,
      "The undone version of worker had served requests. " +
        "Data written meanwhile may be in the new place or format.",
    ],
  ],
  [
    "only --to takes back a kept service",
    { undo: [{ service: "migrate", action: "ran" }, KEPT, BACK] },
    { site: UNSEEN },
    [
      "Cannot",
      "Stack s was partly rolled back:",
      RAN_LINE,
      "  web stays on the new version: it works",
      BACK_LINE,
      "Skein cannot tell whether the site is down. Check it now.",
      KEPT_ADVICE,
    ],
  ],
  [
    "a removed service stays removed",
    {
      undo: [
        { service: "old", action: "stayed", reason: "it was removed by hand", isRemoved: true },
      ],
    },
    {},
    [
      "Cannot",
      "Stack s was not rolled back:",
      "  old stays removed: it was removed by hand",
      "If it is safe for old to go back, run: skein stack rollback s",
    ],
  ],
  [
    "a written volume puts the site first",
    { undo: [WROTE] },
    { site: FAILS },
    ["The site is down: 8 of 8 requests failed.", ...WROTE_LINES],
  ],
  [
    "a written volume puts the site first, also if it was not watched",
    { undo: [WROTE] },
    {},
    ["Skein cannot tell whether the site is down. Check it now.", ...WROTE_LINES],
  ],
  [
    "the stack went forward again",
    { undo: [KEPT], wentForward: true },
    {},
    [
      "Cannot",
      "The site did worse after the automatic rollback, so stack s went forward again:",
      "  web stays on the new version: it works",
      KEPT_ADVICE,
    ],
  ],
  [
    "the previous version does not come up",
    { undo: [BACK] },
    { stuck: "It crashed" },
    [
      "Cannot",
      "Stack s was rolled back:",
      BACK_LINE,
      "The previous version has not come up. It crashed",
    ],
  ],
  [
    "the command stopped waiting",
    { undo: [BACK] },
    { end: "supervised" },
    [
      "Cannot",
      "Stack s is being rolled back:",
      BACK_LINE,
      "The cluster has not finished, so this may change. Run: skein status",
    ],
  ],
  [
    "a later revision makes the rest out of date",
    { undo: [WROTE] },
    { end: "replaced" },
    ["Cannot", "A later revision has replaced this one. Run: skein stack history s"],
  ],
  [
    "the site failed, without an automatic rollback",
    { cause: "site" },
    {
      site: FAILS,
      changed: [
        service("worker", { UpdateStatus: { State: "completed" } }),
        service("migrate", { JobStatus: {}, ServiceStatus: { CompletedTasks: 1 } }),
        service("web", { UpdateStatus: { State: "paused" } }),
      ],
    },
    [
      "Cannot",
      "The stack had no automatic rollback:",
      RAN_LINE,
      "  web has paused its update to the new version",
      "  worker is on the new version",
      "The site is down: 8 of 8 requests failed.",
      LOGS,
      "To roll back to revision 4, run: skein stack rollback s",
      `${ANYWAY} for the changed services.`,
    ],
  ],
  [
    "a change is held",
    {},
    { changed: [service("web", { HeldChange: {} })] },
    [
      "Cannot",
      "The deployment is held, and the previous version of web keeps running.",
      LOGS,
      "To cancel the deployment, run: skein stack rollback s",
    ],
  ],
  [
    "a first deployment has nothing to go back to",
    {},
    { target: undefined, changed: [service("web"), service("worker")] },
    ["Cannot", "The rollouts of the stack's other services go on.", LOGS],
  ],
];

describe("the last lines of a failed deployment", () => {
  for (const [title, fields, more, lines] of FAILURES) {
    it(title, () => {
      const failure = { service: "worker", reason: "exit 1", ...fields };
      const failed = { stack: "s", failure, headline: "Cannot", target: 4, ...more };
      expect(describeFailure(failed)).to.deep.equal(lines);
    });
  }
});

describe("the last line of a deployment that succeeded", () => {
  const checked = { name: "web", hasHealthCheck: true };
  const unchecked = { name: "worker", hasHealthCheck: false };
  const CASES = [
    [ANSWERS, [], /^The site answers: 0 of 8 requests failed\.$/],
    [FAILS, [], /^warning: the site fails, .*: 8 of 8 requests failed$/],
    [UNSEEN, [checked, unchecked], /no responses.* and health checks\. .*check to worker\.$/],
    [UNSEEN, [unchecked], /no responses.*, or only 4xx, .* only crashes\. .*check to worker\.$/],
    [UNSEEN, [checked], /no responses.* judged crashes and health checks\.$/],
    [UNSEEN, [], /no responses.* only crashes\.$/],
  ] as const;
  for (const [site, changed, pattern] of CASES) {
    it(`matches ${pattern}`, () => expect(describeSuccess(site, changed)).to.match(pattern));
  }
});
