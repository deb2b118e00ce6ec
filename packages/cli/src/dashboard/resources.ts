/** Lists volumes, images, networks, secrets and certificates, with the services that use them. */
import type { ApiImage } from "@skein/common/api/engine-responses";
import type { ApiServiceSpec } from "@skein/common/api/objects";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import { isContainerImage } from "@skein/common/image/reference";
import { CERTIFICATE_SECRET_PREFIX, getCertificateSecretName } from "@skein/common/model/domain";
import { listDomainHosts } from "@skein/common/model/redirect";
import type { ResourceKind, ResourceList, ResourceRow } from "@skein/dashboard/details";
import { textAt } from "../api/json-path.ts";
import { describeCopyState } from "../commands/resource/volume-choice.ts";
import { fetchVolumeList } from "../commands/resource/volume-table.ts";
import { joinVolumeUsage } from "../commands/resource/volume-usage.ts";
import { callApi, callRoute, getServiceName } from "../commands/shared/requests.ts";
import { gatherFromNodes } from "./usage.ts";
import type { ClusterWatch } from "./watch.ts";

type Watch = Pick<ClusterWatch, "api" | "state">;

export const RESOURCE_LISTERS: Readonly<
  Record<ResourceKind, (watch: Watch) => Promise<ResourceList>>
> = {
  volumes: listVolumes,
  backups: listBackups,
  images: listImages,
  networks: listNetworks,
  secrets: (watch) => listFiles(watch, "secrets", "Secret"),
  configs: (watch) => listFiles(watch, "configs", "Config"),
  certificates: listCertificates,
};

/** Maps each key that `listKeys` finds in a spec to the names of the services that have it. */
async function indexServices(
  watch: Watch,
  listKeys: (spec: ApiServiceSpec) => readonly string[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const index = new Map<string, readonly string[]>();
  for (const service of await callRoute(watch.api(), "GET /services", "list services")) {
    for (const key of new Set(listKeys(service.Spec))) {
      index.set(key, [...(index.get(key) ?? []), getServiceName(service)]);
    }
  }
  return index;
}

async function listVolumes(watch: Watch): Promise<ResourceList> {
  const [{ copies }, { lists, notes }] = await Promise.all([
    fetchVolumeList(watch.api(), "list volumes"),
    gatherFromNodes(watch, "volumes"),
  ]);
  const measured = lists.map(([node, volumes, nodeId]) => ({ node, nodeId, volumes }));
  const rows = joinVolumeUsage(copies, measured).map((copy) => {
    const { volume: name, node, nodeId, usedBy, bytes, createdAt: at } = copy;
    const state = describeCopyState(copy);
    const condition = classifyCopy(copy);
    return { id: `${nodeId}/${name}`, name, nodes: [node], usedBy, bytes, at, state, condition };
  });
  return { rows, notes };
}

function classifyCopy({ nodeState, copyState }: ListedCopy): NonNullable<ResourceRow["condition"]> {
  if (nodeState === "removed") return "node-removed";
  if (copyState === "retired") return "retired";
  return nodeState === "ready" && copyState === "present" ? "ready" : "unavailable";
}

async function listBackups(watch: Watch): Promise<ResourceList> {
  const { volumes } = await callRoute(watch.api(), "GET /skein/v1/backup/offsite", "list backups");
  const { lists, notes } = await gatherFromNodes(watch, "data");
  const rows = volumes.map((volume, index) => {
    const { name, node, nodeId, takenAt: at } = volume;
    const sizes = lists.find(([, , id]) => id === nodeId)?.[1];
    const bytes = volume.bytes ?? sizes?.find((one) => one.name === name)?.bytes;
    return { ...volume, id: `${index}`, nodes: node ? [node] : [], usedBy: [], at, bytes };
  });
  return { rows, notes };
}

const knownImageIds = new WeakMap<Watch, ReadonlyMap<string, string>>();

/** Maps references to image ids. A service's reference has a digest, so its id never changes. */
async function resolveImageIds(
  watch: Watch,
  references: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const inspect = async (reference: string): Promise<string> => {
    const found = await watch
      .api()
      .call({ method: "GET", path: `/images/${encodeURI(reference)}/json` });
    return found.ok ? textAt(found.value, "Id") : "";
  };
  const ids = new Map<string, string>();
  for (const reference of references) {
    ids.set(reference, knownImageIds.get(watch)?.get(reference) || (await inspect(reference)));
  }
  knownImageIds.set(watch, ids);
  return ids;
}

/** The cluster's images, and those that only some nodes have. */
async function listImages(watch: Watch): Promise<ResourceList> {
  const [shared, { lists, notes }, users] = await Promise.all([
    callRoute(watch.api(), "GET /images/json", "list images"),
    gatherFromNodes(watch, "images"),
    indexServices(watch, (spec) => [spec.TaskTemplate?.ContainerSpec?.Image ?? ""]),
  ]);
  const ids = [...(await resolveImageIds(watch, [...users.keys()].filter(isContainerImage)))];
  const toRow = ({ Id: id, RepoTags, Size: bytes, Created }: ApiImage): ResourceRow => {
    const usedBy = ids.flatMap(([image, found]) => (found === id ? (users.get(image) ?? []) : []));
    const name = RepoTags.join(", ") || "<none>";
    return { id, name, bytes, at: Created > 0 ? Created * 1000 : undefined, usedBy };
  };
  const rows = new Map<string, ResourceRow>();
  for (const [node, images] of lists) {
    for (const image of images) {
      rows.set(image.Id, { ...toRow(image), nodes: [...(rows.get(image.Id)?.nodes ?? []), node] });
    }
  }
  for (const image of shared) rows.set(image.Id, toRow(image));
  return { rows: [...rows.values()], notes };
}

async function listNetworks(watch: Watch): Promise<ResourceList> {
  const networks = await callRoute(watch.api(), "GET /networks", "list networks");
  const users = await indexServices(watch, ({ TaskTemplate, EndpointSpec }) => [
    ...(TaskTemplate?.Networks ?? []).flatMap(({ Target }) => Target ?? []),
    ...(EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode !== "host") ? ["ingress"] : []),
  ]);
  const rows = networks.map(({ Id: id, Name: name, Driver: type, IPAM }) => ({
    id,
    name,
    type,
    subnets: IPAM.Config.map(({ Subnet }) => Subnet),
    usedBy: [...(users.get(id) ?? []), ...(users.get(name) ?? [])],
  }));
  return { rows, notes: [] };
}

