/**
 * Connects standalone containers to the cluster's plane. To the plane, each attachment is a task
 * with one network. That task's namespace stays empty, because its interface is in the container.
 */
import { statSync } from "node:fs";
import type { TaskId } from "@skein/common/ids";
import { findHostTool } from "@skein/common/system/process/host-tool";
import type { OverlayBackend, OverlayLink } from "../../standalone/overlays.ts";
import { NetTools } from "../kernel/shell/net-tools.ts";
import type { NetworkPlane, TaskNamespaces } from "../plane.ts";
import { planInterfaceMove, planInterfaceReturn, planInterfaceSetup } from "./overlay-interface.ts";

export class OverlayPlane implements OverlayBackend {
  readonly #plane: NetworkPlane;
  readonly #gateway: string;

  constructor(plane: NetworkPlane, gateway: string) {
    this.#plane = plane;
    this.#gateway = gateway;
  }

  async plug(link: OverlayLink, container: TaskNamespaces): Promise<string> {
    const { id: taskId, network } = link;
    const task = await this.#plane.attach({
      taskId,
      address: network.address,
      networks: [network],
    });
    if (identifyOwner(task) !== identifyOwner(container)) {
      throw new Error(
        "an earlier release has set up this node's networks; stop the worker with its " +
          "containers and tasks once, or reboot the machine",
      );
    }
    await enter(task).ip(...planInterfaceMove(link, container.networkNamespace));
    await enter(container).ipBatch(planInterfaceSetup(link, this.#gateway));
    return task.networkNamespace;
  }

  unplug(link: OverlayLink, container: TaskNamespaces, task: string): Promise<void> {
    return enter(container).ipBatch(planInterfaceReturn(link, task));
  }

  detach(id: TaskId): void {
    this.#plane.detach(id);
  }
}

/** An interface can move only between network namespaces of one user namespace. */
function identifyOwner({ userNamespace }: TaskNamespaces): number | undefined {
  return userNamespace === undefined ? undefined : statSync(userNamespace).ino;
}

function enter({ networkNamespace, userNamespace }: TaskNamespaces): NetTools {
  const owner = userNamespace === undefined ? [] : [`--user=${userNamespace}`];
  const nsenter = findHostTool("nsenter") || "nsenter";
  const flags = ["--preserve-credentials", ...owner, `--net=${networkNamespace}`];
  return new NetTools({ enter: [nsenter, ...flags, "--"], root: "" });
}
