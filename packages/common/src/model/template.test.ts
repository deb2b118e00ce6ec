import { expect } from "chai";
import * as fc from "fast-check";
import {
  expandMounts,
  expandSampleTemplate,
  expandServiceLabels,
  expandTemplate,
} from "./template.ts";

const TASK = {
  serviceId: "svc1",
  serviceName: "web",
  taskId: "t1",
  slot: 3,
  nodeId: "node1",
  nodeHostname: "worker-1",
  nodeLabels: { zone: "eu-{{.Task.Slot}}" },
};

const ROWS: readonly { readonly name: string; readonly text: string; readonly expanded: string }[] =
  [
    { name: "plain text", text: "a=b", expanded: "a=b" },
    { name: "service name", text: "{{.Service.Name}}", expanded: "web" },
    { name: "service id", text: "{{.Service.ID}}", expanded: "svc1" },
    { name: "task id", text: "{{.Task.ID}}", expanded: "t1" },
    { name: "task name", text: "{{.Task.Name}}", expanded: "web.3.t1" },
    { name: "slot", text: "{{.Task.Slot}}", expanded: "3" },
    { name: "node id", text: "{{.Node.ID}}", expanded: "node1" },
    { name: "node host name", text: "{{.Node.Hostname}}", expanded: "worker-1" },
    { name: "inner space", text: "{{ .Task.Slot }}", expanded: "3" },
    {
      name: "several in one text",
      text: "x-{{.Task.Slot}}.{{.Service.Name}}!",
      expanded: "x-3.web!",
    },
    {
      name: "a label is not expanded again",
      text: "{{.Node.Labels.zone}}",
      expanded: "eu-{{.Task.Slot}}",
    },
    { name: "a name that is nothing here", text: "{{job}} {{ user.name }}", expanded: "=" },
    { name: "another's variable", text: "{{ $labels.instance }}", expanded: "=" },
    { name: "a string with braces", text: 'a{{"{{job}}"}}', expanded: "a{{job}}" },
    {
      name: "a raw string with braces",
      text: "{{ `{{.Task.Slot}}` }}",
      expanded: "{{.Task.Slot}}",
    },
    { name: "a string with escapes", text: '{{"\\"}}\\n"}}', expanded: '"}}\n' },
    { name: "closing braces alone", text: "}}", expanded: "}}" },
    { name: "single braces", text: '{"a":{}}', expanded: '{"a":{}}' },
  ];

const INVALID: readonly { readonly text: string; readonly says: string }[] = [
  { text: "{{index .Node.Labels 1}}", says: "unknown template" },
  { text: "{{.Service}}", says: 'unknown template "{{.Service}}"' },
  { text: "{{}}", says: 'unknown template "{{}}"' },
  { text: "{{.constructor}}", says: "unknown template" },
  { text: '{{env "HOME"}}', says: "unknown template" },
  { text: "{{.Node.Labels.rack}}", says: 'node worker-1 has no label "rack"' },
  { text: "{{.Node.Labels.toString}}", says: 'node worker-1 has no label "toString"' },
  { text: "{{range .Task.Slot}}x{{end}}", says: 'unknown template "{{range .Task.Slot}}"' },
  { text: "{{if .Task.Slot}}x", says: "has no {{end}}" },
  { text: "x{{end}}", says: "without a matching {{if}}" },
  { text: "{{if .Task.ID}}{{else}}{{else}}{{end}}", says: "without a matching {{if}}" },
  { text: "{{if eq .Task.Slot 1}}{{end}}", says: "unsupported condition" },
  { text: "{{if and .Task.ID .Node.ID}}{{end}}", says: "unsupported condition" },
  { text: "{{if .Task.Nope}}{{end}}", says: "unknown template" },
  { text: "{{$x := 1}}", says: "unknown template" },
  { text: '{{"a}}', says: 'as text it is {{"{{"}}' },
  { text: "a {{.Task.ID", says: 'has "{{" without "}}"' },
];

