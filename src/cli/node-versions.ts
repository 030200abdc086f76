/**
 * The supported versions of Node, which `engines` of package.json and the README name too. Older versions of Node have to
 * be able to parse this file.
 */

const OLDEST_MAJOR = 26;
/** Exit code for problems of the environment (src/base/runtime/errors.ts). */
const ENVIRONMENT = 3;

export const SUPPORTED_NODE = `Node ${OLDEST_MAJOR} or newer`;

/** @param version such as `26.0.0` */
export function isSupportedNode(version: string): boolean {
  return Number.parseInt(version, 10) >= OLDEST_MAJOR;
}

/** Exits with an error on an old Node. A command calls this before it imports code that such a Node cannot load. */
export function exitOnOldNode(): void {
  const { node: version } = process.versions;
  if (isSupportedNode(version)) return;
  process.stderr.write(
    `error: swarmkeep needs ${SUPPORTED_NODE}, but this is ${version}: install a newer version from nodejs.org\n`,
  );
  process.exit(ENVIRONMENT);
}
