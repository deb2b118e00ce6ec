import { expect } from "chai";
import type { ImageConfig } from "./config.ts";
import { listImageVolumeWarnings } from "./hidden-volumes.ts";

describe("an image's VOLUME", () => {
  const image = { config: { Volumes: { "/lib/pg/data/": {} } } } as unknown as ImageConfig;
  const volume = (source: string, target: string) => ({ kind: "volume", source, target }) as const;
  const warn = (...mounts: ReturnType<typeof volume>[]) => listImageVolumeWarnings(image, mounts);

  it("gets a warning below a named volume", () => {
    const warnings = warn(volume("db", "/lib/pg/"), volume("", "/lib/pg/data"));
    expect(warnings.join()).to.match(/VOLUME \/lib\/pg\/data, .* not in volume db,/);
  });

  it("gets none at a named volume, or beside one", () => {
    expect(warn(volume("db", "/lib/pg"), volume("data", "/lib/pg/data"))).to.deep.equal([]);
    expect(warn(volume("db", "/lib/p"), volume("", "/lib"))).to.deep.equal([]);
  });
});
