/**
 * User operations of ERC-4337 as bundlers take them, and their hashes. Hashes are computed here, because a node that is
 * asked for one could return that of another operation.
 */
import {
  AbiCoder,
  TypedDataEncoder,
  type TypedDataField,
  concat,
  dataLength,
  keccak256,
  toBeHex,
  toQuantity,
} from "ethers";

import { SwarmkeepError } from "../../base/runtime/errors.js";

/** The parameter of `eth_sendUserOperation`, for an account that exists. All fields are hexadecimal. */
export interface UserOperation {
  readonly sender: string;
  readonly nonce: string;
  readonly callData: string;
  readonly callGasLimit: string;
  readonly verificationGasLimit: string;
  readonly preVerificationGas: string;
  readonly maxFeePerGas: string;
  readonly maxPriorityFeePerGas: string;
  /** Pays in place of the account, with the three fields below. */
  readonly paymaster?: string;
  readonly paymasterVerificationGasLimit?: string;
  readonly paymasterPostOpGasLimit?: string;
  readonly paymasterData?: string;
  readonly signature: string;
}

/** A user operation as entry points take it. */
export interface PackedUserOperation {
  readonly sender: string;
  readonly nonce: string;
  readonly initCode: string;
  readonly callData: string;
  readonly accountGasLimits: string;
  readonly preVerificationGas: string;
  readonly gasFees: string;
  readonly paymasterAndData: string;
  readonly signature: string;
}

/** Supported entry point versions. They share the operation format but hash it differently. */
export type EntryPointVersion = "0.7" | "0.8";

/** Addresses of the published entry points, the same on all chains. */
const PUBLISHED: Readonly<Record<string, EntryPointVersion>> = {
  "0x0000000071727de22e5e9d8baf0edac6f37da032": "0.7",
  "0x4337084d9e255ff0702461cf8895ce9e3b5ff108": "0.8",
};
const DOMAIN = { name: "ERC4337", version: "1" } as const;
const TYPES: Record<string, TypedDataField[]> = {
  PackedUserOperation: [
    { name: "sender", type: "address" },
    { name: "nonce", type: "uint256" },
    { name: "initCode", type: "bytes" },
    { name: "callData", type: "bytes" },
    { name: "accountGasLimits", type: "bytes32" },
    { name: "preVerificationGas", type: "uint256" },
    { name: "gasFees", type: "bytes32" },
    { name: "paymasterAndData", type: "bytes" },
  ],
};
const coder = AbiCoder.defaultAbiCoder();

/**
 * Returns the version of a canonical ERC-4337 entry point, by its address.
 * @throws SwarmkeepError `entry-point-version`
 */
export function versionOfEntryPoint(address: string): EntryPointVersion {
  const version = PUBLISHED[address.toLowerCase()];
  if (version !== undefined) return version;
  throw new SwarmkeepError(`the entry point ${address} is not a published one of version 0.7 or 0.8`, {
    kind: "usage",
    code: "entry-point-version",
    advice: "Give the signer its `entryPointVersion`, which determines how operations are hashed.",
    details: { address },
  });
}

export function packUserOperation(operation: UserOperation): PackedUserOperation {
  const { sender, nonce, callData, preVerificationGas, signature, paymaster } = operation;
  const pair = (high = "0x0", low = "0x0"): string => concat([toBeHex(high, 16), toBeHex(low, 16)]);
  const { paymasterVerificationGasLimit, paymasterPostOpGasLimit, paymasterData = "0x" } = operation;
  return {
    sender,
    nonce,
    initCode: "0x",
    callData,
    accountGasLimits: pair(operation.verificationGasLimit, operation.callGasLimit),
    preVerificationGas,
    gasFees: pair(operation.maxPriorityFeePerGas, operation.maxFeePerGas),
    paymasterAndData:
      paymaster === undefined
        ? "0x"
        : concat([paymaster, pair(paymasterVerificationGasLimit, paymasterPostOpGasLimit), paymasterData]),
    signature,
  };
}

export interface EntryPointOfChain {
  readonly address: string;
  readonly chainId: bigint;
  readonly version: EntryPointVersion;
}

/** The hash that the owner signs, as `getUserOpHash` of the entry point returns it. */
export function userOperationHash(operation: UserOperation, { address, chainId, version }: EntryPointOfChain): string {
  const { signature: _, ...packed } = packUserOperation(operation);
  if (version === "0.8") {
    return TypedDataEncoder.hash({ ...DOMAIN, chainId, verifyingContract: address }, TYPES, packed);
  }
  const fields = coder.encode(
    ["address", "uint256", "bytes32", "bytes32", "bytes32", "uint256", "bytes32", "bytes32"],
    [
      packed.sender,
      packed.nonce,
      keccak256(packed.initCode),
      keccak256(packed.callData),
      packed.accountGasLimits,
      packed.preVerificationGas,
      packed.gasFees,
      keccak256(packed.paymasterAndData),
    ],
  );
  return keccak256(coder.encode(["bytes32", "address", "uint256"], [keccak256(fields), address, chainId]));
}

/** Gas overhead of a bundle with one operation: a fixed amount for the transaction, plus 16 per calldata byte. */
const BUNDLE_GAS = 60_000;
const BYTE_GAS = 16;

/**
 * Estimates `preVerificationGas` from above. On chains with an extra fee for calldata, use the bundler's estimate
 * instead.
 */
export function preVerificationGas(operation: Pick<UserOperation, "callData" | "signature">): string {
  return toQuantity(BUNDLE_GAS + BYTE_GAS * (dataLength(operation.callData) + dataLength(operation.signature)));
}
