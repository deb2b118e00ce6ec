import type { AnonymousCopy } from "@skein/common/model/anonymous-copy";
import { expect } from "chai";
import { ANONYMOUS_COPIES_MAX } from "../../limits.ts";
import { selectSurplusCopy } from "./retention.ts";

type End = Partial<AnonymousCopy>;

function keep(...ends: readonly End[]): readonly string[] {
  let kept: AnonymousCopy[] = [];
  for (const [retiredAt, end] of ends.entries()) {
    const usual = { id: "", task: "db.1", mount: "db:/data", ranMs: 1000, bytes: 4096 };
    const copy = { ...usual, retiredAt, ...end };
    const surplus = selectSurplusCopy(kept, copy);
    kept = [...kept.filter((other) => other !== surplus), copy];
  }
  return kept.map(({ id }) => id);
}

describe("the retention of anonymous volumes", () => {
  const repeat = (end: End): End[] => Array.from({ length: 100 }, () => end);
  const crashes = repeat({ bytes: 1e6 });
  const deploys = repeat({ ranMs: 3_600_000, bytes: 1e6 });
  const cases: Record<string, End[]> = {
    "the first copy, however small and brief": [{ id: "data", ranMs: 1 }, ...crashes, ...deploys],
    "a longer run between crash loops": [...crashes, { id: "data", ranMs: 5000 }, ...crashes],
    "the largest between deploys": [...deploys, { id: "data", bytes: 2e6 }, ...deploys],
    "one that is too large to measure": [...deploys, { id: "data", bytes: -1 }, ...deploys],
    "one that began under a clock that was ahead": [
      ...deploys,
      { id: "data", ranMs: -1 },
      ...deploys,
    ],
    "the newest": [...deploys, { id: "data" }],
  };
  for (const [name, ends] of Object.entries(cases)) {
    it(`keeps ${name}`, () => {
      expect(keep(...ends))
        .to.include("data")
        .and.have.length(ANONYMOUS_COPIES_MAX);
    });
  }

  it("counts each replica and path by itself", () => {
    const ends = [...crashes, ...repeat({ task: "db.2" }), ...repeat({ mount: "db:/logs" })];
    expect(keep(...ends)).to.have.length(3 * ANONYMOUS_COPIES_MAX);
  });
});
