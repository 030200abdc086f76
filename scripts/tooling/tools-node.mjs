// The versions of Node that run the tools of a checkout. From these on, Node removes the types of TypeScript without a
// flag and without a warning, which typescript.mjs relies on. Hardhat alone would accept 22.13.
export const TOOLS_NODE = "Node 22 from 22.18, or 24.3 and newer";

export function runsTools(version) {
  const [major, minor] = version.split(".").map(Number);
  return (major === 22 && minor >= 18) || (major === 24 && minor >= 3) || major > 24;
}
