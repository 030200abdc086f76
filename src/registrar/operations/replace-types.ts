/** The request and the result of `replace`. */
import type { Confined, DeviceName } from "../requests.js";

export interface ReplaceRequest extends Confined {
  /**
   * An index always means that device. A serial number, MAC address or name means the earlier replacement until its
   * successor has enrolled, so that a repeated request does not replace the successor.
   */
  readonly device: DeviceName;
  /**
   * Other hardware that takes the device's place: the successor gets this serial number and MAC address instead of the
   * device's. If the fleet has the spare as a device that has never enrolled, that device is revoked too.
   */
  readonly spare?: { readonly serialNumber: string; readonly mac?: string | undefined } | undefined;
  /**
   * The successor's own public key, PKCS#10 request or factory certificate: up to 65,536 characters of PEM, hexadecimal
   * or base64. It is required if the device had its own key or a factory certificate.
   */
  readonly key?: string | undefined;
  /** Asks for a one-time code for EST, or an ACME credential. Devices of `firstBoot` get a code by default. */
  readonly credential?: "code" | "acme" | undefined;
  /** The validity of the credential: by default a day for a code, and 365 days for ACME. */
  readonly lifetimeSeconds?: number | undefined;
  /** The reason of the revocation, such as `keyCompromise`; by default `superseded`. */
  readonly reason?: string | undefined;
  /** The passphrase that seals the delivery; by default the folder's. */
  readonly devicePassphrase?: string | undefined;
}

export type ReplaceResult = {
  readonly fleet: number;
  /** The index of the revoked device. */
  readonly predecessor: number;
  /** The index of the device that has its labels and settings. */
  readonly successor: number;
  /** The name of the batch that contains only the successor. */
  readonly batch: string;
  /** Whether an earlier call had registered the successor. If that has enrolled, no credential is issued. */
  readonly isRepeated: boolean;
  /** The folder of the successor's delivery, or its `first-boot.json`; null if it cannot run the agent. */
  readonly delivery: string | null;
  /** The content of the delivery's provisioning file, or null. A key that was generated here is only in the delivery. */
  readonly provisioning: string | null;
  /** A secret, of which the registrar keeps no copy. `expires` is in seconds since 1970. */
  readonly code: { readonly code: string; readonly expires: number } | null;
  /** The external account binding. `hmacKey` is a secret, of which the registrar keeps no copy. */
  readonly acme: { readonly keyId: string; readonly hmacKey: string; readonly expires: number } | null;
  /** Whether this call has let the successor enrol by EST with its factory certificate. */
  readonly hasFactoryKey: boolean;
  readonly warnings: readonly string[];
};