describe("templates", () => {
  for (const row of ROWS) {
    it(`expand: ${row.name}`, () => {
      expect(expandTemplate(row.text, TASK)).to.deep.equal({
        ok: true,
        value: row.expanded === "=" ? row.text : row.expanded,
      });
    });
  }

  it("expand labels of the service, whatever their names, before there are tasks", () => {
    const labels = { "com.docker.stack.namespace": "shop", tier: "{{.Task.ID}}" };
    const text =
      '{{index .Service.Labels "com.docker.stack.namespace"}}-{{ .Service.Labels.none }}';
    expect(expandServiceLabels(text, labels)).to.equal("shop-");
    expect(expandServiceLabels("{{.Service.Labels.toString}}{{.Task.ID}}", labels)).to.equal(
      "{{.Task.ID}}",
    );
    expect(expandSampleTemplate(text).ok).to.equal(true);
  });

  for (const row of INVALID) {
    it(`refuse ${row.text}`, () => {
      const result = expandTemplate(row.text, TASK);
      expect(result.ok ? result.value : result.error).to.include(row.says);
      expect(result.ok).to.equal(false);
    });
  }

  for (const [text, value] of Object.entries({
    '{{if eq .Task.Slot "3"}}a{{else}}b{{end}}': "a",
    '{{if eq .Task.Slot "1" "2"}}a{{else if ne .Service.Name `db`}}b{{else}}c{{end}}': "b",
    "{{if .Node.Labels.rack}}{{.Node.Labels.rack}}{{else}}none{{end}}": "none",
    "{{if not .Task.ID}}{{if .Task.ID}}a{{else}}b{{end}}c{{end}}d": "d",
    "a \n{{- if .Task.ID -}}\n {{.Task.Slot}} {{job}} {{- end}}": "a3 {{job}}",
  })) {
    it(`choose a branch: ${JSON.stringify(text)}`, () => {
      expect(expandTemplate(text, TASK)).to.deep.equal({ ok: true, value });
    });
  }

  it("are checked in every branch before there are tasks", () => {
    expect(expandSampleTemplate("{{if .Task.ID}}{{else}}{{.Nope}}{{end}}").ok).to.equal(false);
    expect(expandSampleTemplate("{{if .Task.ID}}{{else if .Nope}}{{end}}").ok).to.equal(false);
  });

  it("expand any nesting of conditions to the chosen branches", () => {
    type Sample = readonly [text: string, expanded: string];
    const { sample } = fc.letrec<{ sample: Sample }>((tie) => ({
      sample: fc.oneof(
        { maxDepth: 4 },
        fc.nat(99).map((n): Sample => [`${n}`, `${n}`]),
        fc
          .tuple(fc.boolean(), tie("sample"), tie("sample"))
          .map(
            ([holds, a, b]): Sample => [
              `<{{if eq .Task.Slot "${holds ? 3 : 4}"}}${a[0]}{{else}}${b[0]}{{end}}>`,
              `<${holds ? a[1] : b[1]}>`,
            ],
          ),
      ),
    }));
    const property = fc.property(sample, ([text, value]) => {
      expect(expandTemplate(text, TASK)).to.deep.equal({ ok: true, value });
    });
    fc.assert(property);
  });

  it("name a volume of each slot", () => {
    const mount = { kind: "volume", source: "{{.Service.Name}}-{{.Task.Slot}}", target: "/data" };
    const expanded = expandMounts([{ ...mount, kind: "volume" }], TASK);
    expect(expanded).to.deep.equal({ ok: true, value: [{ ...mount, source: "web-3" }] });
    const wrong = expandMounts([{ ...mount, kind: "volume", target: "/{{.X}}" }], TASK);
    expect(wrong.ok).to.equal(false);
  });

  it("are validated before a task exists", () => {
    expect(expandSampleTemplate("{{.Node.Labels.rack}}-{{.Task.Slot}}").ok).to.equal(true);
    expect(expandSampleTemplate("{{.Task.Slott}}").ok).to.equal(false);
  });

  it("leave text without opening braces unchanged", () => {
    fc.assert(
      fc.property(fc.string(), (text) => {
        fc.pre(!text.includes("{{"));
        expect(expandTemplate(text, TASK)).to.deep.equal({ ok: true, value: text });
      }),
    );
  });
});
