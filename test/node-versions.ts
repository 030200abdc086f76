/**
 * The versions of Node on which test/e2e/node-versions.test.ts runs a mesh: the oldest of each supported line, and last
 * the newest that is known. All other tests run on the version of scripts/tooling/node.
 */
export const OTHER_NODES: readonly string[] = ["20.19.0", "24.3.0", "25.0.0", "26.0.0", "26.15.1"];
