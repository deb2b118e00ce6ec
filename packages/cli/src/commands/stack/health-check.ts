/** Finds out whether a service has a health check: its own, or else that of its image. */
import type { ApiService } from "@skein/common/api/objects";
import { parsePinnedImage } from "@skein/common/image/reference";
import * as v from "valibot";
import type { ApiClient } from "../../api/client.ts";

const configSchema = v.object({ Healthcheck: v.object({ Test: v.array(v.string()) }) });
const imageSchema = v.object({ Config: configSchema });

export async function fetchHasHealthCheck(api: ApiClient, { Spec }: ApiService): Promise<boolean> {
  const container = Spec.TaskTemplate?.ContainerSpec;
  const own = v.is(configSchema, container) ? container.Healthcheck.Test[0] : undefined;
  const kind = own ?? (await fetchImageCheckKind(api, container?.Image ?? ""));
  return kind !== undefined && kind !== "NONE";
}

async function fetchImageCheckKind(api: ApiClient, image: string): Promise<string | undefined> {
  if (parsePinnedImage(image) === undefined) return undefined;
  const read = await api.call({ method: "GET", path: `/images/${image}/json` });
  const found = read.ok ? read.value : undefined;
  return v.is(imageSchema, found) ? found.Config.Healthcheck.Test[0] : undefined;
}
