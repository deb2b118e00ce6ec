import { expect } from "chai";
import { splitPortAddresses } from "./ports.ts";
import { readComposeStack } from "./stack.ts";
import type { YamlTree } from "./tree.ts";

function read(...ports: readonly YamlTree[]): string | undefined {
  const stack = readComposeStack({ services: { web: { image: "host", ports } } });
  if (!stack.ok) return stack.error.map(({ reason }) => reason).join();
  const split = splitPortAddresses(stack.value.services[0]?.ports ?? []);
  expect(JSON.stringify(split.ports)).to.not.include("HostIP");
  return split.labels["skein.placement.ports"];
}

describe("the host address of a Compose port", () => {
  it("goes into a label, from every form", () => {
    expect(read("80:80", "0.0.0.0:81:81", "[::]:82:82")).to.equal("0.0.0.0:81:81,0.0.0.0:82:82");
    expect(read("0.0.0.0:80:80", "80:80")).to.equal("0.0.0.0:80:80");
    expect(read("80:80")).to.equal(undefined);
    expect(read("80:80", "127.0.0.1:5432:5432")).to.equal("127.0.0.1:5432:5432");
    expect(read("127.0.0.2::53/udp")).to.equal("127.0.0.2::53/udp");
    expect(read("[::1]:80-81:90-91")).to.equal("[::1]:80:90,[::1]:81:91");
    expect(read("::1:80:90")).to.equal("[::1]:80:90");
    expect(read({ host_ip: "::1", target: 90, published: 80, mode: "host" })).to.equal(
      "[::1]:80:90",
    );
  });

  it("does not replace the file's own label if it is 0.0.0.0", () => {
    const ports = [80, 81, 82].map((TargetPort) => {
      return { TargetPort, Protocol: "tcp", PublishMode: "ingress", HostIP: "0.0.0.0" };
    });
    const { labels } = splitPortAddresses(ports, { "skein.placement.ports": "127.0.0.1::81" });
    expect(labels["skein.placement.ports"]).to.equal("127.0.0.1::81,0.0.0.0::80,0.0.0.0::82");
  });

  it("is one for each port", () => {
    for (const ports of [
      ["127.0.0.1:80:80", "80:80"],
      ["80:80", "127.0.0.1:80:80"],
    ]) {
      expect(read(...ports)).to.include("keep the entry with 127.0.0.1");
    }
  });
});
