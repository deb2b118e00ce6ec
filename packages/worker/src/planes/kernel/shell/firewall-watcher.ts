/** Runs ../firewall-check.ts, with the probe of `skein doctor`. */
import type { MachineFault } from "@skein/common/model/machine-fault";
import { explainTaskTraffic } from "@skein/common/preflight/firewall";
import { findFirewall, probeTaskTraffic } from "@skein/common/system/preflight/firewall-probe";
import { readHostFacts } from "@skein/common/system/preflight/read-host";
import { FirewallCheck, parseForwardCounts } from "../firewall-check.ts";
import type { NftRuleTable } from "./rule-table.ts";

export class FirewallWatcher {
  readonly #rules: NftRuleTable;
  readonly #check = new FirewallCheck();

  constructor(rules: NftRuleTable) {
    this.#rules = rules;
  }

  faults(): readonly MachineFault[] {
    return this.#check.faults();
  }

  async poll(): Promise<void> {
    this.#check.count(parseForwardCounts(await this.#rules.listCounters()));
    if (!this.#check.isProbeDue(performance.now())) return;

    const failures: MachineFault[] = [];
    const dropped = await probeTaskTraffic((failure) => failures.push(failure));
    if (failures.length > 0) return this.#check.postpone(performance.now());

    const fault = dropped.forwarded
      ? explainTaskTraffic(readHostFacts(), await findFirewall(), dropped)
      : undefined;
    this.#check.probed(performance.now(), fault);
  }
}
