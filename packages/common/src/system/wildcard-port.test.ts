import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect } from "chai";
import { wouldShadowListener } from "./wildcard-port.ts";

describe("a listener on all addresses", () => {
  // Without a host, Node.js listens on IPv6 too, if the machine has it.
  for (const host of ["0.0.0.0", undefined]) {
    it(`is noticed on macOS until it closes: ${host ?? "no host"}`, async () => {
      const server = createServer().listen({ host, port: 0 });
      await once(server, "listening");
      const { port } = server.address() as AddressInfo;
      const whileOpen = wouldShadowListener(port, "darwin");
      await once(server.close(), "close");
      expect([whileOpen, wouldShadowListener(port, "darwin")]).to.deep.equal([true, false]);
    });
  }
});
