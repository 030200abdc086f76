/** The Ignition module that provides a mesh's anchor. */
import { buildModule } from "@nomicfoundation/hardhat-ignition/modules";
import type { ContractAtFuture, IgnitionModule } from "@nomicfoundation/ignition-core";

import { TrustAnchor__factory } from "../../../typechain-types/factories/TrustAnchor__factory.js";
import { ANCHOR_PARAMETER, MODULE_ID } from "./names.js";

/** A user's project does not compile the mesh's contracts, and `contractAt` needs no code. */
const ARTIFACT = {
  _format: "hh3-artifact-1",
  contractName: "TrustAnchor",
  sourceName: "swarmkeep/contracts/TrustAnchor.sol",
  abi: TrustAnchor__factory.abi,
  bytecode: "0x",
  deployedBytecode: "0x",
  linkReferences: {},
  deployedLinkReferences: {},
} as const;

/**
 * The module `Swarmkeep`, whose result `anchor` is the TrustAnchor of the network's mesh. It deploys nothing. The plugin
 * `swarmkeep/hardhat` sets its parameter `anchor`, unless the deployment's parameters do.
 */
export const swarmkeepModule: IgnitionModule<"Swarmkeep", string, { anchor: ContractAtFuture }> = buildModule(
  MODULE_ID,
  (m) => ({
    anchor: m.contractAt(ARTIFACT.contractName, ARTIFACT, m.getParameter<string>(ANCHOR_PARAMETER)),
  }),
);
