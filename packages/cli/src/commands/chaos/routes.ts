/** Decides through which replicas the writes go, and which of their failures count. Pure. */
import { type Sample, STEADY_SAMPLES } from "./outcome.ts";

/** So many writes to one replica show whether it takes them. */
const REPLICA_SAMPLES = 2;

/** Where one run of a command goes. */
export interface Route {
  /** Undefined for the balanced URL. */
  readonly replica: string | undefined;
  /** `$SKEIN_ADDRESS`. Undefined if no service publishes a port. */
  readonly address: string | undefined;
}

/** One published port of a service. */
export interface Entry {
  readonly service: string;
  readonly balanced: Route;
  /** Those that have an address. */
  readonly replicas: readonly Route[];
  /** A cut then leaves no replica on the majority's side. */
  readonly isOnOneNode?: boolean;
}

export interface WritePlan {
  /** With the balanced URL, if that is needed to see an outage and the write works through it. */
  readonly routes: readonly Route[];
  /** Some replicas refuse writes without a fault. Which ones they are changes with a failover. */
  readonly hasStandbys: boolean;
}

export function hasBalancedRoute({ routes }: WritePlan): boolean {
  return routes.some(({ replica }) => replica === undefined);
}

/** True if a failed write to a replica is no outage by itself. */
export function mayReplicaFail(plan: WritePlan, isHit: boolean): boolean {
  return isHit || plan.hasStandbys || hasBalancedRoute(plan);
}

function listEndedWrites(samples: readonly Sample[], route: Route): readonly Sample[] {
  return samples.filter(
    ({ isWrite, replica, endedAt }) => isWrite && replica === route.replica && endedAt,
  );
}

/** Whether every route has had enough writes without a fault for `planWrites`. */
export function isEveryRouteTried(samples: readonly Sample[], routes: readonly Route[]): boolean {
  // The balanced URL must have had the time to meet a standby.
  const hasRefusal = samples.some(({ replica, error }) => replica && error);
  const balancedSamples = STEADY_SAMPLES * (hasRefusal ? routes.length : 1);
  return routes.every((route) => {
    const own = listEndedWrites(samples, route);
    const needed = route.replica === undefined ? balancedSamples : REPLICA_SAMPLES;
    return own.length >= needed || own.some(({ error }) => error);
  });
}

/** Returns the error that shows that the writes do not work without a fault. */
export function findWriteError(
  samples: readonly Sample[],
  routes: readonly Route[],
): string | undefined {
  const tried = routes.map((route) => {
    const own = listEndedWrites(samples, route);
    const error = own.find((sample) => sample.error)?.error;
    return { ...route, error, hasSuccess: own.some((sample) => !sample.error) };
  });
  // A standby refuses every write.
  const flaky = tried.find(({ replica, error, hasSuccess }) => replica && error && hasSuccess);
  if (flaky) return flaky.error;
  return tried.every(({ error }) => error) ? tried[0]?.error : undefined;
}

/** Drops the balanced URL if a write has failed through it. The error is that write's. */
export function planWrites(
  samples: readonly Sample[],
  routes: readonly Route[],
): { readonly plan: WritePlan; readonly balancedError: string | undefined } {
  const failed = samples.filter(({ isWrite, error }) => isWrite && error);
  const balancedError = failed.find(({ replica }) => replica === undefined)?.error;
  const plan = {
    routes: routes.filter(({ replica }) => replica !== undefined || balancedError === undefined),
    hasStandbys: failed.some(({ replica }) => replica !== undefined),
  };
  return { plan, balancedError };
}

/** Names a replica that must take writes again before the app has recovered. */
export function findSilentReplica(samples: readonly Sample[], plan: WritePlan): string | undefined {
  if (mayReplicaFail(plan, false)) return undefined;
  for (const route of plan.routes) {
    const last = listEndedWrites(samples, route).at(-1);
    if (last && !last.error && !last.isCutOff) continue;
    return `${route.replica} takes no writes${last?.error ? `: ${last.error}` : ""}`;
  }
  return undefined;
}
