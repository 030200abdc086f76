/** Ledger accounts in Web3 Secret Storage (version 3), the format of other Ethereum tools. */
import { scrypt as nativeScrypt } from "node:crypto";
import { promisify } from "node:util";

import { decryptKeystoreJson, encryptKeystoreJson, getAddress, isError, isKeystoreJson, scrypt } from "ethers";

import * as v from "../encoding/schema.js";
import { decodeText } from "../statements/text.js";
import { readLimited, writeAtomically } from "./atomic-file.js";
import { keystoreDamaged, keystoreWrongPassphrase } from "./keystore-errors.js";
import { type KdfCost, STRONG_KDF } from "./sealed-file.js";

/** Memory limit of a key derivation: a file could demand more than the machine has. */
const MAXIMUM_MEMORY = 2 ** 30;

/** ethers derives keys in JavaScript; OpenSSL is several times faster and uses another thread. */
const derive = promisify<Uint8Array, Uint8Array, number, object, Buffer>(nativeScrypt);
scrypt.register((passphrase, salt, N, r, p, length) =>
  derive(passphrase, salt, length, { N, r, p, maxmem: MAXIMUM_MEMORY }),
);

export interface AccountKeystoreContent {
  /** Checksummed (EIP-55). */
  readonly address: string;
  /** 0x and 64 hexadecimal digits. */
  readonly privateKey: string;
}

export async function writeAccountKeystore(
  path: string,
  passphrase: string,
  account: AccountKeystoreContent,
  cost: KdfCost = STRONG_KDF,
): Promise<void> {
  const json = await encryptKeystoreJson(
    { address: getAddress(account.address), privateKey: account.privateKey },
    passphrase,
    { scrypt: { N: cost.n, r: cost.r, p: cost.p } },
  );
  await writeAtomically(path, `${json}\n`);
}

/** @throws SwarmkeepError `wrong-passphrase`, `keystore-damaged`, and file errors. */
export async function readAccountKeystore(path: string, passphrase: string): Promise<AccountKeystoreContent> {
  return openAccountKeystore(path, await readLimited(path, 65_536), passphrase);
}

/** Returns the address that a keystore states, which needs no passphrase. @throws SwarmkeepError `keystore-damaged` */
export async function readAccountAddress(path: string): Promise<string> {
  const refuse = (problem: string) => keystoreDamaged(path, problem);
  const { address } = v.readJson(
    v.object({ address: v.text("an address", /^[0-9a-f]{40}$/) }),
    await readLimited(path, 65_536),
    refuse,
  );
  return getAddress(address);
}

/** Works like `readAccountKeystore`, for the content of the file. */
export async function openAccountKeystore(
  path: string,
  content: Uint8Array,
  passphrase: string,
): Promise<AccountKeystoreContent> {
  const json = decodeText(content);
  if (!isKeystoreJson(json)) throw keystoreDamaged(path, "it is not a Web3 Secret Storage keystore");
  try {
    const { address, privateKey } = await decryptKeystoreJson(json, passphrase);
    return { address, privateKey };
  } catch (error) {
    if (isError(error, "INVALID_ARGUMENT") && /password/.test(error.message)) {
      throw keystoreWrongPassphrase(path, error);
    }
    throw keystoreDamaged(path, "its fields are inconsistent", error);
  }
}
