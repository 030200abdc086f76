/** The pages whose commands are run, by the mesh on which they run, in order. */
export const TUTORIAL = "docs/tutorial.md";

/** Followed after the tutorial on its mesh, by test/package/install.test.ts. */
export const ON_ONE_MACHINE = ["docs/guides/one-machine.md"];

/** Followed by test/e2e/guides.test.ts; the first founds the mesh. */
export const ON_FOUNDED_MESH = [
  "docs/guides/found-a-mesh.md",
  "docs/guides/manage-a-fleet.md",
  "docs/guides/build-a-device.md",
  "docs/guides/govern-a-mesh.md",
  "docs/guides/run-a-validator.md",
  "docs/guides/upgrade.md",
  "docs/guides/recover.md",
] as const;
