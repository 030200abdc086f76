/**
 * Files in the format of age, encrypted to an X25519 custody key and decrypted with it. The format is that of the package
 * `age-encryption`, an optional peer dependency: most people have age itself, and `age-plugin-swarmkeep` needs no package.
 */
import { ageRecipient, decodeFileKeyStanza } from "../core/age-format.js";
import type { KeyRecord } from "../core/record.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decryptFileKey } from "./age-decryption.js";
import type { CustodianClient } from "../client/custodian-client.js";

/** The version to install, for error messages. */
const PACKAGE = "age-encryption@0.3.1";
/** Limit of a file, which is held in memory. */
export const MAXIMUM_FILE_BYTES = 1 << 28;
const ARMOR = "-----BEGIN AGE ENCRYPTED FILE-----";

/** The parts of the package that are used here. */
interface AgeEncryption {
  readonly Encrypter: new () => {
    addRecipient(recipient: string): void;
    encrypt(content: Uint8Array): Promise<Uint8Array>;
  };
  readonly Decrypter: new () => {
    addIdentity(identity: { unwrapFileKey(stanzas: readonly PackageStanza[]): Promise<Uint8Array | null> }): void;
    decrypt(file: Uint8Array): Promise<Uint8Array>;
  };
  readonly armor: { decode(text: string): Uint8Array };
}

interface PackageStanza {
  readonly args: readonly string[];
  readonly body: Uint8Array;
}

/** Encrypts a file, without custodians. @throws SwarmkeepError `age-missing` */
export async function encryptFile(record: KeyRecord, content: Uint8Array): Promise<Uint8Array> {
  const { Encrypter } = await loadPackage();
  const encrypter = new Encrypter();
  encrypter.addRecipient(ageRecipient(record));
  return encrypter.encrypt(content);
}

/**
 * Decrypts a file of age, also one in its text form.
 * @throws SwarmkeepError `age-missing`, `age-recipient`, `age-file`, and those of `decryptFileKey`
 */
export async function decryptFile(
  custodians: CustodianClient,
  record: KeyRecord,
  file: Uint8Array,
): Promise<Uint8Array> {
  const { Decrypter, armor } = await loadPackage();
  const decrypter = new Decrypter();
  decrypter.addIdentity({
    async unwrapFileKey(stanzas) {
      const wrapped = stanzas.map(({ args, body }) => decodeFileKeyStanza({ words: args, body }));
      const fileKey = await decryptFileKey(
        custodians,
        record,
        wrapped.filter((one) => one !== undefined),
      );
      if (fileKey !== undefined) return fileKey;
      throw new SwarmkeepError("the file is not encrypted to this key", {
        kind: "refused",
        code: "age-recipient",
        advice: "Decrypt it with the key whose recipient the sender used; `swarmkeep keys list` prints all of them.",
      });
    },
  });
  try {
    const isText = Buffer.from(file.subarray(0, ARMOR.length)).toString("latin1") === ARMOR;
    return await decrypter.decrypt(isText ? armor.decode(Buffer.from(file).toString("latin1")) : file);
  } catch (cause) {
    if (cause instanceof SwarmkeepError) throw cause;
    throw new SwarmkeepError(`the file is incomplete or was not made by age: ${(cause as Error).message}`, {
      kind: "refused",
      code: "age-file",
      advice: "Get the file again from its sender.",
      cause,
    });
  }
}

async function loadPackage(): Promise<AgeEncryption> {
  // A variable, since the compiler would require the package for a constant.
  const name = PACKAGE.split("@")[0] as string;
  try {
    return (await import(name)) as AgeEncryption;
  } catch (cause) {
    throw new SwarmkeepError(
      "`keys encrypt` and `keys decrypt` need the package age-encryption, which is not installed",
      {
        kind: "environment",
        code: "age-missing",
        advice: `Run: npm install ${PACKAGE}; or use the program age.`,
        cause,
      },
    );
  }
}
