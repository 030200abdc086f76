/** The oldest supported Node, on which test/e2e/node-versions.scenario.test.ts runs a mesh. All other tests use the machine's. */
export const OLDEST_NODE = "26.0.0";
