/** Asks the managers' `/service-ids` which services have certain names. */
import type { Clock } from "@skein/common/io/clock";
import type { Network } from "@skein/common/io/network";
import { decode, encode } from "@skein/common/wire/codec";
import {
  SERVICE_ID_NAMES_MAX,
  serviceIdResponseSchema,
} from "@skein/common/wire/service-id-messages";

/** How long a node waits for one manager's response, before it asks the next. */
const SERVICE_IDS_TIMEOUT_MS = 10_000;

export interface ServiceIdDeps {
  readonly network: Pick<Network, "dial">;
  readonly clock: Clock;
  readonly managers: () => readonly string[];
}

type ServiceIds = ReadonlyMap<string, string>;

/** The ID of each name that a service has. Undefined without a leader. */
export async function fetchServiceIds(
  deps: ServiceIdDeps,
  names: readonly string[],
): Promise<ServiceIds | undefined> {
  const all = new Map<string, string>();
  for (let from = 0; from < names.length; from += SERVICE_ID_NAMES_MAX) {
    const ids = await askAnyManager(deps, names.slice(from, from + SERVICE_ID_NAMES_MAX));
    if (ids === undefined) return undefined;
    for (const [name, id] of ids) all.set(name, id);
  }
  return all;
}

async function askAnyManager(
  deps: ServiceIdDeps,
  names: readonly string[],
): Promise<ServiceIds | undefined> {
  for (const address of deps.managers()) {
    const ids = await askManager(deps, address, names);
    if (ids !== undefined) return ids;
  }
  return undefined;
}

function askManager(
  { network, clock }: ServiceIdDeps,
  address: string,
  names: readonly string[],
): Promise<ServiceIds | undefined> {
  return new Promise((resolve) => {
    const finish = (ids?: ServiceIds): void => {
      resolve(ids);
      timer.cancel();
      dial.cancel();
    };
    const timer = clock.after(SERVICE_IDS_TIMEOUT_MS, () => finish());
    const dial = network.dial(
      { address, path: "/service-ids", expectRole: "manager" },
      {
        opened: (link) => void link.send(encode({ names })),
        message: (bytes) => {
          const response = decode(serviceIdResponseSchema, bytes);
          if (!response.ok) return finish();
          finish(new Map(response.value.services.map(({ name, serviceId }) => [name, serviceId])));
        },
        closed: () => finish(),
      },
    );
  });
}
