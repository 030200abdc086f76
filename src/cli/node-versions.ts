/** The supported versions of Node, which `engines` of package.json and the README name too. Old versions have to parse this file. */

export const SUPPORTED_NODE = "Node 20 from 20.19, 22 from 22.18, or 24.3 and newer";

/** @param version such as `22.18.0` */
export function isSupportedNode(version: string): boolean {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return (major === 20 && minor >= 19) || (major === 22 && minor >= 18) || (major === 24 && minor >= 3) || major > 24;
}
