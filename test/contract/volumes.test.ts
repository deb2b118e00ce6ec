/** The record of a volume's copies, between the CLI and the API. */
import { ApiClient } from "@skein/cli/api/client";
import {
  claimUploadedCopy,
  fetchVolumeList,
  findCopyOnNode,
  findSourceCopy,
  maybeSwitchCopy,
} from "@skein/cli/commands/resource/volume-table";
import { callRoute } from "@skein/cli/commands/shared/requests";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";

const Mounts = [{ Type: "volume", Source: "data", Target: "/data" }];
const TaskTemplate = {
  ContainerSpec: { Image: "host", Command: ["sleep", "9"], Mounts },
  Placement: { Constraints: ["node.hostname==worker-1"] },
};
const SHOWN = { "skein.volume.data": "db.1" };

describe("a volume's copies", () => {
  const what = "restore";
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
    const [source, target] = [await findSourceCopy(op), await findCopyOnNode(op, "worker-2")];
    return () => maybeSwitchCopy(op, source, target);
  };
  const fetchNode = () => callRoute(api, "GET /nodes/{id}", what, { id: "worker-1" });
  const setLabels = async (Labels: object, userAgent = "a tool", behind = 0) => {
    const { ID, Spec, Version } = await fetchNode();
    const query = { version: String(Version.Index - behind) };
    const request = { query, body: { ...Spec, Labels }, headers: { "user-agent": userAgent } };
    return api.call({ method: "POST", path: `/nodes/${ID}/update`, ...request });
  };

  beforeEach(async () => {
    cluster = await FakeCluster.start(1, 2);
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
    await send("DELETE /services/db");
    expect(await trySwitch()).to.equal(false);
    expect(await listPlaces()).to.deep.equal(["db.1 worker-1"]);
  });

  it("are not retired or claimed by an invalid request", async () => {
    const node = `node=${(await listCopies())[0]?.nodeId}`;
    const retired = ["", `${node}&version=x`, `${node}&to=worker-1`, `${node}&to=none`, "node=x"];
    const paths = [
      ...retired.map((query) => `data/retire?${query}`),
      ...["data/claim", `-/claim?${node}`, "data/claim?node=none"],
    ];
    const statuses = await Promise.all(paths.map((path) => send(`POST /skein/v1/volumes/${path}`)));
    expect(statuses).to.deep.equal([400, 400, 400, 404, 404, 400, 400, 404]);
    expect(await listPlaces()).to.deep.equal(["db.1 worker-1"]);
  });

  it("are claimed after an upload, unless a replica has them", async () => {
    for (const volume of ["data", "new", "new"]) {
      const op = { api, what, volume, copies: [] };
      await claimUploadedCopy(op, await findCopyOnNode(op, "worker-1"));
    }
    expect(await listPlaces()).to.deep.equal(["db.1 worker-1", "(restored) worker-1"]);
  });

  it("outlast a tool that replaces all labels, with a warning", async () => {
    expect(JSON.stringify(await setLabels({ zone: "a" }))).to.contain("skein volume forget");
    expect((await fetchNode()).Spec.Labels).to.deep.equal({ ...SHOWN, zone: "a" });
    expect(await listPlaces()).to.deep.equal(["db.1 worker-1"]);
  });

  it("refuse a change of their labels, and a removal by the docker CLI", async () => {
    const responses = [
      await setLabels({ "skein.volume.data": "other.1" }),
      await setLabels({ ...SHOWN, "skein.volume.new": "db.1" }),
      await setLabels({ ...SHOWN, "skein.volume.new": "(restored)" }),
      await setLabels({}, "Docker-Client/27.0.1 (linux)"),
    ];
    for (const response of responses) {
      expect(JSON.stringify(response)).to.contain("only shows where the volume is");
    }
    expect(await setLabels({ ...SHOWN, zone: "a" }, "Docker-Client/27.0.1")).to.include({
      ok: true,
    });
  });

  it("give a conflict to a client that read the labels before they changed", async () => {
    const response = await setLabels({}, "Docker-Client/27.0.1", 1);
    expect(response).to.have.nested.property("error.code", "version-conflict");
  });
});
