/** The options and the result of `joinDevice`. */
import type { KeyObject } from "node:crypto";

import type { KdfCost } from "../../base/runtime/sealed-file.js";
import type { KeyType } from "../../base/statements/cose.js";
import type { Certificate } from "../../ca/core/certificate.js";
import type { OpenOptions } from "../open.js";

export interface JoinOptions extends OpenOptions {
  /**
   * Has this and all later certificates issued for a key in the machine's TPM, which needs tpm2-tools. `DeviceTls` cannot
   * use such a key.
   */
  readonly tpm?: boolean | undefined;
  /** The device's private key. A token for a listed public key needs it; by default a key is generated. */
  readonly key?: KeyObject | undefined;
  /** The type of a generated key; P-256 by default. */
  readonly keyType?: KeyType | undefined;
  /** The cost of deriving a new keystore's key from the passphrase; `DEVICE_KDF` by default. */
  readonly cost?: KdfCost | undefined;
  /** Validators to ask before those in the token, as `host:port`. */
  readonly validators?: readonly string[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface JoinResult {
  readonly serialNumber: string;
  /** The device's newest certificate. If nothing has changed, it may have expired. */
  readonly certificate: Certificate;
  /** False if the device had already joined with this token. */
  readonly isChanged: boolean;
}
