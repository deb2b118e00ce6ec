/** The flags of `skein swarm update` that choose the authority for `--domain`. */
import {
  ACME_CA_LABEL,
  ACME_DIRECTORY_LABEL,
  ACME_EMAIL_LABEL,
  ACME_RENEWAL_LABEL,
  ACME_SELF_CHECK_LABEL,
} from "@skein/common/model/acme-settings";
import { InvalidArgumentError } from "commander";
import { readTextFile } from "../../stack/read-text.ts";
import type { SkeinCommand } from "../shared/command.ts";

export interface AcmeFlags {
  readonly acmeDirectory?: string;
  readonly acmeCa?: string;
  readonly acmeEmail?: string;
  readonly acmeSelfCheck?: string;
  readonly acmeRenewal?: string;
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
    )
    .option(
      "--acme-renewal <mode>",
      "When to renew: auto (the default) asks the authority, fixed is at two thirds of the lifetime",
    );
}

export function toAcmeLabels(flags: AcmeFlags): Readonly<Record<string, string>> {
  const { acmeDirectory, acmeCa, acmeEmail, acmeSelfCheck, acmeRenewal } = flags;
  return {
    ...(acmeDirectory !== undefined && { [ACME_DIRECTORY_LABEL]: acmeDirectory }),
    ...(acmeCa !== undefined && { [ACME_CA_LABEL]: acmeCa }),
    ...(acmeEmail !== undefined && { [ACME_EMAIL_LABEL]: acmeEmail }),
    ...(acmeSelfCheck !== undefined && { [ACME_SELF_CHECK_LABEL]: acmeSelfCheck }),
    ...(acmeRenewal !== undefined && { [ACME_RENEWAL_LABEL]: acmeRenewal }),
  };
}

function readCaFile(path: string): string {
  if (path === "") return "";
  const text = readTextFile(path);
  if (text.ok && text.value !== "") return text.value;
  throw new InvalidArgumentError(text.ok ? "the file is empty." : text.error);
}
