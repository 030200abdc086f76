/**
 * Forks change the prices of precompiles, and deployed contracts do not change: the gas that they give to each
 * precompile, and what happens if it is not enough.
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { expect } from "chai";
import { ContractFactory, getBytes, toBeHex, zeroPadValue } from "ethers";
import { artifacts } from "hardhat";

import { CeremonyHarness__factory } from "../../typechain-types/index.js";
import { blsPublicKey, blsSign, connection, g1OutsideSubgroup, secretOf, word, type Signer } from "./mesh.js";

const { ethers } = connection;
const DST = Buffer.from("BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_");
const SECRET = secretOf(7n);

/** Prices of EIP-2537 for the inputs below, by address. */
const PRICES = new Map([
  [0x0b, 375n],
  [0x0c, 12_000n],
  [0x0d, 600n],
  [0x0f, 102_900n],
  [0x11, 23_800n],
]);
/** Price increase that every precompile may have. */
const TIMES = 8n;
/** Budget of G1MSM for one term, as in the code: PUSH3. */
const BUDGET = 96_000;

interface Step {
  readonly op: string;
  readonly stack: readonly string[];
}

/** The gas that a call gives to each precompile. */
async function given(to: string, data: string): Promise<[address: number, gas: bigint][]> {
  const trace = (await ethers.provider.send("debug_traceCall", [{ to, data }, "latest", {}])) as { structLogs: Step[] };
  return trace.structLogs.flatMap(({ op, stack }) => {
    const [gas, address] = stack
      .slice(-2)
      .reverse()
      .map((top) => BigInt(`0x${top.replace(/^0x/, "")}`));
    return op === "STATICCALL" && gas !== undefined && address !== undefined ? [[Number(address), gas]] : [];
  });
}

/** The harness as if one multiplication cost one gas more than its budget. */
async function afterFork() {
  const { bytecode } = await artifacts.readArtifact("CeremonyHarness");
  const push = (value: number): string => `62${value.toString(16).padStart(6, "0")}`;
  expect(bytecode.split(push(BUDGET)), "places of the budget").to.have.length.greaterThan(1);
  const ed25519 = await ethers.deployContract("Ed25519");
  const changed = bytecode
    .replaceAll(push(BUDGET), push(11_999))
    .replace(/__\$[0-9a-f]{34}\$__/g, (ed25519.target as string).slice(2).toLowerCase());
  const signer = (await ethers.getSigners())[0] as Signer;
  const deployed = await new ContractFactory(CeremonyHarness__factory.abi, changed, signer).deploy();
  return CeremonyHarness__factory.connect(deployed.target as string, signer);
}

function witnessOf(y: bigint): string {
  return zeroPadValue(toBeHex(y), 48);
}

describe("a precompile with a higher price", () => {
  it("gives every precompile at least eight times its present price in gas", async () => {
    const harness = await ethers.deployContract("BLS12381Harness");
    const digest = getBytes(word(5));
    const [key, signature] = [blsPublicKey(SECRET), blsSign(SECRET, digest)];
    const seen = new Set<number>();
    for (const data of [
      harness.interface.encodeFunctionData("verifyDigest", [key, digest, DST, signature]),
      harness.interface.encodeFunctionData("isInSubgroup", [key]),
      harness.interface.encodeFunctionData("msm", [[key], [1n]]),
      harness.interface.encodeFunctionData("add", [key, key]),
    ]) {
      for (const [address, gas] of await given(harness.target as string, data)) {
        seen.add(address);
        // SHA-256 here takes 132 gas at most.
        expect(gas, `precompile ${address}`).to.be.at.least(TIMES * (PRICES.get(address) ?? 132n));
      }
    }
    expect([...seen].toSorted((a, b) => a - b)).to.deep.equal([0x02, ...PRICES.keys()]);
  });

  it("reverts instead of convicting an honest member if a precompile has become too expensive", async () => {
    const point = bls12_381.G1.Point.BASE.multiply(12_345n);
    const honest = [point.toBytes(), witnessOf(point.toAffine().y)] as const;
    const now = await ethers.deployContract("CeremonyHarness", [], {
      libraries: { Ed25519: (await ethers.deployContract("Ed25519")).target as string },
    });
    expect(await now.isProvenG1(...honest)).to.equal(false);
    const then = await afterFork();
    await expect(then.isProvenG1(...honest))
      .to.be.revertedWithCustomError(then, "PrecompileTooDear")
      .withArgs(0x0c, 11_999);

    // Defects that need no precompile can still be proven; a point outside the subgroup cannot.
    const outside = g1OutsideSubgroup();
    const y = (outside.yHi << 256n) | outside.yLo;
    const encoded = getBytes(zeroPadValue(toBeHex((outside.xHi << 256n) | outside.xLo), 48));
    const isUpper = 2n * y > bls12_381.fields.Fp.ORDER;
    encoded[0] = (encoded[0] ?? 0) | 0x80 | (isUpper ? 0x20 : 0);
    expect(await now.isProvenG1(encoded, witnessOf(y))).to.equal(true);
    await expect(then.isProvenG1(encoded, witnessOf(y))).to.be.revertedWithCustomError(then, "PrecompileTooDear");
    expect(await then.isProvenG1(new Uint8Array(48), "0x")).to.equal(true);
  });
});
