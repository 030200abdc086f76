/**
 * The package `age-encryption`, which has the format of age's files. It is an optional peer dependency: most people
 * have age itself, and `age-plugin-swarmkeep` needs no package.
 */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { installCommand } from "../../base/runtime/installation.js";

/** The version to install, for error messages. */
const PACKAGE = "age-encryption@0.4.0";

export interface AgeEncrypter {
  encrypt(content: Uint8Array | string): Promise<Uint8Array>;
}

/** The parts of the package that are used here. */
export interface AgeEncryption {
  readonly Encrypter: new () => AgeEncrypter & {
    addRecipient(recipient: string | { wrapFileKey(): PackageStanza[] }): void;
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

/**
 * Imports the optional package `age-encryption`.
 * @throws SwarmkeepError `age-missing`
 */
export async function loadAge(): Promise<AgeEncryption> {
  // Import through a variable: with a literal name, the compiler would require the optional package.
  const name = PACKAGE.split("@")[0] as string;
  try {
    return (await import(name)) as AgeEncryption;
  } catch (cause) {
    throw new SwarmkeepError("age files need the package age-encryption, which is not installed", {
      kind: "environment",
      code: "age-missing",
      advice: `Use the program age, or install the package: ${installCommand([PACKAGE])}`,
      cause,
    });
  }
}

/**
 * Returns an object that encrypts files to an age recipient.
 * @param mark type of an empty stanza in the header, by which the file can be recognised. Readers of age skip unknown
 *   stanzas.
 * @throws SwarmkeepError `age-missing`, `bad-age-recipient`
 */
export async function ageEncrypter(recipient: string, mark?: string): Promise<AgeEncrypter> {
  const encrypter = new (await loadAge()).Encrypter();
  try {
    encrypter.addRecipient(recipient);
    if (mark !== undefined) encrypter.addRecipient({ wrapFileKey: () => [{ args: [mark], body: new Uint8Array() }] });
    return encrypter;
  } catch {
    // Quote only a prefix and omit the cause, because the user may have passed a secret key by mistake.
    throw new SwarmkeepError(`${JSON.stringify(recipient.slice(0, 15))}... is not an age recipient`, {
      kind: "usage",
      code: "bad-age-recipient",
      advice: "Give the line age1... that `age-keygen -y` prints; keys of SSH and of plugins are not supported.",
    });
  }
}
