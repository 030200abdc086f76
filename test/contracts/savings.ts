/** Saves processor time in suites that send many transactions to Hardhat's network. */
import {
  type BytesLike,
  type Provider,
  Signature,
  type SignatureLike,
  SigningKey,
  hexlify,
  keccak256,
  toQuantity,
} from "ethers";
import { network } from "hardhat";

import { loadWasmKeccak } from "../../src/base/runtime/wasm-keccak.js";
import { IS_LONG_RUN } from "../long-run.js";
import { endSavings, replace, verifyOnce } from "../savings.js";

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

/** ethers recovers the sender of each transaction that a wallet has just signed. */
function rememberSigners(): void {
  const signers = new Map<string, string>();
  const [{ sign }, { recoverPublicKey }] = [SigningKey.prototype, SigningKey];
  const publicKeys = new WeakMap<SigningKey, string>();
  const keyOf = (digest: BytesLike, signature: SignatureLike) => hexlify(digest) + Signature.from(signature).serialized;
  replace(SigningKey.prototype, "sign", function (this: SigningKey, digest) {
    const signature = sign.call(this, digest);
    const publicKey = publicKeys.get(this) ?? this.publicKey;
    publicKeys.set(this, publicKey);
    signers.set(keyOf(digest, signature), publicKey);
    return signature;
  });
  replace(
    SigningKey,
    "recoverPublicKey",
    (digest, signature) => signers.get(keyOf(digest, signature)) ?? recoverPublicKey(digest, signature),
  );
}

/** Applies the savings to the enclosing suite, which must not assert estimates of gas. */
export function saveTransactionTime(): void {
  before(async () => {
    keccak256.register((await loadWasmKeccak()) ?? keccak256._);
    verifyOnce();
    rememberSigners();
    if (!IS_LONG_RUN) await skipGasSearch();
  });
  after(() => {
    keccak256.register(keccak256._);
    endSavings();
  });
}
