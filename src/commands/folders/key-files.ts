/** Recognises the files that a passphrase protects by their content, whatever their names. */

/** Number of leading bytes that are needed to recognise a file's type. */
const START_BYTES = 48;
const MAXIMUM_KEYSTORE_BYTES = 65_536;

/** A header has the salt for the sealed files in and below its folder. A keystore has its own. */
export type KeyFileKind = "header" | "sealed" | "keystore";

/** Returns how many leading bytes of a file `keyFileKind` needs. */
export function tellingBytes(name: string, size: number): number {
  return name.endsWith(".json") && size <= MAXIMUM_KEYSTORE_BYTES ? size : START_BYTES;
}

export function keyFileKind(name: string, start: Buffer): KeyFileKind | undefined {
  const text = start.toString();
  if (text.startsWith('{"version":1,"kdf":"scrypt"')) return "header";
  if (text.startsWith('{"version":1,"purpose":')) return "sealed";
  return name.endsWith(".json") && /"crypto"\s*:\s*\{/i.test(text) && /"kdf"\s*:/.test(text) ? "keystore" : undefined;
}

/** Whether a keystore is one of EIP-2335, and not of an account. */
export function isBlsKeystore(text: string): boolean {
  return /"pubkey"\s*:/.test(text);
}
