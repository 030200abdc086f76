/** A signer for ethers whose account is the contract CustodyAccount, and whose key is in custody. */
import { bls12_381 } from "@noble/curves/bls12-381.js";
import {
  AbiCoder,
  AbstractSigner,
  type Provider,
  type Signer,
  type TransactionRequest,
  type TransactionResponse,
  TypedDataEncoder,
  type TypedDataDomain,
  type TypedDataField,
  ZeroAddress,
  concat,
  hashMessage,
  id,
  keccak256,
  resolveAddress,
  toBeHex,
  toQuantity,
  toUtf8Bytes,
} from "ethers";

import { type CustodyAccount, CustodyAccount__factory } from "../../../typechain-types/index.js";
import { g2ForLedger, g2ToEip2537 } from "../../base/crypto/points.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { publicKeyStruct } from "../../ledger/points.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import {
  type EntryPointVersion,
  type UserOperation,
  preVerificationGas,
  userOperationHash,
  versionOfEntryPoint,
} from "./user-operation.js";

export type { EntryPointVersion, UserOperation } from "./user-operation.js";

/** A key of the kind `bls`. */
export interface AccountOwner {
  /** 48 bytes. */
  readonly publicKey: Uint8Array;
  /** The BLS signature of a message, 96 bytes. */
  sign(message: Uint8Array): Promise<Uint8Array>;
}

/** ERC-7821 execution mode for a batch of calls that reverts as a whole. */
export const BATCH_MODE = `0x01${"00".repeat(31)}`;
const DOMAIN = { name: "SwarmkeepAccount", version: "1" } as const;
const SIGNED_CALLS: Record<string, TypedDataField[]> = {
  SignedCalls: [
    { name: "payer", type: "address" },
    { name: "mode", type: "bytes32" },
    { name: "executionData", type: "bytes" },
    { name: "nonce", type: "uint256" },
    { name: "deadline", type: "uint256" },
  ],
};
/** Selector of an entry point's getNonce(address,uint192). */
const GET_NONCE = id("getNonce(address,uint192)").slice(0, 10);
/** Gas to verify a BLS signature, with a margin for chains where precompiles cost more. */
const VERIFICATION_GAS = 400_000;
/** How long a transaction may take to be mined, in seconds. */
const DEFAULT_SECONDS = 3_600;
const coder = AbiCoder.defaultAbiCoder();

/**
 * Deploys an account that obeys a custody key.
 * @param payer pays for the transaction, and has no rights
 * @param entryPoint the ERC-4337 entry point that may send user operations; none by default
 * @example
 * ```ts
 * await keys.create("owner", { kind: "bls", custodians });
 * const account = await deployCustodyAccount(await keys.accountOwner("owner"), payer);
 * account.length; // => 42
 * ```
 */
export async function deployCustodyAccount(
  owner: Pick<AccountOwner, "publicKey">,
  payer: Signer,
  entryPoint = `0x${"00".repeat(20)}`,
): Promise<string> {
  const account = await new CustodyAccount__factory(payer).deploy(publicKeyStruct(owner.publicKey), entryPoint);
  await account.waitForDeployment();
  return account.getAddress();
}

export interface AccountSignerOptions {
  /** Address of the account. */
  readonly account: string;
  readonly owner: AccountOwner;
  /** Submits transactions and pays their gas; it has no rights. Not needed for signatures. */
  readonly payer?: Signer;
  readonly provider?: Provider;
  /** Version of the account's ERC-4337 entry point. Needed only if that is not a canonical deployment. */
  readonly entryPointVersion?: EntryPointVersion;
}

/**
 * Signs messages and typed data for contracts that accept ERC-1271, in the nested form of ERC-7739, and sends
 * transactions from the account. The account itself has no transactions: those are calls that `payer` submits.
 * @example
 * ```ts
 * await keys.create("treasury", { kind: "bls", custodians });
 * const owner = await keys.accountOwner("treasury");
 * const account = await deployCustodyAccount(owner, payer);
 * await payer.sendTransaction({ to: account, value: 5n });
 * const signer = new CustodyAccountSigner({ account, owner, payer });
 * const { status } = await (await signer.sendTransaction({ to: payer, value: 2n })).wait();
 * status; // => 1
 * await signer.provider.getBalance(account); // => 3n
 * await signer.signTransaction(); // throws "account-transaction"
 * ```
 */
export class CustodyAccountSigner extends AbstractSigner {
  readonly #options: AccountSignerOptions;
  readonly #sending = new WorkQueue();
  #previous: TransactionResponse | undefined;

  constructor(options: AccountSignerOptions) {
    super(options.provider ?? options.payer?.provider ?? null);
    this.#options = options;
  }

