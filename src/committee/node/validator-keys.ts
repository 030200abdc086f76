import type { Wallet } from "ethers";

import type { TlsIdentity } from "../../base/net/tls-identity.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";

/** The unlocked keys of a validator. */
export interface ValidatorKeys {
  readonly wallet: Wallet;
  /** BLS identity key, 32 bytes; erase it after use. */
  readonly blsSecret: Uint8Array;
  readonly tls: TlsIdentity;
  readonly sealer: Sealer;
}
