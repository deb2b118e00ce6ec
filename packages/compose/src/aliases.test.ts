import { expect } from "chai";
import { readComposeStack } from "./stack.ts";
import type { YamlMap } from "./tree.ts";

/** The aliases as `service@network=name`, and the warnings. */
function read(services: Readonly<Record<string, YamlMap>>) {
  const entries = Object.entries(services).map(([key, rest]) => [key, { image: "box", ...rest }]);
  const stack = readComposeStack({
    services: Object.fromEntries(entries),
    networks: { front: {}, back: {} },
  });
  if (!stack.ok) throw new Error(JSON.stringify(stack.error));
  return {
    aliases: stack.value.services.flatMap(({ key, networks }) =>
      networks.flatMap(({ network, aliases }) =>
        aliases.map((name) => `${key}@${network}=${name}`),
      ),
    ),
    warnings: stack.value.ignored.map(({ path, reason }) => `${path}: ${reason}`),
  };
}

describe("container_name", () => {
  it("is an alias on each network of the service, whatever its replicas", () => {
    const networks = { front: { aliases: ["www"] }, back: null };
    expect(read({ web: { container_name: "eu.shop_web", networks, scale: 3 } })).to.deep.equal({
      aliases: ["web@front=www", "web@front=eu.shop_web", "web@back=eu.shop_web"],
      warnings: [],
    });
  });

  it("is left out if it is no DNS name", () => {
    expect(read({ web: { container_name: "shop-" }, db: { container_name: "" } })).to.deep.equal({
      aliases: [],
      warnings: ['services.web.container_name: "shop-" is not a DNS name; use the name web'],
    });
  });

  it("takes no name from another service, in any case of letters", () => {
    expect(read({ cache: { container_name: "DB" }, db: {} })).to.deep.equal({
      aliases: [],
      warnings: ["services.cache.container_name: DB is also a name of db; use the name cache"],
    });
  });

  it("goes to neither of two services that ask for it on one network", () => {
    const { aliases, warnings } = read({ a: { container_name: "x" }, b: { container_name: "x" } });
    expect(aliases).to.deep.equal([]);
    expect(warnings).to.have.length(2);
  });

  it("may be a name that another network has too", () => {
    const services = { a: { container_name: "b", networks: ["front"] }, b: { networks: ["back"] } };
    expect(read(services)).to.deep.equal({ aliases: ["a@front=b"], warnings: [] });
  });
});

describe("links", () => {
  it("name the other service on the networks that both are on", () => {
    const db = { networks: ["front", "back"] };
    const web = { networks: ["back"], links: ["db", "db:sql"] };
    expect(read({ db, web })).to.deep.equal({ aliases: ["db@back=sql"], warnings: [] });
  });

  it("connect no services that share no network", () => {
    const services = { db: { networks: ["back"] }, web: { links: ["db:sql", "gone:old"] } };
    expect(read(services)).to.deep.equal({
      aliases: [],
      warnings: [
        "services.web.links.0: db shares no network with web",
        "services.web.links.1: gone is not in the stack",
      ],
    });
  });

  it("leave out an alias that would lead to two services", () => {
    const { aliases, warnings } = read({
      one: { container_name: "first" },
      two: {},
      a: { links: ["one:db", "two:first"] },
      b: { links: ["two:db"] },
    });
    expect(aliases).to.deep.equal(["one@default=first"]);
    expect(warnings).to.have.length(3);
  });
});
