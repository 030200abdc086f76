/** Recognises a file of age by its first bytes, without the library, which the device agent does not load. */
import { decodeText } from "../statements/text.js";

/** Covers the version line and the type of the first stanza. */
const TELLING_BYTES = 40;
const PASSPHRASE_START = "age-encryption.org/v1\n-> scrypt ";

/** The form of a file that age has encrypted; undefined for other files. */
export function ageFormOf(file: Uint8Array): "binary" | "text" | undefined {
  if (startOf(file).startsWith("age-encryption.org/")) return "binary";
  return decodeText(file.subarray(0, 256)).trimStart().startsWith("-----BEGIN AGE ENCRYPTED") ? "text" : undefined;
}

/** Whether a file in the binary form is encrypted under a passphrase. */
export function hasAgePassphrase(file: Uint8Array): boolean {
  return startOf(file).startsWith(PASSPHRASE_START);
}

function startOf(file: Uint8Array): string {
  return String.fromCharCode(...file.subarray(0, TELLING_BYTES));
}
