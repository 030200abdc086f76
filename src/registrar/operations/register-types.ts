/** The request and the result of `register`. */
import type { Confined } from "../requests.js";

/** The policy of a new fleet, which cannot be changed later. */
export interface FleetTerms {
  /** The number of the grant to use, if there are several. */
  readonly grant?: number | undefined;
  /** By default the scope of the batch. */
  readonly scopes?: readonly string[] | undefined;
  /** Registers the fleet even if one of its groups equals, contains or lies within that of another fleet. */
  readonly allowOverlap?: boolean | undefined;
  /** Founds the fleet even if the folder lacks one of this registrar's fleets, or another one has its serial numbers. */
  readonly newFleet?: boolean | undefined;
  /** The longest lifetime of certificates; by default that of the batch. */
  readonly maximumLifetimeSeconds?: number | undefined;
  /** Certificates for each device in each period; 4 by default. */
  readonly quota?: number | undefined;
  /** How long after its expiry a certificate can be renewed: 366 days by default, which is the most. */
  readonly graceSeconds?: number | undefined;
  /** Registers the fleet even if its lifetime and quota rule out X.509 certificates. */
  readonly compactOnly?: boolean | undefined;
  /**
   * Permits or forbids enrolment by EST, CoAP or PKCS#10, and new keys that only a TLS handshake authorises. By default
   * it is permitted only if the batch has such devices, certificates or pre-shared keys.
   */
  readonly csr?: boolean | undefined;
}

export interface RegisterRequest extends Confined {
  /** The name of a provisioned batch. With `withinFleets`, only an earlier registration can be completed. */
  readonly batch: string;
  /** The fleet to which the batch is appended. Without it the batch founds a fleet, which `withinFleets` forbids. */
  readonly fleet?: number | undefined;
  /** Only without `fleet`. */
  readonly terms?: FleetTerms | undefined;
  /** Gives the devices new indexes if other batches were registered since the provisioning. */
  readonly rebase?: boolean | undefined;
}

/** The channel keys that one validator has of a batch with pre-shared keys. */
export type KeyUpload = {
  readonly account: string;
  readonly keys: number;
  readonly problem: string | undefined;
};

export type RegisterResult = {
  readonly fleet: number;
  /** The position of the batch in its fleet, from 0. */
  readonly batchNumber: number;
  /** The index of the first device. */
  readonly base: number;
  readonly count: number;
  readonly grant: number;
  /** The number of devices that the grant still permits. */
  readonly left: number;
  /** Null if the batch was already on the ledger, so that nothing was paid. */
  readonly gasUsed: number | null;
  /** Why the fleet gets no X.509 certificates; null if it gets them. */
  readonly x509Problem: string | null;
  readonly uploads: readonly KeyUpload[];
  /**
   * The number of devices that can now enrol with their factory certificate. `keys` is null if `swarmkeep fleet
   * factory-keys` has to send them, and `problem` says why the sending failed. Null if the batch has no such keys.
   */
  readonly factoryKeys: { readonly keys: number | null; readonly problem: string | null } | null;
  readonly warnings: readonly string[];
};
