/** The data folder of a command that serves every role. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { CommandContext } from "../../terminal/command.js";
import { storedRole } from "../../terminal/founder-role.js";
import { OWN_MESH } from "../../terminal/contexts.js";

const ROLES = [
  "founder",
  "operator",
  "validator",
  "registrar",
  "holder",
  "keys",
  "device",
  "coap-gateway",
  "explorer",
  OWN_MESH,
];

export interface RoleOption {
  readonly role?: string;
}

export function withRoleOption(command: Command): Command {
  const text = `instead of --data: the usual folder of this role, or that of the context; operator means founder, and ${OWN_MESH} is that of \`up\``;
  return command.addOption(new Option("--role <role>", text).choices(ROLES));
}

/** Returns the usual folder of a role if no other role has one. */
export function onlyFolder(context: CommandContext): string | undefined {
  const usual = new Set(ROLES.map((role) => context.dataFolder(storedRole(role))));
  const present = [...usual].filter((path) => existsSync(join(path, "folder.json")));
  return present.length === 1 ? present[0] : undefined;
}

/** Returns the folder of `--role`, else the one that `--data`, the context or the environment names. @throws SwarmkeepError `option-missing` */
export function chosenFolder(context: CommandContext, { role }: RoleOption, fallback?: string): string {
  if (role !== undefined) return context.dataFolder(storedRole(role));
  const { data, named } = context.globals;
  const [only, ...others] = Object.values(named?.folders ?? {});
  const ofContext = named?.folders?.[OWN_MESH] ?? named?.folder ?? (others.length === 0 ? only : undefined);
  const folder = data ?? ofContext ?? process.env["SWARMKEEP_DATA"] ?? fallback;
  if (folder !== undefined) return folder;
  throw new SwarmkeepError("no data folder was given", {
    kind: "usage",
    code: "option-missing",
    advice: "Give --data FOLDER, or --role ROLE for the usual folder of a role.",
    details: { option: "--data" },
  });
}
