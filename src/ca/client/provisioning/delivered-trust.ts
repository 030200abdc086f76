/** The type is apart from its schemas, because public declarations must not depend on the schema library. */
import type { GenerationTrust } from "../../../committee/core/succession.js";

/** The part of a delivery that keeps a root key or a spare key from deciding the first trust bundle alone. */
export interface DeliveredTrust {
  /** Address of the mesh's first ValidatorRegistry, 20 bytes. */
  readonly registry?: Uint8Array | undefined;
  /** Address of the mesh's first RevocationList, 20 bytes. */
  readonly revocationList?: Uint8Array | undefined;
  /** The group keys in office at the delivery. */
  readonly groupKeys?: GenerationTrust | undefined;
}
