/** Recognises deployed contracts of earlier releases, whose sources this package does not have. */
import { expect } from "chai";
import { network } from "hardhat";

import { knownCode } from "../../src/ledger/moves/known-code.js";
import type { AnyContractName } from "../../src/ledger/contracts.js";
import { deployMesh } from "../contracts/mesh.js";
import { ALL_RELEASES } from "../contracts/releases.js";

describe("the explorer's comparison of code", () => {
  for (const [release, deployer] of ALL_RELEASES) {
    it(`recognises each contract of release ${release}, and none with a changed byte or library`, async () => {
      const on = await network.create();
      const deploy = deployer(on);
      const { anchor, groupKeys, registry, fleets, revocations, shards, rotation } = await deployMesh(on, 1n, {
        deploy,
      });
      const ed25519 = await deploy("Ed25519");
      const judge = await deploy("CeremonyJudge", [], { libraries: { Ed25519: ed25519.target } });
      const parts = [anchor.target, groupKeys.target, registry.target, rotation.target] as const;
      const ceremony = await deploy("KeyCeremony", [...parts], { libraries: { CeremonyJudge: judge.target } });
      const generations = await on.ethers.getContractAt("Generations", await ceremony.generations());
      const deployed = { anchor, groupKeys, registry, fleets, revocations, shards, rotation, ceremony, generations };
      const addresses = {
        ...Object.fromEntries(Object.entries(deployed).map(([name, { target }]) => [name, target])),
        recovery: await generations.recovery(),
        measurement: await rotation.measurement(),
        reputation: await rotation.reputation(),
        rewards: await rotation.rewards(),
      };

      /** @param changed the address at which one byte differs */
      const releaseOf = async (name: AnyContractName, address: string, changed?: unknown): Promise<unknown> => {
        const codeAt = async (place: string): Promise<string> => {
          const code = await on.ethers.provider.getCode(place);
          if (place.toLowerCase() !== String(changed).toLowerCase()) return code;
          return `${code.slice(0, 2)}${code[2] === "0" ? "1" : "0"}${code.slice(3)}`;
        };
        return (await knownCode(name, address, codeAt))?.release;
      };
      for (const [name, address] of Object.entries(addresses) as [AnyContractName, string][]) {
        expect(await releaseOf(name, address), name).to.equal(release);
        expect(await releaseOf(name, address, address), name).to.equal(undefined);
      }
      for (const library of [judge, ed25519]) {
        expect(await releaseOf("ceremony", String(ceremony.target), library.target)).to.equal(undefined);
      }
    });
  }
});
