/** `ForceUpdate` is a uint64. The requests go through a follower. */
import { ApiClient } from "@skein/cli/api/client";
import { applyUpdateFlags } from "@skein/cli/commands/service/service";
import { updateSpec } from "@skein/cli/commands/shared/requests";
import { must } from "@skein/common/assert";
import type { Service } from "@skein/common/model/service";
import { expect } from "chai";
import { requestApi } from "../support/api-client.ts";
import { FakeCluster } from "../support/fake-cluster.ts";

const DOCKER = "Docker-Client/28.0.0 (linux)";
const BROWSER = "Mozilla/5.0 (X11; Linux x86_64)";
/** JavaScript rounds this value up by 1, which is also what `--force` adds. */
const ANSIBLE = 17_983_054_371_234_567n;
const LARGEST = 2n ** 64n - 1n;

function spec(value: bigint | string): string {
  const container = '{"Image":"host","Args":["\\",\\"ForceUpdate\\":12345678901234567890}"]}';
  return `{"Name":"web","TaskTemplate":{"ContainerSpec":${container},"ForceUpdate": ${value}}}`;
}

describe("engine-api: ForceUpdate", () => {
  let cluster: FakeCluster;
  const socket = (): string => cluster.managers[1]?.socket ?? "";
  const web = (): Service => must(cluster.store.view.serviceByName("web"), "the service");
  const create = (value: bigint | string) =>
    requestApi(socket(), "POST /services/create", { text: spec(value) });
  const text = async (path: string): Promise<string> =>
    (await requestApi(socket(), `GET ${path}`)).bytes.toString();
  const shown = async (path = "/services/web"): Promise<bigint> =>
    BigInt(/"ForceUpdate":(\d+)/.exec(await text(path))?.[1] ?? -1);
  const replaces = async (update: () => Promise<unknown>): Promise<boolean> => {
    const before = web().taskIndex;
    await update();
    return web().taskIndex !== before;
  };
  const sending = (body: string, agent: string) => async (): Promise<void> => {
    const options = {
      text: body,
      query: { version: web().version },
      headers: { "User-Agent": agent },
    };
    const { status, message } = await requestApi(socket(), "POST /services/web/update", options);
    expect(status, String(message)).to.equal(200);
  };
  const skein = (flags: { force?: boolean }) => () =>
    updateSpec({
      api: new ApiClient([socket()]),
      kind: "services",
      name: "web",
      what: "update",
      edit: (found) => applyUpdateFlags(found, flags),
    });
  beforeEach(async () => {
    cluster = await FakeCluster.start(2, 1);
  });
  afterEach(() => cluster.close());

  for (const value of [
    2n ** 53n - 1n,
    2n ** 53n,
    2n ** 53n + 1n,
    ANSIBLE,
    2n ** 63n + 5n,
    LARGEST,
  ]) {
    it(`returns ${value} exactly, and replaces tasks only when it changes`, async () => {
      expect((await create(value)).status).to.equal(201);
      cluster.settle();
      for (const path of ["/services/web", "/services", "/tasks"]) {
        expect(await shown(path), path).to.equal(value);
      }
      expect(web().spec.task.process.args[0]).to.contain(":12345678901234567890}");
      const rounded = JSON.stringify(JSON.parse(await text("/services/web")).Spec);
      expect(await replaces(sending(spec(value), DOCKER)), "docker").to.equal(false);
      expect(await replaces(sending(rounded, BROWSER)), "a browser").to.equal(false);
      expect(await replaces(skein({})), "skein").to.equal(false);
      expect(await shown()).to.equal(value);
      const next = BigInt.asUintN(64, value + 1n);
      expect(await replaces(sending(spec(next), DOCKER)), "docker --force").to.equal(true);
      expect(await replaces(skein({ force: true })), "skein --force").to.equal(true);
      expect(await shown()).to.equal(next + 1n);
    });
  }

  it("replaces tasks when only the high bits change, and shows that in the history", async () => {
    await create(1n);
    expect(await replaces(sending(spec(2n ** 53n + 1n), DOCKER))).to.equal(true);
    expect(await text("/skein/v1/history/web")).to.contain('"after":"9007199254740993"');
  });

  it("rejects what is not a uint64", async () => {
    for (const value of [LARGEST + 1n, LARGEST * 100n, -1n, `"${ANSIBLE}"`]) {
      const { status, message } = await create(value);
      expect(status, String(value)).to.equal(400);
      expect(message).to.contain("ServiceSpec.TaskTemplate.ForceUpdate of type uint64");
    }
  });
});