async function listFiles(
  watch: Watch,
  kind: "secrets" | "configs",
  field: "Secret" | "Config",
): Promise<ResourceList> {
  const files = await callRoute(watch.api(), `GET /${kind}`, `list ${kind}`);
  const users = await indexServices(watch, (spec) => [
    ...listFileNames(spec, field),
    ...(kind === "secrets" ? listPortSecrets(spec) : listPortConfigs(spec)),
  ]);
  const rows = files.map(({ ID: id, Spec: { Name: name }, UpdatedAt }) => ({
    id,
    name,
    at: Date.parse(UpdatedAt),
    usedBy: users.get(name) ?? [],
  }));
  return { rows, notes: [] };
}

export function listFileNames(spec: ApiServiceSpec, field: "Secret" | "Config"): readonly string[] {
  const files = spec.TaskTemplate?.ContainerSpec?.[`${field}s`] ?? [];
  return files.map((file) => textAt(file, `${field}Name`));
}

function listPortSecrets(spec: ApiServiceSpec): readonly string[] {
  const users = spec.Labels?.["skein.http.basic-auth"];
  return [...listCertificateSecrets(spec), ...(users === undefined ? [] : [users])];
}

function listPortConfigs(spec: ApiServiceSpec): readonly string[] {
  const page = spec.Labels?.["skein.http.error-page"];
  return page === undefined ? [] : [page];
}

function listCertificateSecrets({ Labels: labels = {} }: ApiServiceSpec): readonly string[] {
  const own = labels["skein.tls"]?.split(",").map((name) => name.trim());
  return own ?? listDomainHosts(labels).map(getCertificateSecretName);
}

const EXPIRY_SERIES =
  /^skein_certificate_expiry_timestamp_seconds\{.*secret="([^"]+)".*\} (\S+)$/gm;

async function listCertificates(watch: Watch): Promise<ResourceList> {
  const users = await indexServices(watch, listCertificateSecrets);
  const metrics = await callApi(
    watch.api(),
    { method: "GET", path: "/metrics" },
    "list certificates",
  );
  const series = [...String(metrics).matchAll(EXPIRY_SERIES)];
  const expiries = new Map(series.map(([, secret, seconds]) => [secret, Number(seconds) * 1000]));
  const rows = [...users].map(([id, usedBy]) => {
    const isAutomatic = id.startsWith(CERTIFICATE_SECRET_PREFIX);
    const name = isAutomatic ? id.slice(CERTIFICATE_SECRET_PREFIX.length) : id;
    return { id, name, type: isAutomatic ? "automatic" : "manual", at: expiries.get(id), usedBy };
  });
  const note = "No expiry is known: no certificate is issued yet.";
  return { rows, notes: rows.length > 0 && series.length === 0 ? [note] : [] };
}
