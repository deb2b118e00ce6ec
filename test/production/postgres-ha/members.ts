/** Looks at the database's members, by the guide's command and by their tasks. */
import type { ApiTask } from "@skein/common/api/objects";
import { must } from "@skein/common/assert";
import type { Server } from "../../support/server.ts";
import { poll, type Site } from "../site.ts";
import { readGuide } from "./project.ts";

const [, LIST_MEMBERS] = readGuide("Deploy").join("").split("\n");

interface Member {
  readonly Member: string;
  readonly Role: string;
  readonly State: string;
  readonly "Lag in MB"?: number | string;
}

export class Members {
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  async list(): Promise<readonly Member[]> {
    // It logs each etcd member that it cannot reach.
    return JSON.parse(await this.#site.laptop(`${LIST_MEMBERS} --format json 2>/dev/null`));
  }

  async find(role: string): Promise<Member> {
    const members = await this.list();
    return must(
      members.find(({ Role }) => Role === role),
      role,
    );
  }

  /** A member that restarts gets a new task. */
  async listTaskIds(): Promise<readonly string[]> {
    const tasks = [...(await this.#listTasks("shop_pg")), ...(await this.#listTasks("shop_etcd"))];
    return tasks.filter(({ Status }) => Status.State === "running").map(({ ID }) => ID);
  }

  /** Waits until any member may fail, and returns the primary's server. */
  async waitForAll(): Promise<Server> {
    const primary = await poll("a primary, and two standbys that stream", async () => {
      const members = await this.list();
      const states = members.map(({ Role, State }) => `${Role} ${State}`).sort();
      if (states.join() !== "Leader running,Replica streaming,Sync Standby streaming") {
        throw new Error(states.join());
      }
      return members.find(({ Role }) => Role === "Leader")?.Member;
    });

    const { NodeID } = await poll("every task runs", async () => {
      const members = await this.#listTasks("shop_pg");
      const tasks = [
        ...members,
        ...(await this.#listTasks("shop_etcd")),
        ...(await this.#listTasks("shop_pg-primary")),
      ];
      const running = tasks.filter(({ Status }) => Status.State === "running");
      return running.length === 9 && members.find(({ Slot }) => `pg-${Slot}` === primary);
    });

    const { nodes } = await this.#site.server(1).readStatus();
    const node = nodes.find(({ id }) => id === NodeID);
    const server = this.#site.servers.find(({ name }) => name === node?.name);
    return must(server, "the primary's server");
  }

  #listTasks(service: string): Promise<readonly ApiTask[]> {
    const filters = JSON.stringify({ service: [service], "desired-state": ["running"] });
    const server = this.#site.servers.find(({ isOn }) => isOn);
    return must(server, "a server").get(`/tasks?filters=${encodeURIComponent(filters)}`);
  }
}
