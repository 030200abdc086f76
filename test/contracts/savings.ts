/** Saves processor time in suites that send many transactions to Hardhat's network. */
import { type FunctionFragment, Interface, type Provider, toQuantity } from "ethers";
import { network } from "hardhat";

import { IS_LONG_RUN } from "../long-run.js";
import { cached, endSavings, keyOfValues, replace } from "../savings.js";

/** Maximum gas of a transaction (EIP-7825). */
const GAS_CAP = 2n ** 24n;

interface HardhatProvider extends Provider {
  send(method: string, parameters?: object[]): Promise<unknown>;
}

/**
 * An estimate executes a transaction many times to find its lowest gas limit. One call reports the same reverts, and
 * the limit does not change the gas used. The product's own providers still get true estimates.
 */
async function skipGasSearch(): Promise<void> {
  const connection = await network.create();
  const prototype = Object.getPrototypeOf(connection.ethers.provider) as HardhatProvider;
  await connection.close();
  const { send } = prototype;
  replace(prototype, "estimateGas", async function (this: HardhatProvider, transaction) {
    await this.call({ ...transaction, blockTag: "pending" });
    return GAS_CAP;
  });
  replace(prototype, "send", async function (this: HardhatProvider, method, parameters) {
    const [transaction] = parameters ?? [];
    if (method !== "eth_sendTransaction" || transaction === undefined || "gas" in transaction) {
      return send.call(this, method, parameters);
    }
    await send.call(this, "eth_call", [transaction, "pending"] as object[]);
    return send.call(this, method, [{ ...transaction, gas: toQuantity(GAS_CAP) }]);
  });
}

const numbers = new WeakMap<object, number>();
let lastNumber = 0;

/** Returns a short key for an object's identity. */
function numberOf(object: object): number {
  if (!numbers.has(object)) numbers.set(object, ++lastNumber);
  return numbers.get(object) as number;
}

/** Caches a pure method of `Interface`, whose first argument is a function's name or fragment. */
function once<A extends [FunctionFragment | string, unknown?], R>(
  method: (this: Interface, ...args: A) => R,
): (this: Interface, ...args: A) => R {
  const compute = cached(
    (abi: Interface, args: A) => method.apply(abi, args),
    (abi, [fragment, values]) =>
      `${numberOf(abi)} ${typeof fragment === "string" ? fragment : numberOf(fragment)} ${keyOfValues(values)}`,
  );
  return function (...args) {
    return compute(this, args);
  };
}

/** Ethers builds its coders anew for each call, and searches all functions of a contract for each name. */
function codeCallsOnce(): void {
  const { prototype } = Interface;
  replace(prototype, "getFunctionName", once(prototype.getFunctionName));
  replace(prototype, "encodeFunctionData", once(prototype.encodeFunctionData));
  // A result is frozen, so callers can share it.
  replace(prototype, "decodeFunctionResult", once(prototype.decodeFunctionResult));
}

/** Encodes and decodes equal calls of contracts once, in the enclosing suite. */
export function saveCodingTime(): void {
  if (IS_LONG_RUN) return;
  before(codeCallsOnce);
  after(endSavings);
}

/** Applies the saving to the enclosing suite, which must not assert estimates of gas. */
export function saveTransactionTime(): void {
  if (IS_LONG_RUN) return;
  before(skipGasSearch);
  after(endSavings);
}
