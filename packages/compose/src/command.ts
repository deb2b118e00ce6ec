/** `command` and `entrypoint`: a list of arguments, or a string that is split into them. */
import type { ComposeField } from "./findings.ts";
import { splitShellWords } from "./shell-words.ts";
import { isList } from "./tree.ts";

interface EngineCommand {
  readonly Command?: readonly string[] | undefined;
  readonly Args?: readonly string[] | undefined;
}

/**
 * An empty `entrypoint` removes the image's own. The Engine API cannot say that, but it never
 * uses the image's entrypoint when it is given a `Command`.
 */
export function readEntrypointAndCommand(service: ComposeField, hasImage: boolean): EngineCommand {
  const entrypoint = readArgs(service.at("entrypoint"));
  const command = readArgs(service.at("command"));
  if (!hasImage || entrypoint?.join("") !== "") return { Command: entrypoint, Args: command };
  if (command === undefined || command.length === 0) {
    service.at("entrypoint").reject("is empty, so the service needs a command");
  }
  return { Command: command };
}

/** Returns undefined if the key is absent. The specification also allows an empty list. */
function readArgs(field: ComposeField): readonly string[] | undefined {
  if (field.isAbsent) return undefined;
  if (isList(field.tree)) {
    for (const arg of field.list()) {
      if (arg.isAbsent) arg.reject("is null in YAML; put it in quotes");
    }
    return field.texts();
  }
  const line = field.text();
  if (line === undefined) return undefined;
  const args = splitShellWords(line);
  return args.ok ? args.value : field.reject(args.error);
}
