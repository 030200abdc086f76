/** The two names of the founder's role. */

/** Folders, contexts and JSON store the role as `operator`. */
const FOUNDER = { shown: "founder", stored: "operator" } as const;

/** Returns the role that a value of `--role` means. */
export function storedRole(name: string): string {
  return name === FOUNDER.shown ? FOUNDER.stored : name;
}

/** Returns the name of a role for messages. */
export function shownRole(role: string): string {
  return role === FOUNDER.stored ? FOUNDER.shown : role;
}
