/** All planted bugs, grouped by the component that they are planted in. */
import { CLOCK_BUGS } from "./clock-bugs.ts";
import {
  AGENT_BUGS,
  DISPATCHER_BUGS,
  PROPOSAL_BUGS,
  REMOVAL_BUGS,
  TIMEOUT_BUGS,
} from "./cluster-bugs.ts";
import { DEPLOYMENT_BUGS } from "./deployment-bugs.ts";
import { MEMBERSHIP_BUGS } from "./membership-bugs.ts";
import { ORCHESTRATOR_BUGS } from "./orchestrator-bugs.ts";
import type { PlantedBug } from "./planted-bug.ts";
import { RAFT_BUGS } from "./raft-bugs.ts";
import { SET_BUGS } from "./set-bugs.ts";
import { STORE_BUGS, WAL_BUGS } from "./storage-bugs.ts";
import { VOLUME_BUGS } from "./volume-bugs.ts";

export const PLANTED_BUGS: readonly {
  readonly area: string;
  readonly bugs: readonly PlantedBug[];
}[] = [
  { area: "raft", bugs: RAFT_BUGS },
  { area: "membership", bugs: MEMBERSHIP_BUGS },
  { area: "removal", bugs: REMOVAL_BUGS },
  { area: "write-ahead log", bugs: WAL_BUGS },
  { area: "store", bugs: STORE_BUGS },
  { area: "proposals", bugs: PROPOSAL_BUGS },
  { area: "dispatcher", bugs: DISPATCHER_BUGS },
  { area: "agent", bugs: AGENT_BUGS },
  { area: "timeouts", bugs: TIMEOUT_BUGS },
  { area: "orchestrator", bugs: ORCHESTRATOR_BUGS },
  { area: "clocks", bugs: CLOCK_BUGS },
  { area: "deployments", bugs: DEPLOYMENT_BUGS },
  { area: "volumes", bugs: VOLUME_BUGS },
  { area: "volume sets", bugs: SET_BUGS },
];
