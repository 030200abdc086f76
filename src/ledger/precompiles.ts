/** Tests the precompiles that the contracts use with known inputs. */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { concat, toBeHex } from "ethers";

import { g1ToEip2537, g2ToEip2537 } from "../base/crypto/points.js";
import { toHex0x } from "../base/encoding/hex.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";

interface Probe {
  readonly address: number;
  readonly name: string;
  readonly input: string;
  /** Undefined if any result of the length `bytes` is correct. */
  readonly output?: string;
  readonly bytes: number;
}

const ONE = toBeHex(1, 32);
const G1 = bls12_381.G1.Point;
const G2 = bls12_381.G2.Point;
const g1 = (point: typeof G1.BASE): string => toHex0x(g1ToEip2537(point));
const g2 = (point: typeof G2.BASE): string => toHex0x(g2ToEip2537(point));

/** EIP-7951: hash, r, s, x and y of the first published test vector. */
const SIGNATURE =
  "0x4cee90eb86eaa050036147a12d49004b6b9c72bd725d39d4785011fe190f0b4da73bd4903f0ce3b639bbbf6e8e80d16931ff4bcf5993d58468e8fb19086e8cac36dbcd03009df8c59286b162af3bd7fcc0450c9aa81be5d10d312af6c66b1d604aebd3099c618202fcfe16ae7770b0c49ab5eadf74b754204a3bb6060e44eff37618b065f9832de4ca6ca971a7a1adc826d0f7c00181a5fb2ddf79ae00b4e10e";

const PROBES: readonly Probe[] = [
  {
    address: 0x0b,
    name: "BLS12_G1ADD",
    input: concat([g1(G1.BASE), g1(G1.BASE)]),
    output: g1(G1.BASE.double()),
    bytes: 128,
  },
  {
    address: 0x0c,
    name: "BLS12_G1MSM",
    input: concat([g1(G1.BASE), toBeHex(2, 32)]),
    output: g1(G1.BASE.double()),
    bytes: 128,
  },
  {
    address: 0x0d,
    name: "BLS12_G2ADD",
    input: concat([g2(G2.BASE), g2(G2.BASE)]),
    output: g2(G2.BASE.double()),
    bytes: 256,
  },
  {
    address: 0x0f,
    name: "BLS12_PAIRING_CHECK",
    input: concat([g1(G1.BASE), g2(G2.BASE), g1(G1.BASE.negate()), g2(G2.BASE)]),
    output: ONE,
    bytes: 32,
  },
  { address: 0x11, name: "BLS12_MAP_FP2_TO_G2", input: toBeHex(1, 128), bytes: 256 },
  { address: 0x100, name: "P256VERIFY", input: SIGNATURE, output: ONE, bytes: 32 },
];

/**
 * Names of the precompiles that the chain lacks or that return wrong results (EIP-2537, EIP-7951). A call to an address
 * without a precompile succeeds and returns nothing.
 * @throws LedgerError connection errors
 */
export async function missingPrecompiles(endpoint: Pick<Endpoint, "send">): Promise<string[]> {
  const missing = await Promise.all(
    PROBES.map(async ({ address, name, input, output, bytes }) => {
      const answer = await endpoint
        .send("eth_call", [{ to: toBeHex(address, 20), data: input }, "latest"])
        .catch((error: unknown) => {
          if (error instanceof LedgerError && error.code === "rpc") return "0x";
          throw error;
        });
      const found = String(answer).toLowerCase();
      const isRight = output === undefined ? found.length === 2 + 2 * bytes : found === output;
      return isRight ? [] : [name];
    }),
  );
  return missing.flat();
}
