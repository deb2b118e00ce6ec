import { ALERT_FORMATS, type AlertFormat } from "@skein/common/model/alert";
import { expect } from "chai";
import fc from "fast-check";
import { ALERTS_MAX } from "./alert-machine.ts";
import {
  ALERT_TEXT_BYTES_MAX,
  formatWebhookPayload,
  toPlainLine,
  type WebhookMessage,
} from "./format.ts";

function message(text: string, count = 1): WebhookMessage {
  const line = toPlainLine(text, ALERT_TEXT_BYTES_MAX);
  const texts = { subject: line, object: line, problem: line, remedy: line };
  const alert = { kind: "crash-loop", severity: "critical", ...texts, since: 0 };
  return { status: "firing", cluster: text, wall: 1000, alerts: Array(count).fill(alert) };
}

function body(format: AlertFormat, sent: WebhookMessage) {
  return JSON.parse(formatWebhookPayload(format, sent).body);
}

/** Decodes each word on its own, so that a character which is split between two fails. */
function decodeTitle(header: string): string {
  if (!header.includes("=?")) return header;
  const words = header.split(" ").map((word) => {
    expect(word).to.match(/^=\?UTF-8\?B\?[\w+/=]{1,63}\?=$/);
    const decoder = new TextDecoder("utf-8", { fatal: true });
    return decoder.decode(Buffer.from(word.slice(10, -2), "base64"));
  });
  return words.join("");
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
    const Title = "Skein: 1 problem (node two: down)";
    expect(ntfy.headers).to.include({ Title, Priority: "high" });
  });

  it("names the problem in Slack's text, which is all that Mattermost shows", () => {
    const texts = { object: "service a_b", problem: "<!here> @all `x`", remedy: "ssh me@two" };
    expect(body("slack", { ...down, alerts: [{ ...alert, ...texts, since: 0 }] }).text).to.equal(
      "Skein cluster shop: 1 problem\n```\n" +
        "[critical] service a_b: ‹!here› ＠all 'x'\nRemedy: ssh me@two\n```",
    );
    const test = body("slack", { ...down, status: "test", alerts: [] });
    expect(test.text).to.equal("Skein cluster shop: test message");
  });

  it("says what was resolved, and how many problems did not fit", () => {
    expect(body("json", { ...down, status: "resolved" }).summary).to.equal(
      "Skein cluster shop: 1 problem resolved\n\n[resolved] node two\nIt was: down",
    );
    expect(body("json", message("x".repeat(600), 5)).summary).to.match(/\n4 more\. Run: skein/);
  });

  it("keeps any text out of markup, and out of every header but the title", () => {
    const marks = ["@everyone", "<!channel>", "<@1>", "```", "*", "\r\nClick: x", "\u202e", "😀"];
    const piece = fc.oneof(fc.constantFrom(...marks), fc.string({ unit: "binary", size: "large" }));
    const texts = fc.array(piece).map((pieces) => pieces.join(""));
    const property = fc.property(texts, fc.integer({ min: 1, max: 30 }), (any, count) => {
      const sent = message(any, count);
      for (const format of ALERT_FORMATS) {
        expect({ ...formatWebhookPayload(format, sent).headers, Title: "" }).to.deep.equal({
          ...formatWebhookPayload(format, message("", count)).headers,
          Title: "",
        });
      }
      const { content } = body("discord", sent);
      expect(content).to.match(/^```\n[^`]+\n```$/);
      expect(content.length).to.be.at.most(2000);
      expect(body("slack", sent).text).to.match(/^[^<>&@#*_`\n]+\n```\n[^<>`]+\n```$/);
      expect(body("slack", sent).text).to.not.match(/\W@/);
      const plain = formatWebhookPayload("ntfy", sent).body;
      expect(Buffer.byteLength(plain)).to.be.at.most(2000);
      expect(plain).to.not.match(/\r|\u202e|^Click|\p{Cs}/mu);
      expect(plain).to.contain("\nRemedy: ");
    });
    fc.assert(property, { numRuns: 200 });
  });

  it("fits any set of problems within the published limits, and shows every cut", () => {
    const piece = fc.constantFrom("a", "é", "語", "😀", "=?", "<", "@", "`", '"', "\n", "\ud83d");
    const line = fc
      .tuple(fc.array(piece, { minLength: 1 }), fc.nat(200))
      .map(([pieces, times]) => toPlainLine(pieces.join("").repeat(times), ALERT_TEXT_BYTES_MAX));
    const alerts = fc.array(fc.record({ object: line, problem: line, remedy: line }), {
      minLength: 1,
    });
    const status = fc.constantFrom("firing" as const, "resolved" as const);
    const property = fc.property(
      line,
      alerts,
      status,
      fc.nat(50),
      (cluster, some, status, times) => {
        const all = [some, ...Array(times).fill(some)].flat().slice(0, ALERTS_MAX);
        const sent = {
          ...down,
          cluster,
          status,
          alerts: all.map((one) => ({ ...alert, since: 0, ...one })),
        };
        const { object, problem } = all[0];
        const slack = body("slack", sent);
        const { content } = body("discord", sent);
        const ntfy = formatWebhookPayload("ntfy", sent);
        expect(slack.blocks).to.have.length(1);
        expect(slack.blocks[0].text.text).to.have.length.within(1, 3000);
        expect(slack.text).to.have.length.at.most(4000);
        expect(content).to.have.length.at.most(2000);
        expect(Buffer.byteLength(ntfy.body)).to.be.at.most(4096);
        expect(ntfy.body).to.include(object).and.include(problem);
        for (const shown of [slack.text, slack.blocks[0].text.text, content, ntfy.body]) {
          const named = shown.match(/^\[(critical|resolved)\] /gm).length;
          const more = Number(/^(\d+) more\. Run: skein status$/m.exec(shown)?.[1] ?? 0);
          expect(named + more).to.equal(all.length);
          expect(shown).not.to.match(/\p{Cs}|\ufffd/u);
        }
        const { Title = "" } = ntfy.headers;
        expect(Title).to.match(/^[ -~]{1,400}$/);
        const [, start = "", cut] = /\((.*?)(…?)(, and more)?\)$/.exec(decodeTitle(Title)) ?? [];
        const whole = `${object}: ${problem}`;
        expect(start).to.equal(cut ? whole.slice(0, Math.max(start.length, 25)) : whole);
      },
    );
    fc.assert(property, { numRuns: 200 });
  });
});
