/** Names the replicas and the sides of a cut that the writes and the lists did not reach. Pure. */
import { formatList } from "@skein/dashboard/model/format";
import { listInjected, type Trial } from "./outcome.ts";
import { isMember } from "./plan.ts";

/** A service, or one of its ports, about which the run proves little. */
export interface Untested {
  readonly service: string;
  readonly port?: number;
  readonly cause: string;
  readonly remedy: string;
}

export interface Reach {
  /** The services whose replicas the two commands reach one by one. */
  readonly writeService: string | undefined;
  readonly listService: string | undefined;
  /** The services with a published TCP port. */
  readonly published: readonly string[];
  /** The replicas that the list is run for. */
  readonly listed: readonly string[];
  /** How a command or a function that reaches no replica can be changed. */
  readonly remedy: string;
}

type Gap = Omit<Untested, "service">;

export function listUnreached(
  service: string,
  reach: Reach,
  trials: readonly Trial[],
): readonly Untested[] {
  const gaps = [
    ...listUnwritten(service, reach, trials),
    ...listUnlisted(service, reach, trials),
    ...listMissedSides(service, reach, trials),
  ];
  return gaps.map((gap) => ({ service, ...gap }));
}

function listReplicas(service: string, trials: readonly Trial[]): readonly string[] {
  const own = trials.flatMap(({ tasks }) => tasks.filter((task) => task.service === service));
  return [...new Set(own.map(({ name }) => name))].sort();
}

function listUnwritten(service: string, reach: Reach, trials: readonly Trial[]): readonly Gap[] {
  const replicas = listReplicas(service, trials);
  if (reach.writeService !== service) {
    const isCandidate = reach.writeService === undefined && reach.published.includes(service);
    const cause = "the writes may not reach every replica";
    return isCandidate && replicas.length > 1 ? [{ cause, remedy: reach.remedy }] : [];
  }

  const writes = trials.flatMap(({ traffic }) => traffic.samples.filter((each) => !each.isAstray));
  const reached = new Set(writes.map(({ replica }) => replica));
  const taken = new Set(
    writes.flatMap((each) => (each.endedAt && !each.error ? each.replica : [])),
  );
  const missed = replicas.filter((name) => !reached.has(name));
  // Only a replica that has data of its own is likely to be a standby.
  const isStandby = (name: string): boolean =>
    trials.some(({ tasks }) => tasks.some((task) => task.name === name && isMember(task, tasks)));
  const refusing = replicas.filter(
    (name) => reached.has(name) && !taken.has(name) && !isStandby(name),
  );
  return [
    ...buildGap(missed, (names) => ({
      cause: `no write is known to have reached ${names}`,
      remedy: `Run every replica on this machine. ${reach.remedy}`,
    })),
    ...buildGap(refusing, (names) => ({
      cause: `${names} acknowledged no write`,
      remedy: `That is normal for a standby. Otherwise see skein logs ${service}.`,
    })),
  ];
}

function listUnlisted(service: string, reach: Reach, trials: readonly Trial[]): readonly Gap[] {
  const replicas = listReplicas(service, trials);
  if (reach.listService === service) {
    const unchecked = new Set(trials.flatMap(({ writes }) => writes?.unchecked ?? []));
    const missed = replicas.filter((name) => unchecked.has(name) || !reach.listed.includes(name));
    return buildGap(missed, (names) => ({
      cause: `the data of ${names} was not checked after every fault`,
      remedy: "Give a list that works on every replica.",
    }));
  }

  const cause = "its replicas were not listed one by one";
  if (reach.listService === undefined && reach.published.includes(service)) {
    return replicas.length > 1 ? [{ cause, remedy: reach.remedy }] : [];
  }
  const hasMembers = trials.some(({ tasks }) =>
    tasks.some((task) => task.service === service && isMember(task, tasks)),
  );
  return hasMembers ? [{ cause, remedy: "Publish its port, and let the list use that." }] : [];
}

function listMissedSides(service: string, reach: Reach, trials: readonly Trial[]): readonly Gap[] {
  const nodes = trials.flatMap((trial) => {
    const reached = trial.traffic.samples.filter(({ isCutOff, isAstray }) => isCutOff && !isAstray);
    return listInjected(trial)
      .filter((fault) => fault.kind === "cut-node" && fault.service === service)
      .filter(({ tasks }) => !tasks.some(({ name }) => reached.some((s) => s.replica === name)))
      .map(({ target }) => target);
  });
  const { writeService } = reach;
  return buildGap([...new Set(nodes)].sort(), (names) => ({
    cause: `no write went to the side that was cut off (${names})`,
    remedy: writeService ? `Run a replica of ${writeService} on every node.` : reach.remedy,
  }));
}

function buildGap(names: readonly string[], build: (names: string) => Gap): readonly Gap[] {
  return names.length > 0 ? [build(formatList(names))] : [];
}
