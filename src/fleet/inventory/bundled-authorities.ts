/** Finds the CAs that a factory has exported together with its devices' certificates. */
import { MAXIMUM_FILE_ENTRIES, objectsOfFile } from "../../base/encoding/files/certificate-file.js";
import { outlineOf } from "../../base/encoding/files/outline.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { ListProblem, type Row } from "./list-source.js";

export type BlockReader = (visit: (row: Row) => void) => Promise<void>;

const textOfName = (name: Uint8Array): string => Buffer.from(name).toString("latin1");

/**
 * Returns the positions of all CAs in a list of certificates, if one of them has issued an end entity of it. CA:TRUE
 * alone is not enough: devices have it too, after `openssl req -x509` or with DICE.
 */
export async function bundledAuthorities(read: BlockReader): Promise<ReadonlySet<number>> {
  const [positions, subjects, issuers] = [new Set<number>(), new Set<string>(), new Set<string>()];
  let position = 0;
  try {
    await read(({ cells: [cell = ""] }) => {
      const [object] = objectsOfFile(cell);
      if (object?.kind !== "certificate" || Math.max(subjects.size, issuers.size) > MAXIMUM_FILE_ENTRIES)
        throw new ListProblem("it is not a bundle");
      const { isAuthority, subject, issuer } = outlineOf(object);
      if (isAuthority) {
        positions.add(position);
        subjects.add(textOfName(subject));
      } else if (Buffer.compare(issuer, subject) !== 0) issuers.add(textOfName(issuer));
      position++;
    });
  } catch (error) {
    // The reading of the devices reports damage, with its place.
    if (error instanceof ListProblem || error instanceof Refusal) return new Set();
    throw error;
  }
  return [...issuers].some((name) => subjects.has(name)) ? positions : new Set();
}
