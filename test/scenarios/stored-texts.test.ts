/** Below command version 16, these texts are the only record of a cause. Never change them. */
import { LOCAL_RESTART_PREFIX, MACHINE_LOST_SUFFIX } from "@skein/common/model/task";
import { KEEPS_EXITING } from "@skein/manager/leader/link-faults";
import { MISSED_DEADLINE_PREFIX } from "@skein/manager/leader/orchestrator/update-phase";
import { LOCAL_STOP_REASON } from "@skein/manager/leader/scheduler/local-stop";
import { expect } from "chai";

describe("texts that released nodes store and decide by", () => {
  it("keep their wording", () => {
    expect(LOCAL_RESTART_PREFIX).to.equal("restarted by its node without a leader");
    expect(MACHINE_LOST_SUFFIX).to.equal("its machine went off");
    expect(KEEPS_EXITING).to.equal("its worker keeps exiting: ");
    expect(MISSED_DEADLINE_PREFIX).to.equal("at the update's deadline: ");
    expect(LOCAL_STOP_REASON).to.equal("its local node was stopped");
  });
});
