/** A service and a standalone container reject the same settings, for the same reason. */
import { networkId } from "@skein/common/ids";
import { ok } from "@skein/common/result";
import { readServiceSpec } from "@skein/manager/api/engine/service-spec";
import { buildContainerRecord, parseCreateRequest } from "@skein/worker/api/create/request";
import { expect } from "chai";

type Settings = Readonly<Record<string, unknown>>;

function createService(settings: Settings) {
  const ContainerSpec = { Image: "alpine", Args: ["true"], ...settings };
  return readServiceSpec(
    { Name: "web", TaskTemplate: { ContainerSpec } },
    {
      verb: "create",
      defaultName: "unnamed",
      defaultDirectory: undefined,
      network: (reference) => ok(networkId(reference)),
      bundle: ok,
      image: (image) => ok({ image, platforms: [] }),
    },
  );
}

function createContainer({ Args = ["true"], Dir, Ulimits, OomScoreAdj, ...config }: Settings) {
  const HostConfig = { Ulimits, OomScoreAdj };
  const body = { Image: "alpine", Cmd: Args, WorkingDir: Dir, HostConfig, ...config };
  const request = parseCreateRequest(Buffer.from(JSON.stringify(body)));
  return request.ok ? buildContainerRecord(request.value) : request;
}

const ulimit = (Name: string, Soft: number, Hard: number) => ({ Ulimits: [{ Name, Soft, Hard }] });

describe("the settings of a process", () => {
  const invalid: readonly (readonly [Settings, string])[] = [
    [{ OomScoreAdj: 1001 }, "--oom-score-adj 1001 is not between -1000 and 1000"],
    [{ OomScoreAdj: -1001 }, "--oom-score-adj -1001 is not between"],
    [{ StopSignal: "SIGX" }, "invalid signal: SIGX"],
    [ulimit("rtprio", 1, 1), "ulimit rtprio cannot be set"],
    [ulimit("nofile", 2, 1), "soft 2 and hard 1 are not a valid range"],
    [ulimit("nofile", -2, -2), "not a valid range"],
    [{ Args: ["a\0"] }, "NUL"],
    [{ Env: ["A=\0"] }, "NUL"],
    [{ Dir: "/\0" }, "NUL"],
    [{ Labels: { "skein.listen-env": "often" } }, "must be auto, always or never"],
  ];
  for (const [settings, reason] of invalid) {
    it(`are rejected alike with ${JSON.stringify(settings)}`, () => {
      const [service, container] = [createService(settings), createContainer(settings)].map(
        (read) => (read.ok ? "" : `${read.error.status}${read.error.message.replace(/.*?:/, "")}`),
      );
      expect(service).to.match(/^400 /).and.include(reason);
      expect(container).to.equal(service);
    });
  }

  it("are accepted alike at their bounds", () => {
    const scores = [{ OomScoreAdj: 1000 }, { OomScoreAdj: -1000 }];
    for (const settings of [...scores, ulimit("core", 0, 0), ulimit("nofile", -1, -1)]) {
      const accepted = [createService(settings).ok, createContainer(settings).ok];
      expect(accepted, JSON.stringify(settings)).to.deep.equal([true, true]);
    }
  });

  it("may still be what only a standalone container can have", () => {
    for (const settings of [
      ulimit("nofile", -1, 1024),
      { Image: "host", Labels: { "skein.listen-env": "often" } },
      { HostConfig: { PidsLimit: -1, Memory: 2 ** 21, NanoCpus: 1000 } },
    ]) {
      expect(createContainer(settings).ok, JSON.stringify(settings)).to.equal(true);
    }
  });
});
