/**
 * An Ethereum account whose key is in a PKCS#11 token, which signs transactions and statements. The token returns r and
 * s; the low s (EIP-2) and the recovery bit are computed here.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import { BaseWallet, Signature, SigningKey, computeAddress, randomBytes, recoverAddress } from "ethers";

import { fromHex0x, toHex0x } from "../encoding/hex.js";
import { SwarmkeepError } from "../statements/errors.js";
import { type TokenKeyLocation, type TokenSigner, openTokenSigner } from "./pkcs11.js";

/** Order of the group (SEC 2, section 2.4.1). */
const ORDER = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n;

export interface TokenAccount {
  readonly wallet: BaseWallet;
  close(): void;
}

/** @throws SwarmkeepError as `openTokenSigner` */
export async function openTokenAccount(place: TokenKeyLocation, pin: string): Promise<TokenAccount> {
  const signer = await openTokenSigner(place, pin);
  try {
    // Sign once to check that the keys match. The public key is a separate token object, which anyone with the PIN
    // could replace.
    signatureOf(signer, toHex0x(randomBytes(32)));
  } catch (error) {
    signer.close();
    throw error;
  }
  // The members of a signing key that ethers uses; those that would reveal the key throw.
  const key: Pick<SigningKey, "publicKey" | "compressedPublicKey" | "sign" | "privateKey" | "computeSharedSecret"> = {
    publicKey: toHex0x(signer.publicKey),
    compressedPublicKey: SigningKey.computePublicKey(signer.publicKey, true),
    sign: (digest) => signatureOf(signer, typeof digest === "string" ? digest : toHex0x(digest)),
    get privateKey(): string {
      throw inToken(place);
    },
    computeSharedSecret() {
      throw inToken(place);
    },
  };
  return { wallet: new BaseWallet(key as SigningKey), close: () => signer.close() };
}

function signatureOf({ publicKey, sign }: TokenSigner, digest: string): Signature {
  const made = bytesToHex(sign(fromHex0x(digest)));
  const s = BigInt(`0x${made.slice(64)}`);
  const low = s > ORDER / 2n ? ORDER - s : s;
  const parts = { r: `0x${made.slice(0, 64)}`, s: `0x${low.toString(16).padStart(64, "0")}` };
  const address = computeAddress(toHex0x(publicKey));
  const candidates = ([27, 28] as const).map((v) => Signature.from({ ...parts, v }));
  const found = candidates.find((one) => recoverAddress(digest, one) === address);
  if (found !== undefined) return found;
  throw new SwarmkeepError(`the token's signature is not valid for ${address}`, {
    kind: "environment",
    code: "token-failed",
    advice: "Try again. If the error persists, the token's private and public key with this label do not match.",
    details: { address },
  });
}

function inToken({ token, key }: TokenKeyLocation): SwarmkeepError {
  return new SwarmkeepError(`the key ${key} cannot leave the token ${token}`, {
    kind: "usage",
    code: "token-key-confined",
    advice: "Sign with the token.",
    details: { token, key },
  });
}
