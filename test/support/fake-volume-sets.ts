/** Plays the nodes of a `FakeCluster` in what concerns volume sets. */
import { must } from "@skein/common/assert";
import type { Node } from "@skein/common/model/node";
import { type VolumeJobResult } from "@skein/common/model/volume-job";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { listNodeJobs } from "@skein/manager/leader/volumes/sets/jobs";
import { planJobResult } from "@skein/manager/leader/volumes/sets/results";
import { expect } from "chai";
import { requestApi } from "./api-client.ts";
import type { FakeCluster } from "./fake-cluster.ts";

const getSession = ({ id, status }: Node) => ({
  nodeId: id,
  session: must(status.session, "its session"),
});

/** Creates the service `name`, whose volume of that name has a standby with a snapshot. */
export async function createSetService(cluster: FakeCluster, name: string): Promise<void> {
  const { view } = cluster.store;
  for (const node of view.nodes.list()) {
    const namespaces = ["mounts", "volume-jobs", "volume-snapshots"];
    const description = { ...node.description, namespaces };
    cluster.apply({ kind: "describe-node", ...getSession(node), description });
  }
  const Mounts = [{ Type: "volume", Source: name, Target: "/data" }];
  const body = {
    Name: name,
    Labels: { "skein.snapshot.schedule": "0 0 29 2 *" },
    TaskTemplate: { ContainerSpec: { Image: "host", Command: ["sleep", "9"], Mounts } },
  };
  const socket = cluster.managers[0]?.socket ?? "";
  expect((await requestApi(socket, "POST /services/create", { body })).status).to.equal(201);
  cluster.settle();
  const copy = must(view.copiesOfVolume(name)[0], "its copy");
  const found = [{ name, identity: `${name}1`, hasData: true as const }];
  const report = { found, removed: [], isPartial: true as const };
  const node = must(view.nodes.get(copy.nodeId), "its node");
  cluster.apply({ kind: "report-volumes", ...getSession(node), report });
  finishVolumeJobs(cluster);
}

/** Gives every job its result, and so on with the jobs that follow. */
export function finishVolumeJobs(cluster: FakeCluster, result: VolumeJobResult = {}): void {
  const { view } = cluster.store;
  for (let isChanged = true; isChanged; ) {
    cluster.settle();
    const full = { snapshot: { takenAt: Date.now(), pauseMs: 7, bytes: 1000 }, ...result };
    isChanged = view.nodes.list().some(({ id, status }) =>
      (status.state === "ready" ? listNodeJobs(view, id) : []).some((job) => {
        const command = planJobResult(view, id, { jobId: job.id, result: full }, Date.now());
        return command !== undefined && cluster.apply(command).ok;
      }),
    );
  }
}

export function getVolumeSet(cluster: FakeCluster, name: string): VolumeSet {
  const sets = cluster.store.view.volumeSets.list();
  return must(
    sets.find(({ volumes }) => volumes.includes(name)),
    `the set of ${name}`,
  );
}
