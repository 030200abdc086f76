/** The interface between a founding and a script that deploys the Ignition module deploy/modules/Mesh.ts itself. */

/** Parameters of the Ignition module `Mesh`, each `0x` and 64 digits. They are the same when a founding is resumed. */
export type ModuleParameters = {
  readonly rootX: string;
  readonly rootY: string;
  readonly nonce: string;
};

/** Deploys the module, and returns its contracts as `ignition.deploy` does. */
export type DeployModule = (
  parameters: ModuleParameters,
) => Promise<Readonly<Record<string, { getAddress(): Promise<string> }>>>;
