/** Bugs planted in what a second command does to a running deployment. */
import type { PlantedBug } from "./planted-bug.ts";

const STACK = "packages/manager/src/api/stack";
const LEADER = "packages/manager/src/leader";
const hunt = { kind: "deployment simulator", seeds: 60 } as const;

export const DEPLOYMENT_BUGS: readonly PlantedBug[] = [
  {
    name: "a restart or an update by hand ends the trial",
    edits: [
      {
        file: `${STACK}/direct-updates.ts`,
        from: "...continueTrial(service, change)",
        to: "...(void continueTrial, {})",
      },
    ],
    why: "a restart during an incident gives the bad version to every replica",
    hunt,
  },
  {
    name: "a repeated stack rollback undoes the one that still runs",
    edits: [
      {
        file: `${STACK}/repeats.ts`,
        from: 'if (last.outcome === "deploying") return "running";',
        to: "",
      },
    ],
    why: "two people who answer one alert bring the bad version back",
    hunt,
  },
  {
    name: "a repeated service rollback undoes the one that still runs",
    edits: [
      {
        file: `${STACK}/repeats.ts`,
        from: '? "running" : "finished"',
        to: '? "finished" : "finished"',
      },
    ],
    why: "a rollback that is run again after Ctrl-C brings the bad version back",
    hunt,
  },
  {
    name: "a superseded deployment is no longer supervised",
    edits: [
      {
        file: `${LEADER}/deployments/phases.ts`,
        from: 'step.kind === "wait" ? observeSuperseded(state) : undefined',
        to: "step.kind === undefined ? observeSuperseded(state) : undefined",
      },
    ],
    why: "a bad version stays for as long as the next deployment's migration runs",
    hunt,
  },
  {
    name: "a renamed service is removed before its successor may start",
    edits: [
      {
        file: `${STACK}/plan-order.ts`,
        from: "successors.some((row) => this.#findHold(row) === undefined)",
        to: "successors.length > 0",
      },
    ],
    why: "the site is closed throughout the migration",
    hunt,
  },
  {
    name: "a renamed singleton does not take the place of the old one",
    edits: [
      {
        file: `${LEADER}/orchestrator/handover.ts`,
        from: "if (isSingleton(old) && gains(isSingleton)) return true;",
        to: "",
      },
    ],
    why: "the singleton runs under both names until the deployment has succeeded",
    hunt,
  },
];
