/** Reads the oldest format of the file of instance leases. */
import type { CborValue } from "../../../base/encoding/cbor.js";

/** Number of fields in a file of Swarmkeep 0.1.0. */
const OLDER_LENGTH = 3;

/** Adds the first field, `isSilenced`, to a decoded file that lacks it. */
export function currentLeaseFields(value: CborValue): CborValue {
  return Array.isArray(value) && value.length === OLDER_LENGTH ? [false, ...value] : value;
}
