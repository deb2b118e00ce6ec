/** `logging`, as the Engine API's LogDriver. */
import { checkLogOptions, LOG_DRIVERS } from "@skein/common/model/log-options";
import type { ComposeField, SpecFields } from "./findings.ts";
import { readKeyValueMap } from "./pairs.ts";

export function readComposeLogging(field: ComposeField): SpecFields | undefined {
  if (field.isAbsent) return undefined;
  field.onlyKeys(["driver", "options"], "logging");
  const name = field.at("driver").text();
  const options = readKeyValueMap(field.at("options"));
  if (name && !LOG_DRIVERS.includes(name)) {
    return field.at("driver").reject(`must be one of ${LOG_DRIVERS.join(", ")}, not ${name}`);
  }
  const error = checkLogOptions(options, name);
  if (error !== undefined) field.at("options").reject(`not supported: ${error}`);
  return {
    ...(name === undefined ? {} : { Name: name }),
    ...(Object.keys(options).length === 0 ? {} : { Options: options }),
  };
}
