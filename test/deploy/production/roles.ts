/** The task of a machine, by its name. A second machine with the same task has a name such as `registrar2`. */
const ROLES = {
  founder: "operator",
  site: "validator",
  registrar: "registrar",
  gateway: "device",
  device: "device",
  // A person's own computer, whose commands need no role's user.
  workstation: "none",
} as const;

/** A row of the page's table of machines, or a workstation. */
export type Task = keyof typeof ROLES;

export const taskOf = (name: string): Task =>
  (Object.keys(ROLES) as Task[]).find((task) => name.startsWith(task)) ?? "site";

/** Returns the machine's role for `swarmkeep-as`. */
export const roleOf = (name: string): string => ROLES[taskOf(name)];

export const isServer = (name: string): boolean => !["device", "none"].includes(roleOf(name));

export function packagesOf(name: string): string[] {
  if (taskOf(name) === "workstation") return ["swarmkeep"];
  return isServer(name) ? ["swarmkeep", "swarmkeep-engines"] : ["swarmkeep-agent"];
}
