/** The cases of `findLosses` that compare a Compose project with its stack. */
import { listServiceProfiles } from "@skein/compose/profiles";
import { mapAt, scalarText } from "@skein/compose/tree";
import { shellQuote } from "../output/text.ts";
import type { StackInput } from "../stack/inputs.ts";
import { isOtherProject } from "./other-project.ts";
import { type Loss, readEnvironment, type StackChangePlan } from "./plan.ts";

export function findTakeover(plan: StackChangePlan): readonly Loss[] {
  const { project, lastSource, services } = plan;
  if (project.nameSource !== "directory" || !isOtherProject(plan)) return [];

  const { directory, repository } = lastSource?.origin ?? {};
  const origin = repository?.name ? `${directory} (repository ${repository.name})` : directory;
  return [
    {
      name: "other-project",
      effect:
        `stack ${project.name} belongs to another project, which was deployed from ${origin}. ` +
        `This one has only the same directory name, and would replace ` +
        `${services.map(({ Name }) => Name).join(", ")} and use their volumes`,
      remedy:
        "Give this project its own name: set name: in the Compose file, or run skein deploy NAME.",
    },
  ];
}

export function findBlankInputs({
  project,
  services,
  lastSource,
}: StackChangePlan): readonly Loss[] {
  const recorded = new Set(lastSource?.inputs);
  const live = new Map(services.map((spec) => [spec.Name, readEnvironment(spec)]));
  const emptiesVariable = ({ user, blankKey = "" }: StackInput): boolean => {
    const key = user.replace(/^services\./, "");
    const next = mapAt(mapAt(mapAt(project.tree, "services"), key), "environment")[blankKey];
    return Boolean(live.get(`${project.name}_${key}`)?.get(blankKey)) && !scalarText(next);
  };

  const lost = new Map<string, { readonly input: StackInput; readonly users: Set<string> }>();
  for (const input of project.inputs) {
    const hadValue = recorded.has(input.name) || emptiesVariable(input);
    if (!input.isBlank || !hadValue) continue;
    const row = lost.get(input.name) ?? { input, users: new Set() };
    lost.set(input.name, row);
    row.users.add(input.user);
  }

  return [...lost.values()].map(({ input: { kind, name }, users }) => {
    const where = [...users].join(", ");
    return kind === "env-file"
      ? {
          name: "empty-variable",
          effect: `${name} is missing or empty, so ${where} would lose its variables`,
          remedy: "Restore the file, or delete it from env_file.",
        }
      : {
          name: "empty-variable",
          effect: `variable ${name} is unset or empty, so ${where} would lose its value`,
          remedy:
            "Set it in your shell, in .env or in its env file. " +
            `To drop it, delete it from the file, or write \${${name}:-}.`,
        };
  });
}

export function findMissingServices(plan: StackChangePlan): readonly Loss[] {
  const { project, services, last } = plan;
  const wanted = mapAt(project.tree, "services");
  const deployed = mapAt(last, "services");
  const removed = services
    .map(({ Name = "" }) => Name.slice(project.name.length + 1))
    .filter((key) => !Object.hasOwn(wanted, key) && Object.hasOwn(deployed, key));

  return removed.flatMap((key): readonly Loss[] => {
    const name = `${project.name}_${key}`;
    const effect = `service ${name} would be removed`;
    const had = listServiceProfiles(deployed[key]);
    const profile = project.inactive.get(key)?.find((offered) => had.includes(offered));
    if (profile !== undefined) {
      return [
        {
          name: "missing-services",
          effect: `${effect}, because its profile ${profile} is not enabled`,
          remedy: `Add --profile ${shellQuote(profile)}, or delete the service from the file.`,
        },
      ];
    }

    const file = project.inactive.has(key) ? undefined : findMissingFile(plan, key);
    if (file === undefined) return [];
    return [
      {
        name: "missing-services",
        effect: `${effect}, because the last deployment also read ${file}`,
        remedy: `Add -c ${shellQuote(file)}, or first remove the service: skein rm ${name}`,
      },
    ];
  });
}

/** The file of the last deployment that the service came from, if this command lacks it. */
function findMissingFile(plan: StackChangePlan, key: string): string | undefined {
  const { project, source, lastSource, formerFiles } = plan;
  const file = lastSource?.files.find(({ services }) => services.includes(key));
  if (file === undefined) return undefined;

  const isRead = source.files.some(({ path }) => path === file.path);
  if (isRead) return undefined;
  const isLeftOut = formerFiles.services.get(file.path)?.includes(key) === true;
  if (isLeftOut) return file.path;
  const wanted = mapAt(project.tree, "services");
  const isRenamed = file.services.some((other) => Object.hasOwn(wanted, other));
  return isRenamed ? undefined : file.path;
}
