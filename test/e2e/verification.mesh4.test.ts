/**
 * The comparison by services that verify sources: each deployed contract equals the build from this checkout's sources.
 */
import { join } from "node:path";

import { getVerificationInformation } from "@nomicfoundation/ignition-core";
import { expect } from "chai";
import { Interface, type JsonRpcProvider } from "ethers";
import { artifacts } from "hardhat";

import { CONTRACT_NAMES, CREATED_NAMES } from "../../src/ledger/contracts.js";
import { sharedMesh } from "./harness.js";

type LinkReferences = Readonly<Record<string, Readonly<Record<string, readonly { start: number; length: number }[]>>>>;

/** Returns the bytecode with the addresses of its libraries. */
function linked(bytecode: string, references: LinkReferences, libraries: Readonly<Record<string, string>>): string {
  let code = bytecode;
  for (const [name, places] of Object.values(references).flatMap((file) => Object.entries(file))) {
    for (const { start, length } of places) {
      const [begin, end] = [2 + 2 * start, 2 + 2 * (start + length)];
      code = code.slice(0, begin) + (libraries[name] ?? "").slice(2).toLowerCase() + code.slice(end);
    }
  }
  return code;
}

describe("verified sources", () => {
  it("the deployment's journal has the input for Blockscout, Etherscan and Sourcify, and matches the code on the chain", async () => {
    const mesh = await sharedMesh("four");
    const provider = mesh.ledger.endpoint.provider as unknown as JsonRpcProvider;
    const journal = join(mesh.folder, "operator", "ignition", "deployments", `mesh-${mesh.mesh.chainId}`);
    const verified: string[] = [];
    for await (const found of getVerificationInformation(journal)) {
      if (typeof found === "string") throw new Error(`the journal has no artifact of ${found}`);
      const { address, contract, constructorArgs, libraries, creationTxHash = "" } = found;
      const { abi, bytecode, linkReferences } = await artifacts.readArtifact(contract);
      const given = new Interface(abi).encodeDeploy(constructorArgs as unknown[]).slice(2);
      const sent = await provider.getTransaction(creationTxHash);
      expect(sent?.data, contract).to.equal(linked(bytecode, linkReferences, libraries) + given);
      expect((await provider.getTransactionReceipt(creationTxHash))?.contractAddress, contract).to.equal(address);
      verified.push(address);
    }
    const { contracts } = mesh.ledger;
    // These contracts are created by others' constructors, and explorers find them in those transactions.
    const made: readonly string[] = CREATED_NAMES;
    const deployed = CONTRACT_NAMES.filter((name) => !made.includes(name));
    const addresses = await Promise.all(deployed.map(async (name) => contracts[name].getAddress()));
    expect(verified).to.include.members(addresses);
  });
});
