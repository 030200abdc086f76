/** BLS12-381 secrets in EIP-2335 keystores, the format of Ethereum's validators and remote signers. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { readHex } from "../encoding/hex.js";
import * as v from "../encoding/schema.js";
import { decodeText } from "../statements/text.js";
import { readLimited, writeAtomically } from "./atomic-file.js";
import { Keystore, isValidKeystore } from "./eip2335.js";
import { type KdfCost, STRONG_KDF } from "./sealed-file.js";
import { keystoreDamaged, keystoreWrongPassphrase } from "./keystore-errors.js";

/** The scrypt cost limit: above the 2^18 used in EIP-2335, but low enough not to exhaust a small machine's memory. */
const MAXIMUM_N = 1 << 20;
const MAXIMUM_ITERATIONS = 1 << 24;

export interface BlsKeystoreContent {
  /** 32 bytes, big-endian; erase after use. */
  readonly secretKey: Uint8Array;
  /** 48 bytes, compressed G1, as stated in the file: not checked against the secret. */
  readonly publicKey: Uint8Array;
}

/** Writes an EIP-2335 keystore. `description` is stored in clear text. */
export async function writeBlsKeystore(
  path: string,
  passphrase: string,
  key: BlsKeystoreContent,
  description: string,
  cost: KdfCost = STRONG_KDF,
): Promise<void> {
  const keystore = await Keystore.create(passphrase, key.secretKey, key.publicKey, "", description, {
    function: "scrypt",
    params: { dklen: 32, n: cost.n, r: cost.r, p: cost.p, salt: bytesToHex(randomBytes(32)) },
  });
  await writeAtomically(path, `${keystore.stringify()}\n`);
}

/** @throws SwarmkeepError `wrong-passphrase`, `keystore-damaged`, and file errors. */
export async function readBlsKeystore(path: string, passphrase: string): Promise<BlsKeystoreContent> {
  return openBlsKeystore(path, await readLimited(path, 65_536), passphrase);
}

/** Works like `readBlsKeystore`, for the content of the file. */
export async function openBlsKeystore(
  path: string,
  content: Uint8Array,
  passphrase: string,
): Promise<BlsKeystoreContent> {
  const keystore = parse(path, decodeText(content));
  let secretKey: Uint8Array;
  try {
    // `decrypt` does not distinguish a wrong passphrase from a damaged file: both fail the keystore's checksum.
    secretKey = await keystore.decrypt(passphrase);
  } catch (error) {
    throw keystoreWrongPassphrase(path, error);
  }
  if (secretKey.length !== 32) throw keystoreDamaged(path, `its secret has ${secretKey.length} bytes instead of 32`);
  return { secretKey, publicKey: readHex(keystore.pubkey) ?? new Uint8Array() };
}

function parse(path: string, text: string): Keystore {
  const value = v.readJson(v.unknown(), text, (problem) => keystoreDamaged(path, problem));
  if (!isValidKeystore(value)) throw keystoreDamaged(path, "it is not an EIP-2335 keystore");
  const { kdf } = value.crypto;
  const cost = kdf.function === "scrypt" ? kdf.params.n * kdf.params.r * kdf.params.p : kdf.params.c;
  if (!(cost <= (kdf.function === "scrypt" ? MAXIMUM_N * 8 : MAXIMUM_ITERATIONS))) {
    throw keystoreDamaged(path, "its key derivation needs too much memory");
  }
  return Keystore.fromObject(value);
}
