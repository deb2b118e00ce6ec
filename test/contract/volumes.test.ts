/** The switch from one copy of a volume to another, between the CLI and the API. */
import { ApiClient } from "@skein/cli/api/client";
import {
  fetchVolumeList,
  findCopyOnNode,
  findSourceCopy,
  prepareSwitch,
} from "@skein/cli/commands/resource/volume-table";
import { FEATURES } from "@skein/common/model/features";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";

const Mounts = [{ Type: "volume", Source: "data", Target: "/data" }];
const TaskTemplate = {
  ContainerSpec: { Image: "host", Command: ["sleep", "9"], Mounts },
  Placement: { Constraints: ["node.hostname==worker-1"] },
};

for (const hasTable of [true, false]) {
  describe(`a volume's copies ${hasTable ? "in the table" : "in node labels"}`, () => {
    const what = "move";
    let cluster: FakeCluster;
    let socket: string;
    let api: ApiClient;

    const send = async (route: string, body?: object) => {
      const { status } = await requestApi(socket, route, { body });
      cluster.settle();
      return status;
    };
    const start = () => send("POST /services/create", { Name: "db", TaskTemplate });
    const listCopies = async () => (await fetchVolumeList(api, what)).copies;
    const listPlaces = async () =>
      (await listCopies()).flatMap(({ slots, node }) => slots.map((slot) => `${slot} ${node}`));
    const prepare = async () => {
      const op = { api, what, volume: "data", copies: await listCopies() };
      return prepareSwitch(op, await findSourceCopy(op), await findCopyOnNode(op, "worker-2"));
    };

    beforeEach(async () => {
      const version = FEATURES.volumes - (hasTable ? 0 : 1);
      cluster = await FakeCluster.start(1, 2, version);
      socket = cluster.managers[0]?.socket ?? "";
      api = new ApiClient([socket]);
      await start();
      await send("DELETE /services/db");
    });
    afterEach(() => cluster.close());

    it("hand the slots over to the target", async () => {
      const trySwitch = await prepare();
      expect(await trySwitch()).to.equal(true);
      expect(await listPlaces()).to.deep.equal(["db.1 worker-2"]);
    });

    it("stay as they are if a task has started during the transfer", async () => {
      const trySwitch = await prepare();
      await start();
      // The table also notices a task that is gone again.
      if (hasTable) await send("DELETE /services/db");
      expect(await trySwitch()).to.equal(false);
      expect(await listPlaces()).to.deep.equal(["db.1 worker-1"]);
    });

    it("are not retired by an invalid request", async () => {
      const node = `node=${(await listCopies())[0]?.nodeId}`;
      const queries = ["", `${node}&version=x`, `${node}&to=worker-1`, `${node}&to=none`, "node=x"];
      const statuses = await Promise.all(
        queries.map((query) => send(`POST /skein/v1/volumes/data/retire?${query}`)),
      );
      expect(statuses).to.deep.equal([400, 400, ...(hasTable ? [400, 404, 404] : [503, 503, 503])]);
      expect(await listPlaces()).to.deep.equal(["db.1 worker-1"]);
    });
  });
}
