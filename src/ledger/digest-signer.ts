/** An ethers signer for an externally owned account, built on any function that signs digests. */
import {
  AbstractSigner,
  type Authorization,
  type AuthorizationRequest,
  type Provider,
  Signature,
  Transaction,
  type TransactionLike,
  type TransactionRequest,
  type TypedDataDomain,
  TypedDataEncoder,
  type TypedDataField,
  computeAddress,
  copyRequest,
  getAddress,
  getBigInt,
  hashAuthorization,
  hashMessage,
  resolveAddress,
} from "ethers";

import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import type { RemoteAccount } from "./account.js";

/** A key on secp256k1 that is not in this process. */
export interface DigestKey {
  /** 65 bytes (SEC 1, uncompressed). */
  readonly publicKey: Uint8Array;
  /** Returns a verified signature: r | s with the low s (EIP-2), and the recovery identifier. */
  sign(digest: Uint8Array): Promise<{ readonly signature: Uint8Array; readonly recovery: number }>;
}

/**
 * Signs transactions, messages (EIP-191), typed data (EIP-712) and authorizations (EIP-7702) as a `Wallet` does.
 * @example
 * ```ts
 * await keys.create("payroll", { kind: "secp256k1", custodians });
 * const signer = await keys.signer("payroll", payer.provider);
 * await payer.sendTransaction({ to: signer, value: 10n ** 17n });
 * const { status } = await (await signer.sendTransaction({ to: payer, value: 2n })).wait();
 * status; // => 1
 * ```
 */
export class DigestSigner extends AbstractSigner implements RemoteAccount {
  readonly address: string;
  readonly #key: DigestKey;

  constructor(key: DigestKey, provider: Provider | null = null) {
    super(provider);
    this.address = computeAddress(toHex0x(key.publicKey));
    this.#key = key;
  }

  async getAddress(): Promise<string> {
    return this.address;
  }

  connect(provider: Provider | null): DigestSigner {
    return new DigestSigner(this.#key, provider);
  }

  async signDigest(digest: Uint8Array): Promise<Signature> {
    const { signature, recovery } = await this.#key.sign(digest);
    const [r, s] = [toHex0x(signature.subarray(0, 32)), toHex0x(signature.subarray(32))];
    return Signature.from({ r, s, v: 27 + recovery });
  }

  /** @throws SwarmkeepError `transaction-sender` if `from` is another account */
  async signTransaction(request: TransactionRequest): Promise<string> {
    const { from, to, ...fields } = copyRequest(request);
    const sender = from ? getAddress(await resolveAddress(from, this)) : this.address;
    if (sender !== this.address) {
      throw new SwarmkeepError(`the transaction is from ${sender}, and the key is that of ${this.address}`, {
        kind: "usage",
        code: "transaction-sender",
        advice: "Leave out `from`, or sign with the key of that account.",
        details: { from: sender, address: this.address },
      });
    }
    const transaction = Transaction.from({
      ...fields,
      to: to ? await resolveAddress(to, this) : null,
    } as TransactionLike);
    transaction.signature = await this.signDigest(fromHex0x(transaction.unsignedHash));
    return transaction.serialized;
  }

  async signMessage(message: string | Uint8Array): Promise<string> {
    return (await this.signDigest(fromHex0x(hashMessage(message)))).serialized;
  }

  async signTypedData(
    domain: TypedDataDomain,
    types: Record<string, TypedDataField[]>,
    value: Record<string, unknown>,
  ): Promise<string> {
    const resolved = await TypedDataEncoder.resolveNames(domain, types, value, async (name) =>
      resolveAddress(name, this),
    );
    return (await this.signDigest(fromHex0x(TypedDataEncoder.hash(resolved.domain, types, resolved.value)))).serialized;
  }

  override async authorize(request: AuthorizationRequest): Promise<Authorization> {
    const { address, nonce, chainId } = await this.populateAuthorization(request);
    const fields = {
      address: await resolveAddress(address, this),
      nonce: getBigInt(nonce ?? 0),
      chainId: getBigInt(chainId ?? 0),
    };
    return { ...fields, signature: await this.signDigest(fromHex0x(hashAuthorization(fields))) };
  }
}
