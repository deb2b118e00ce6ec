/** The cluster as it would be during a change of one service, for a dry run of the scheduler. */
import type { TaskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { ClusterView } from "../store/view.ts";

interface Overlay {
  readonly service: Service;
  readonly pending: readonly Task[];
  /** Selects the existing tasks that would end. */
  readonly without?: (task: Task) => boolean;
  /** Hypothetical tasks that are already placed on nodes. */
  readonly placed?: readonly Task[];
}

export function simulateView(view: ClusterView, overlay: Overlay): ClusterView {
  const { service, pending, placed = [], without = () => false } = overlay;
  const remains = (task: Task): boolean => isTerminal(task.status.state) || !without(task);
  const byId = new Map<TaskId, Task>(pending.map((task) => [task.id, task]));

  // Every member is named, so that the compiler finds a missing one. It would accept a spread of
  // the view, which drops the methods of the store's class.
  return {
    services: {
      get: (id) => (id === service.id ? service : view.services.get(id)),
      list: () => view.services.list(),
      listInSteps: () => view.services.listInSteps(),
      size: view.services.size,
    },
    tasks: {
      get: (id) => byId.get(id) ?? view.tasks.get(id),
      list: () => view.tasks.list(),
      listInSteps: () => view.tasks.listInSteps(),
      size: view.tasks.size,
    },
    pendingTasks: () => pending,
    tasksOfService: (id) => [
      ...view.tasksOfService(id).filter(remains),
      ...placed.filter(({ serviceId }) => serviceId === id),
    ],
    tasksOfNode: (id) => [
      ...view.tasksOfNode(id).filter(remains),
      ...placed.filter(({ nodeId }) => nodeId === id),
    ],

    index: view.index,
    time: view.time,
    cluster: view.cluster,
    nodes: view.nodes,
    slots: view.slots,
    configs: view.configs,
    networks: view.networks,
    stacks: view.stacks,
    secrets: view.secrets,
    bundles: view.bundles,
    images: view.images,
    volumes: view.volumes,
    volumeSets: view.volumeSets,
    addressesHeld: view.addressesHeld,
    copiesOfVolume: (name) => view.copiesOfVolume(name),
    volumesOfNode: (id) => view.volumesOfNode(id),
    slotsOfService: (id) => view.slotsOfService(id),
    serviceByName: (name) => view.serviceByName(name),
    configByName: (name) => view.configByName(name),
    secretByName: (name) => view.secretByName(name),
    networkByName: (name) => view.networkByName(name),
    networkAddresses: (id) => view.networkAddresses(id),
  };
}
