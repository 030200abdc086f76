import { readFileSync } from "node:fs";

import { expect } from "chai";

import { CHAINS, CHAIN_PARAMETERS, DEFAULT_CHAIN, chainOf } from "../../../src/committee/client/chains.js";
import { formatParameters, parseParameters } from "../../../src/committee/client/parameters.js";
import { brokenBounds } from "../../../src/base/statements/mesh-times.js";

describe("parameters by chain", () => {
  it("provides valid parameters for each known chain, with times that it can meet", () => {
    for (const [name, parameters] of Object.entries(CHAIN_PARAMETERS)) {
      expect(parseParameters(formatParameters(parameters), name)).to.deep.equal(parameters);
      const own = {
        local: { blockSeconds: 1, finalitySeconds: 1 },
        consortium: { blockSeconds: 5, finalitySeconds: 5 },
      };
      const pace = own[name as keyof typeof own] ?? CHAINS[name as keyof typeof CHAINS].pace;
      expect(brokenBounds(parameters, pace), name).to.deep.equal([]);
    }
  });

  it("gives Ethereum phases of over twice its finality, and revocation heads valid for an hour", () => {
    for (const name of ["ethereum", "sepolia"] as const) {
      expect(CHAIN_PARAMETERS[name].phaseSeconds).to.be.at.least(2_400);
      expect(CHAIN_PARAMETERS[name].headLifetimeSeconds).to.equal(3_600);
    }
  });

  it("defaults to parameters that fit Ethereum, Gnosis and their testnets", () => {
    for (const name of ["ethereum", "sepolia", "hoodi", "gnosis", "chiado"] as const) {
      expect(brokenBounds(CHAIN_PARAMETERS[DEFAULT_CHAIN], CHAINS[name].pace), name).to.deep.equal([]);
    }
  });

  it("lists each chain's time parameters correctly in the manual", () => {
    const manual = readFileSync(new URL("../../../docs/protocol/times.md", import.meta.url), "utf8");
    const rows = manual.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
    for (const [name, { pace }] of Object.entries(CHAINS)) {
      const { phaseSeconds } = CHAIN_PARAMETERS[name as keyof typeof CHAINS];
      const row = rows.find((cells) => cells[1]?.split(", ").includes(name));
      expect(row?.slice(2, 4), name).to.deep.equal([pace.finalitySeconds, phaseSeconds].map(String));
    }
  });

  it("identifies a known chain by its chain id", () => {
    expect(chainOf(11_155_111n)).to.include({ name: "sepolia" });
    expect(chainOf(31_337n)).to.equal(undefined);
  });
});
