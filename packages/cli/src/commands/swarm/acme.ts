/** The flags of `skein swarm update` that choose the authority for `--domain`. */

import { omitUndefined } from "@skein/common/omit-undefined";
import { InvalidArgumentError } from "commander";
import { readTextFile } from "../../read-text.ts";
import type { SkeinCommand } from "../shared/command.ts";

export interface AcmeFlags {
  readonly acmeDirectory?: string;
  readonly acmeCa?: string;
  readonly acmeEmail?: string;
  readonly acmeSelfCheck?: string;
}

export function addAcmeOptions(command: SkeinCommand): SkeinCommand {
  return command
    .option(
      "--acme-directory <url>",
      "ACME directory for --domain. Let's Encrypt's are production (the default) and staging",
    )
    .option("--acme-ca <file>", "CA certificate to trust for the ACME directory", readCaFile)
    .option("--acme-email <address>", "Contact address of the ACME account")
    .option(
      "--acme-self-check <mode>",
      "If a domain seems to lead elsewhere: advise (the default) orders slowly, require not at all",
    );
}

export function toAcmeLabels(flags: AcmeFlags): Readonly<Record<string, string>> {
  return omitUndefined({
    "skein.acme.directory": flags.acmeDirectory,
    "skein.acme.ca": flags.acmeCa,
    "skein.acme.email": flags.acmeEmail,
    "skein.acme.self-check": flags.acmeSelfCheck,
  });
}

function readCaFile(path: string): string {
  if (path === "") return "";
  const text = readTextFile(path);
  if (text.ok && text.value !== "") return text.value;
  throw new InvalidArgumentError(text.ok ? "the file is empty." : text.error);
}
