import type { ApiService } from "@skein/common/api/objects";
import { expect } from "chai";
import { formatServiceUrls } from "./urls.ts";

describe("the URLs of a service", () => {
  function urlsWith(
    Labels: Record<string, string>,
    PublishedPort: number,
    PublishMode = "ingress",
  ) {
    const Endpoint = { Spec: {}, Ports: [{ PublishedPort, PublishMode }] };
    return formatServiceUrls({ Spec: { Labels }, Endpoint } as unknown as ApiService, "10.0.0.1");
  }
  const tls = { "skein.tls": "shop.pem" };

  it("use http unless Skein terminates TLS on the port", () => {
    expect(urlsWith({}, 8080)).to.equal(", http://10.0.0.1:8080/");
    expect(urlsWith(tls, 8080, "host")).to.equal(", http://10.0.0.1:8080/");
    expect(urlsWith(tls, 8443)).to.equal(", https://10.0.0.1:8443/");
  });

  it("name each domain once, except those that redirect", () => {
    const Labels = {
      "skein.domain": "a.example:1,b.example:2,www.a.example:1",
      "skein.http.redirect": "www.a.example=a.example",
    };
    const Ports = [443, 80, 443].map((PublishedPort) => ({ PublishedPort }));
    const service = { Spec: { Labels }, Endpoint: { Ports } } as unknown as ApiService;
    expect(formatServiceUrls(service, "")).to.equal(", https://a.example/, https://b.example/");
  });

  it("name the host and path of an HTTPS site", () => {
    const site = { ...tls, "skein.http.host": "shop.example", "skein.http.path": "/api" };
    expect(urlsWith(site, 443)).to.equal(", https://shop.example/api");
    const wildcard = { ...tls, "skein.http.host": "*.example" };
    expect(urlsWith(wildcard, 443)).to.equal(", https://10.0.0.1/");
  });
});
