/** The gas limit and the fees that a transaction offers. */
import { randomInt } from "node:crypto";

import { toQuantity } from "ethers";

import * as v from "../base/encoding/schema.js";
import { QUANTITY, readAnswer } from "./answers.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";
import { NO_FUNDS, demandedTip, rpcError } from "./refusal-words.js";
import { revertError } from "./reverts.js";

/** The gas limit of one transaction (EIP-7825). Chains with the Amsterdam fork allow more: see `mostGas`. */
export const MAXIMUM_GAS = 1n << 24n;
/**
 * A payment's maximum fee has a random part below this, in wei. Otherwise two equal payments could have one hash, and
 * one receipt would confirm both.
 */
const FEE_SALT = 1 << 24;

/** The default limit of the fee per gas, in wei. */
export const MAXIMUM_FEE = 500_000_000_000n;

export interface Fees {
  readonly maxFeePerGas: bigint;
  readonly maxPriorityFeePerGas: bigint;
}

interface Costed {
  readonly to?: string;
  readonly data: string;
  readonly value?: bigint;
  readonly action: string;
  readonly extraGas?: bigint | undefined;
}

/** Adds 20% to the estimate, since earlier transactions may change the cost. */
export async function gasLimitOf(endpoint: Endpoint, from: string, call: Costed): Promise<bigint> {
  const request = { from, to: call.to, data: call.data, value: toQuantity(call.value ?? 0n) };
  let estimate: bigint;
  try {
    estimate = BigInt(String(await endpoint.send("eth_estimateGas", [request])));
  } catch (error) {
    const { said, data } = rpcError(error);
    if (said === undefined) throw error;
    if (data === undefined && NO_FUNDS.test(said)) throw noFunds(from, call.action, error);
    if (data === undefined && !/revert/i.test(said)) throw error;
    throw revertError(data, call.action, error);
  }
  const limit = estimate + estimate / 5n + (call.extraGas ?? 0n);
  if (limit <= MAXIMUM_GAS) return limit;
  const most = await mostGas(endpoint);
  if (estimate <= most) return smaller(limit, most);
  const message = `to ${call.action} needs ${estimate} gas, above the limit of ${most} for a transaction`;
  throw new LedgerError("unsendable", message, { estimate });
}

/**
 * Returns the most gas that a transaction may have. Since the Amsterdam fork, gas for new state is exempt from
 * `MAXIMUM_GAS`, so the block's limit applies (EIP-8037). That fork is recognised by the header field `slotNumber`.
 */
export async function mostGas(endpoint: Endpoint): Promise<bigint> {
  const block = v.fieldsOf(await endpoint.send("eth_getBlockByNumber", ["latest", false]));
  return typeof block["slotNumber"] === "string" ? BigInt(String(block["gasLimit"])) : MAXIMUM_GAS;
}

/** EIP-1559: the tip suggested by the node, plus twice the base fee. */
export async function feesOf(endpoint: Endpoint, maximumFee: bigint, isPayment: boolean): Promise<Fees> {
  const [block, suggested] = await Promise.all([
    endpoint.send("eth_getBlockByNumber", ["latest", false]),
    endpoint.send("eth_maxPriorityFeePerGas").catch(() => "0x3b9aca00"),
  ]);
  const { baseFeePerGas: baseFee } = readAnswer(
    v.object({ baseFeePerGas: v.optional(QUANTITY, 0) }),
    block ?? {},
    endpoint.label,
  );
  if (baseFee > maximumFee) {
    const message = `the ledger's base fee of ${baseFee} wei per gas is above the limit of ${maximumFee}`;
    const advice = "Wait until the fee falls. `swarmkeep validator init --max-fee` raises the limit of a validator.";
    throw new LedgerError("unsendable", message, { baseFee, limit: maximumFee }, undefined, advice);
  }
  const tip = BigInt(String(suggested));
  const salt = isPayment ? BigInt(randomInt(FEE_SALT)) : 0n;
  // The limit must not cut the salt off, so it is lowered by it, at most to the base fee.
  const limit = maximumFee - (salt % (maximumFee - baseFee + 1n));
  const maxFeePerGas = smaller(2n * baseFee + tip + salt, limit);
  return { maxFeePerGas, maxPriorityFeePerGas: smaller(tip, maxFeePerGas) };
}

/**
 * Returns the fees with the tip that a node has demanded, as a consortium's does during a flood; undefined if the refusal
 * has another reason, or the tip exceeds `maximumFee`.
 */
export function demandedFees(refusal: unknown, offered: Fees, maximumFee: bigint): Fees | undefined {
  const tip = demandedTip(refusal);
  if (tip === undefined || tip <= offered.maxPriorityFeePerGas) return undefined;
  const forBase = offered.maxFeePerGas - offered.maxPriorityFeePerGas;
  // The limit keeps a payment's salt.
  const maxFeePerGas = smaller(forBase + tip, maximumFee - (forBase % BigInt(FEE_SALT)));
  return tip > maxFeePerGas ? undefined : { maxFeePerGas, maxPriorityFeePerGas: tip };
}

export function noFunds(account: string, action: string, cause: unknown): LedgerError {
  const message = `the account ${account} lacks funds to ${action}`;
  return new LedgerError("unsendable", message, { account }, cause);
}

export function aboveFeeCap(action: string, cause: unknown): LedgerError {
  const message = `the node refuses to ${action}: ${rpcError(cause).said}`;
  const advice = "Start the node with `geth --rpc.txfeecap=0`, or wait until fees fall. Then repeat the command.";
  return new LedgerError("unsendable", message, {}, cause, advice);
}

const smaller = (a: bigint, b: bigint): bigint => (a < b ? a : b);