  async getAddress(): Promise<string> {
    return this.#options.account;
  }

  connect(provider: Provider | null): CustodyAccountSigner {
    const { provider: _, ...options } = this.#options;
    return new CustodyAccountSigner(provider === null ? options : { ...options, provider });
  }

  /**
   * Always fails: a contract account cannot sign transactions. Use `sendTransaction`.
   * @throws SwarmkeepError `account-transaction`
   */
  async signTransaction(): Promise<string> {
    throw new SwarmkeepError("an account contract cannot sign transactions", {
      kind: "usage",
      code: "account-transaction",
      advice: "Call sendTransaction, which has the signer's `payer` submit the call.",
    });
  }

  async signMessage(message: string | Uint8Array): Promise<string> {
    const contents = concat([id("PersonalSign(bytes prefixed)"), hashMessage(message)]);
    const domain = TypedDataEncoder.hashDomain(await this.#domain());
    return this.#sign(keccak256(concat(["0x1901", domain, keccak256(contents)])));
  }

  async signTypedData(
    domain: TypedDataDomain,
    types: Record<string, TypedDataField[]>,
    value: Record<string, unknown>,
  ): Promise<string> {
    const encoder = TypedDataEncoder.from(types);
    const { primaryType } = encoder;
    const separator = TypedDataEncoder.hashDomain(domain);
    const contents = encoder.hashStruct(primaryType, value);
    const described = sortedTypes(encoder);
    const nested = `TypedDataSign(${primaryType} contents,string name,string version,uint256 chainId,address verifyingContract,bytes32 salt)`;
    const { name, version, chainId, verifyingContract } = await this.#domain();
    const own = coder.encode(
      ["bytes32", "bytes32", "uint256", "address", "bytes32"],
      [id(name), id(version), chainId, verifyingContract, toBeHex(0, 32)],
    );
    const struct = keccak256(concat([id(nested + described), contents, own]));
    const signature = await this.#sign(keccak256(concat(["0x1901", separator, struct])));
    // Append the primary type's name explicitly (ERC-7739), because the sorted types need not start with it.
    const description = toUtf8Bytes(described + primaryType);
    return concat([signature, separator, contents, description, toBeHex(description.length, 2)]);
  }

  /**
   * Signs a call from the account, which `payer` submits. Waits for this signer's previous call to be mined, since each
   * call signs the next nonce.
   * @throws SwarmkeepError `account-payer`, `account-call`
   */
  override sendTransaction(request: TransactionRequest): Promise<TransactionResponse> {
    return this.#sending.run(async () => {
      const previous = this.#previous;
      this.#previous = undefined;
      // Continue if the previous transaction failed, was replaced or was dropped: it has not used its nonce.
      const isKnown = previous !== undefined && (await previous.provider.getTransaction(previous.hash)) !== null;
      if (isKnown) await previous.wait(1, 1_000 * DEFAULT_SECONDS).catch(() => undefined);
      this.#previous = await this.#send(request);
      return this.#previous;
    });
  }

  async #send(request: TransactionRequest): Promise<TransactionResponse> {
    const { payer } = this.#options;
    if (payer === undefined) {
      throw new SwarmkeepError("the signer has no payer for transactions", {
        kind: "usage",
        code: "account-payer",
        advice: "Give the signer a `payer`: any account with funds for gas.",
      });
    }
    const calls = await this.#encodeCalls([request]);
    const account = this.#account(payer);
    const [nonce, block] = await Promise.all([account.signedCalls(), payer.provider?.getBlock("latest")]);
    const deadline = (block?.timestamp ?? Math.floor(Date.now() / 1_000)) + DEFAULT_SECONDS;
    const signed = { payer: await payer.getAddress(), mode: BATCH_MODE, executionData: calls, nonce, deadline };
    const signature = await this.#sign(TypedDataEncoder.hash(await this.#domain(), SIGNED_CALLS, signed));
    return account.executeSigned(BATCH_MODE, calls, deadline, signature);
  }

  /**
   * A user operation that makes these calls, all or none, with its gas estimated and a signature that only serves for
   * estimates of a bundler (`eth_estimateUserOperationGas`). The account pays from its deposit at the entry point, or
   * from its balance.
   * @param changes fields that replace the estimated ones
   * @throws SwarmkeepError `account-entry-point`, `account-call`, `account-provider`
   */
  async buildUserOperation(
    calls: TransactionRequest | readonly TransactionRequest[],
    changes: Partial<UserOperation> = {},
  ): Promise<UserOperation> {
    const provider = this.#provider();
    const sender = this.#options.account;
    const entryPoint = await this.#entryPoint();
    const given = (Array.isArray(calls) ? calls : [calls]) as readonly TransactionRequest[];
    const data = [BATCH_MODE, await this.#encodeCalls(given)] as const;
    const callData = this.#account(provider).interface.encodeFunctionData("execute", [...data]);
    const nonceOf = async (): Promise<string> => {
      const words = coder.encode(["address", "uint192"], [sender, 0]).slice(2);
      return toQuantity(await provider.call({ to: entryPoint, data: GET_NONCE + words }));
    };
    const estimate = (): Promise<bigint> => provider.estimateGas({ from: entryPoint, to: sender, data: callData });
    const [nonce, callGasLimit, fees] = await Promise.all([
      changes.nonce ?? nonceOf(),
      changes.callGasLimit ?? estimate().then(toQuantity),
      provider.getFeeData(),
    ]);
    const operation = {
      sender,
      nonce,
      callData,
      callGasLimit,
      verificationGasLimit: toQuantity(VERIFICATION_GAS),
      maxFeePerGas: toQuantity(fees.maxFeePerGas ?? fees.gasPrice ?? 0n),
      maxPriorityFeePerGas: toQuantity(fees.maxPriorityFeePerGas ?? fees.gasPrice ?? 0n),
      signature: toHex0x(g2ToEip2537(bls12_381.G2.Point.BASE)),
    };
    return { ...operation, preVerificationGas: preVerificationGas(operation), ...changes };
  }

  /**
   * The operation with the owner's signature, for `eth_sendUserOperation`.
   * @throws SwarmkeepError from `userOperationHash`
   */
  async signUserOperation(operation: UserOperation): Promise<UserOperation> {
    return { ...operation, signature: await this.#sign(await this.userOperationHash(operation)) };
  }

  /**
   * Returns the hash that the owner signs, and by which bundlers identify the operation.
   * @throws SwarmkeepError `account-entry-point`, `entry-point-version`, `account-provider`
   */
  async userOperationHash(operation: UserOperation): Promise<string> {
    const { chainId } = await this.#provider().getNetwork();
    const address = await this.#entryPoint();
    const version = this.#options.entryPointVersion ?? versionOfEntryPoint(address);
    return userOperationHash(operation, { address, chainId, version });
  }

  async #entryPoint(): Promise<string> {
    const address = await this.#account(this.#provider()).entryPoint();
    if (address !== ZeroAddress) return address;
    throw new SwarmkeepError("the account contract has no ERC-4337 entry point", {
      kind: "usage",
      code: "account-entry-point",
      advice: "Deploy another account with `deployCustodyAccount(owner, payer, entryPoint)`, or use sendTransaction.",
    });
  }

  /**
   * Encodes transaction requests as a batch of calls for the account contract.
   * @throws SwarmkeepError `account-call`
   */
  async #encodeCalls(requests: readonly TransactionRequest[]): Promise<string> {
    const calls = requests.map(async ({ to, value, data }) => {
      if (to !== null && to !== undefined) return [await resolveAddress(to, this), value ?? 0n, data ?? "0x"];
      throw new SwarmkeepError("an account contract cannot create contracts by a transaction without a recipient", {
        kind: "usage",
        code: "account-call",
        advice: "Call a contract that deploys others, or deploy with the payer.",
      });
    });
    return coder.encode(["tuple(address,uint256,bytes)[]"], [await Promise.all(calls)]);
  }

  #account(runner: Signer | Provider): CustodyAccount {
    return CustodyAccount__factory.connect(this.#options.account, runner);
  }

  /**
   * Returns this signer's provider, or else the payer's.
   * @throws SwarmkeepError `account-provider`
   */
  #provider(): Provider {
    const provider = this.provider ?? this.#options.payer?.provider;
    if (provider !== null && provider !== undefined) return provider;
    throw new SwarmkeepError("the signer does not know its chain", {
      kind: "usage",
      code: "account-provider",
      advice: "Give it a provider, or a payer with one.",
    });
  }

  async #domain() {
    const { chainId } = await this.#provider().getNetwork();
    return { ...DOMAIN, chainId, verifyingContract: this.#options.account };
  }

  /** A signature as the contract takes it: 256 bytes. */
  async #sign(digest: string): Promise<string> {
    return toHex0x(g2ForLedger(await this.#options.owner.sign(fromHex0x(digest))));
  }
}

/** All types in alphabetical order, as EIP-712 encodes those that another type refers to. */
function sortedTypes(encoder: TypedDataEncoder): string {
  const described = encoder.encodeType(encoder.primaryType);
  const single = described.match(/[^()]+\([^()]*\)/g) ?? [];
  return single.toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1)).join("");
}

function nameOf(type: string): string {
  return type.slice(0, type.indexOf("("));
}
