/** The Docker log drivers that apply to a plain process. They decide where a task's output goes. */
import * as v from "valibot";
import { type Decoded, stringMap } from "../schema.ts";

/**
 * `json-file` and `local` keep the output on the node, which is also the default. `none` drops it.
 * `syslog` keeps it and also sends it to a server.
 */
export const logDriverSchema = v.object({
  name: v.picklist(["json-file", "local", "none", "syslog"]),
  /** The options as the client sent them. */
  options: stringMap,
});
export type LogDriver = Decoded<typeof logDriverSchema>;
