/** Files in the format of age, encrypted to an X25519 custody key and decrypted with it. */
import type { Identity } from "age-encryption";

import { ageRecipient, decodeFileKeyStanza, withHints } from "../core/age-format.js";
import type { KeyRecord } from "../core/record.js";
import { ageDecrypt, ageEncrypt } from "../../base/runtime/age.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decryptFileKey } from "./file-keys.js";
import type { KeyAccess } from "../client/custody-keys.js";

/** Limit of a file, which is held in memory. */
export const MAXIMUM_FILE_BYTES = 1 << 28;
/** Limit of an encrypted file: age adds a header, and 16 bytes to every 64 KiB. */
export const MAXIMUM_ENCRYPTED_BYTES = MAXIMUM_FILE_BYTES + (1 << 20);

/** Encrypts a file, without custodians. */
export async function encryptFile(record: KeyRecord, content: Uint8Array): Promise<Uint8Array> {
  return ageEncrypt(content, { recipients: [ageRecipient(record)] });
}

/**
 * Decrypts an age file, also one in its text form.
 * @throws SwarmkeepError `age-recipient`, `age-file`, and errors from `decryptFileKey`
 */
export async function decryptFile(access: KeyAccess, record: KeyRecord, file: Uint8Array): Promise<Uint8Array> {
  const identity: Identity = {
    async unwrapFileKey(stanzas) {
      const all = stanzas.map(({ args, body }) => ({ words: args, body }));
      const wrapped = all.flatMap((stanza) => decodeFileKeyStanza(stanza) ?? []);
      const fileKey = await decryptFileKey(access, record, withHints(wrapped, all));
      if (fileKey !== undefined) return fileKey;
      throw new SwarmkeepError("the file is not encrypted to this key", {
        kind: "refused",
        code: "age-recipient",
        advice: "Decrypt it with the key whose recipient the sender used; `swarmkeep keys list` prints all of them.",
      });
    },
  };
  return ageDecrypt(file, { identities: [identity] }, "the file");
}
