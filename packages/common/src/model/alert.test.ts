import { expect } from "chai";
import fc from "fast-check";
import { parseWebhookRequest } from "./alert.ts";

describe("the settings of a webhook", () => {
  it("detects the format from the URL, and names the webhook after it", () => {
    const cases = [
      ["https://hooks.slack.com/services/a", "slack slack"],
      ["https://discord.com/api/webhooks/1/a", "discord discord"],
      ["https://discord.com/api/webhooks/1/a/slack", "slack slack"],
      ["https://ntfy.example/topic", "ntfy ntfy"],
      ["HTTP://notdiscord.com.example/hooks.slack.com", "json webhook"],
    ] as const;
    for (const [url, expected] of cases) {
      const parsed = parseWebhookRequest({ url });
      expect(parsed.ok && `${parsed.value.format} ${parsed.value.name}`).to.equal(expected);
    }
  });

  it("rejects other schemes, names, formats and delays", () => {
    const url = "https://hooks.example/a";
    const requests = [
      ...["file:///a", "hooks.example", `${url}\nb`, "http://%zz@a.example", url.repeat(100)].map(
        (other) => ({ url: other }),
      ),
      { url, name: url },
      { url, format: "mail" },
      ...[0, 1500.5, 4e6].map((delayMs) => ({ url, delayMs })),
    ];
    for (const request of requests) expect(parseWebhookRequest(request).ok).to.equal(false);
  });

  it("never throws, and never quotes its input", () => {
    const text = fc
      .tuple(fc.constantFrom("", "http://", "https://a:"), fc.string({ unit: "binary" }))
      .map(([start, rest]) => `${start}token${rest}`);
    const request = fc.record({ url: text, name: text, format: text }, { requiredKeys: ["url"] });
    const property = fc.property(request, (any) => {
      const parsed = parseWebhookRequest(any);
      if (parsed.ok) expect(parsed.value.url).to.match(/^https?:\/\/[!-~]+$/);
      else expect(parsed.error).to.not.contain("token");
    });
    fc.assert(property, { numRuns: 500 });
  });
});
