import { ALERT_FORMATS, type AlertFormat } from "@skein/common/model/alert";
import { expect } from "chai";
import fc from "fast-check";
import { formatWebhookPayload, toPlainLine, type WebhookMessage } from "./format.ts";

function message(text: string, count = 1): WebhookMessage {
  const line = toPlainLine(text, 500);
  const texts = { subject: line, object: line, problem: line, remedy: line };
  const alert = { kind: "crash-loop", severity: "critical", ...texts, since: 0 };
  return { status: "firing", cluster: text, wall: 1000, alerts: Array(count).fill(alert) };
}

function body(format: AlertFormat, sent: WebhookMessage) {
  return JSON.parse(formatWebhookPayload(format, sent).body);
}

describe("the payloads of alerts", () => {
  const alert = {
    kind: "node-down",
    subject: "two",
    severity: "critical",
    object: "node two",
    problem: "down",
    remedy: "start two",
  };
  const down: WebhookMessage = { ...message("shop"), alerts: [{ ...alert, since: 0 }] };
  const text = "Skein cluster shop: 1 problem\n\n[critical] node two: down\nRemedy: start two";

  it("has the fields that each receiver reads", () => {
    expect(body("json", down)).to.deep.equal({
      status: "firing",
      cluster: "shop",
      time: "1970-01-01T00:00:01Z",
      summary: text,
      problems: [{ ...alert, since: "1970-01-01T00:00:00Z" }],
    });
    expect(body("slack", down).blocks).to.deep.equal([
      { type: "section", text: { type: "plain_text", text, emoji: false } },
    ]);
    expect(body("discord", down)).to.deep.equal({
      content: `\`\`\`\n${text}\n\`\`\``,
      allowed_mentions: { parse: [] },
      flags: 4,
    });
    const ntfy = formatWebhookPayload("ntfy", down);
    expect(ntfy.body).to.equal(text);
    expect(ntfy.headers).to.include({ Title: "Skein: 1 problem", Priority: "high" });
  });

  it("says what was resolved, and how many problems did not fit", () => {
    expect(body("json", { ...down, status: "resolved" }).summary).to.equal(
      "Skein cluster shop: 1 problem resolved\n\n[resolved] node two\nIt was: down",
    );
    expect(body("json", message("x".repeat(600), 5)).summary).to.match(/\n4 more\. Run: skein/);
  });

  it("keeps any text out of headers and markup, and within every receiver's limit", () => {
    const marks = ["@everyone", "<!channel>", "<@1>", "```", "*", "\r\nClick: x", "\u202e", "😀"];
    const piece = fc.oneof(fc.constantFrom(...marks), fc.string({ unit: "binary", size: "large" }));
    const texts = fc.array(piece).map((pieces) => pieces.join(""));
    const property = fc.property(texts, fc.integer({ min: 1, max: 30 }), (any, count) => {
      const sent = message(any, count);
      for (const format of ALERT_FORMATS) {
        expect(formatWebhookPayload(format, sent).headers).to.deep.equal(
          formatWebhookPayload(format, message("", count)).headers,
        );
      }
      const { content } = body("discord", sent);
      expect(content).to.match(/^```\n[^`]+\n```$/);
      expect(content.length).to.be.at.most(2000);
      expect(body("slack", sent).text).to.not.match(/[<>&@#*_`]/);
      const plain = formatWebhookPayload("ntfy", sent).body;
      expect(Buffer.byteLength(plain)).to.be.at.most(2000);
      expect(plain).to.not.match(/\r|\u202e|^Click|\p{Cs}/mu);
      expect(plain).to.contain("\nRemedy: ");
    });
    fc.assert(property, { numRuns: 200 });
  });
});
