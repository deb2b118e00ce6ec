import { expect } from "chai";
import fc from "fast-check";
import { createTextMask, listRevealingTexts, toOneLine } from "./mask-values.ts";

function mask(text: string, ...values: readonly string[]): string {
  return createTextMask(values.flatMap(listRevealingTexts))(text);
}

describe("masking values in free text", () => {
  it("masks whole values of eight characters or more", () => {
    expect(mask("1234567 12345678 abcdefgh", "1234567", "12345678", "abcdefghi", "")).to.equal(
      "1234567 ******** abcdefgh",
    );
    expect(mask("a.*[b]($& a.*[b]($&!", "a.*[b]($&")).to.equal("******** ********!");
  });

  it("masks a value that was escaped for a URL", () => {
    const url = "db://app:it%27s%2Fa%40word@db";
    expect(mask(url, "it's/a@word\n", "half a pair \ud800")).to.equal("db://app:********@db");
  });

  it("leaves nothing of values that overlap", () => {
    expect(mask("<abcdefgh1234>", "abcdefgh", "efgh1234", "bcdefgh1")).to.equal("<********>");
  });

  it("masks a value without its last newline, each of its lines, and all on one line", () => {
    expect(mask("no sesame-42!", "sesame-42\n")).to.equal("no ********!");
    const lines = "ab\r\nsecond-line\ncd\n";
    expect(mask("at second-line", lines)).to.equal("at ********");
    expect(mask(`<${toOneLine(lines)}>`, lines)).to.equal("<********>");
    expect(mask(JSON.stringify('a"b\\c\nd1234'), 'a"b\\c\nd1234')).to.equal('"********"');
  });

  it("masks the password in a URL, a list of settings or a template", () => {
    const values = [
      "postgres://app:open%2Fsesame@database:5432/shop",
      "redis://:open%2Fsesame@database",
      "amqp://app:open%2Fsesame@database-{{.Task.Slot}}",
      "https://open%2Fsesame@database",
      "app:open%2Fsesame@tcp(database)/shop",
      "host=database password=open/sesame",
      "https://database/?token=open%2Fsesame&a=b",
      '{"host": "database", "apiKey": "open/sesame"}',
      "open/sesame{{.Task.Slot}}",
    ];
    for (const value of values) {
      expect(mask("database refused open/sesame", value), value).to.equal(
        "database refused ********",
      );
    }
  });

  it("masks the rest of a value of which an earlier mask took a part", () => {
    const first = mask("<head-sesame-42-tail> <head-sesa…", "sesame-42");
    expect(mask(first, "head-sesame-42-tail")).to.equal("<********> <********…");
  });

  it("leaves at most three characters of a value on each side of a cut", () => {
    const value = fc.stringMatching(/^[A-Z]{8,60}$/);
    const property = fc.property(value, fc.nat(), fc.nat(), fc.nat(), (hidden, a, b, c) => {
      const text = `first ${hidden} second ${hidden} third ${hidden} last`;
      const [from, to, end] = [a, b, c].map((n) => n % text.length).sort((x, y) => x - y);
      const masked = mask(`${text.slice(0, from)}…${text.slice(to, end)}`, hidden);
      expect(masked).not.to.match(/[A-Z]{4}/);
      expect(masked.replaceAll(/[A-Z*]/g, "")).to.equal(
        `${text.slice(0, from)}…${text.slice(to, end)}`.replaceAll(/[A-Z]/g, ""),
      );
    });
    fc.assert(property, { numRuns: 1000 });
  });
});
