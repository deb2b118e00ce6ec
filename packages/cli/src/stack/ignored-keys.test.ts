import { readComposeStack } from "@skein/compose/stack";
import { expect } from "chai";
import { formatIgnoredKeys } from "./ignored-keys.ts";

describe("warnings about keys without effect", () => {
  it("name a key once for all its services, and do not lose the others", () => {
    const common = { image: "box", attach: true };
    const many = Array.from({ length: 70 }, (_, at) => [`w${at + 10}`, common]);
    const services = { ...Object.fromEntries(many), z: { image: "box", isolation: "hyperv" } };
    const stack = readComposeStack({ services });
    expect(stack.ok && formatIgnoredKeys(stack.value.ignored, Object.keys(services))).to.deep.equal(
      [
        "attach has no effect in w10, w11, w12 and 67 more: read the output with skein service logs",
        "services.z.isolation has no effect: Windows only",
      ],
    );
  });

  it("keep different reasons apart", () => {
    const names = ["a", "b", "a.c"];
    const findings = names.map((key) => ({
      path: `services.${key}.links.0`,
      reason: key === "b" ? "two" : "one",
    }));
    expect(
      formatIgnoredKeys([...findings, { path: "networks.n", reason: "one" }], names),
    ).to.deep.equal([
      "links.0 has no effect in a, a.c: one",
      "services.b.links.0 has no effect: two",
      "networks.n has no effect: one",
    ]);
  });
});
