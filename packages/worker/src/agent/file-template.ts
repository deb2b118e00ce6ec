/**
 * Templates in secrets and configs (`--template-driver golang`): the fields of a service's
 * templates, and `{{secret "target"}}`, `{{config "target"}}` and `{{env "NAME"}}`, as Swarm has
 * them (swarmkit template/context.go). They may also be used in conditions.
 *
 * Invariants: those of template.ts. Also, a referenced file is inserted as stored, without being
 * expanded, so templates cannot recurse.
 */
import type { TaskFile } from "@skein/common/model/secret";
import { expandTemplateWith, resolveTemplateField } from "@skein/common/model/template";
import { fail, ok, type Result } from "@skein/common/result";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { TaskFileValue } from "./file-values.ts";

export interface FileTemplateContext {
  readonly assignment: Assignment;
  readonly values: ReadonlyMap<string, TaskFileValue>;
  /** The task's environment, templates expanded. */
  readonly env: Readonly<Record<string, string>>;
}

const CALL = /^(secret|config|env)\s+(?:"([^"\\]*)"|`([^`]*)`)$/;
const UNKNOWN_FIELD =
  'has an unknown template, or a label that the node lacks: as text, "{{" is {{"{{"}}';

/** Read-only links see the error, so it has the file's id, and neither its name nor its text. */
export function expandFileTemplate(
  file: TaskFile,
  context: FileTemplateContext,
): Result<Uint8Array, string> {
  const value = context.values.get(file.id);
  if (value?.isTemplate !== true) return ok(value?.data ?? new Uint8Array());
  const expanded = expandTemplateWith(toText(value.data), (field, line) => {
    const filled = resolveField(field, context);
    return filled.ok ? filled : fail(`line ${line()} ${filled.error}`);
  });
  if (expanded.ok) return ok(Buffer.from(expanded.value));
  return fail(`expanding ${file.kind} ${file.id} failed: ${expanded.error}`);
}

/** The error completes "line 3 …". */
function resolveField(field: string, context: FileTemplateContext): Result<string, string> {
  const call = CALL.exec(field);
  if (call === null) {
    const value = resolveTemplateField(field, context.assignment);
    return value.ok ? value : fail(UNKNOWN_FIELD);
  }
  const [, kind, quoted, raw] = call;
  const name = quoted ?? raw ?? "";
  if (kind === "env") return ok(Object.hasOwn(context.env, name) ? (context.env[name] ?? "") : "");
  const target = name.replace(/^\/+/, "");
  const files = context.assignment.spec.process.files ?? [];
  const file = files.find((each) => each.kind === kind && each.target === target);
  const value = file === undefined ? undefined : context.values.get(file.id);
  if (value === undefined) return fail(`names a ${kind} that the service does not mount`);
  return ok(toText(value.data));
}

function toText(data: Uint8Array): string {
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString("utf8");
}
