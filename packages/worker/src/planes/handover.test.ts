import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import type { MessageToDataPlaneHost } from "../dataplane/protocol.ts";
import { canTakeOver } from "./handover.ts";

function table(route: Partial<ServiceRoute>): MessageToDataPlaneHost {
  const web = { serviceId: serviceId("web"), name: "web", ports: [], backends: [] };
  return { kind: "routes", routes: [{ ...web, ...route }] };
}

function certificate(name: string): MessageToDataPlaneHost {
  return { kind: "certificate", name, data: new Uint8Array() };
}

describe("a new data plane takes over", () => {
  const domain = { hosts: ["a.example", "b.example"], targetPort: 3000 };

  it("with its first routes, if no port has TLS", () => {
    expect(canTakeOver([certificate("shop.pem")])).to.equal(false);
    expect(canTakeOver([table({})])).to.equal(true);
  });

  it("once it has the certificate of every domain", () => {
    const messages = [table({ domain }), certificate("skein.cert.a.example")];
    expect(canTakeOver(messages)).to.equal(false);
    expect(canTakeOver([...messages, certificate("skein.cert.b.example")])).to.equal(true);
  });

  it("once it has a service's own certificate", () => {
    const routes = table({ domain, ingress: { ...DEFAULT_INGRESS, certificates: ["shop.pem"] } });
    expect(canTakeOver([routes])).to.equal(false);
    expect(canTakeOver([routes, certificate("shop.pem")])).to.equal(true);
  });

  it("once it has the users of a service with authentication", () => {
    const routes = table({ ingress: { ...DEFAULT_INGRESS, http: { basicAuth: "users" } } });
    expect(canTakeOver([routes, certificate("users")])).to.equal(false);
    expect(canTakeOver([routes, certificate("basic-auth:users")])).to.equal(true);
  });

  it("without a certificate that the newest routes no longer name", () => {
    expect(canTakeOver([table({ domain }), table({})])).to.equal(true);
  });
});
