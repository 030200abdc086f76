/** The request and the result of `provision`. */
import type { JoinMethod } from "../../ca/client/provisioning/provisioning.js";
import type { FirstBootClient } from "../../ca/core/first-boot.js";
import type { FormerCaFile } from "../../fleet/former-ca/authorities.js";
import type { LeftOut } from "../../fleet/former-ca/report.js";
import type { ColumnChoices } from "../../fleet/inventory/columns.js";
import type { DeviceRow } from "../../fleet/inventory/given-rows.js";
import type { ListSource } from "../../fleet/inventory/list-source.js";

/** The devices come from `devices`, or from `inventory`, or from the four fields that begin with `identityKeys`. */
export interface ProvisionRequest {
  /** The name of the new batch: 1 to 64 letters, digits, dots, hyphens and underscores. */
  readonly batch: string;
  /** The scope of the devices' certificates, such as `grp:plant/meters`. */
  readonly scope: string;
  /** The lifetime of the devices' certificates; by default enough for the mesh's outage budget, and at least a day. */
  readonly lifetimeSeconds?: number | undefined;
  /** 0 sensor (the default), 1 actuator, 2 gateway; others up to 255 as the fleet defines. */
  readonly deviceClass?: number | undefined;
  /** Up to 100,000 devices, which get their indexes in this order. Either all have a key, or none has. */
  readonly devices?: readonly DeviceRow[] | undefined;
  /** A factory's list, in CSV, xlsx, PEM, DER or PKCS#7. */
  readonly inventory?: ListSource | undefined;
  /**
   * The certificates and CRLs of the CA that issued the certificates in `inventory`: a text in PEM, or files. Only
   * devices in good standing move in, and they keep their common names.
   */
  readonly formerCa?: string | readonly FormerCaFile[] | undefined;
  /**
   * How the devices of `devices` or `inventory` join; by default `identity-key`. For devices without a key, it has their
   * keys generated here instead of at first boot.
   */
  readonly join?: JoinMethod | undefined;
  /** The devices of `devices` or `inventory` make their keys at first boot, and enrol with a code; `agent` if they have no key. */
  readonly firstBoot?: FirstBootClient | undefined;
  /** The number of devices without labels whose identity key is generated here. `fleet run` erases it after the enrolment. */
  readonly identityKeys?: number | undefined;
  /** The number of devices without labels that join with a pre-shared key. */
  readonly preSharedKeys?: number | undefined;
  /** Lists of the devices' own public keys. Their other columns are dropped. */
  readonly publicKeys?: readonly ListSource[] | undefined;
  /** As `publicKeys`, for devices that join with a PKCS#10 request. */
  readonly csr?: readonly ListSource[] | undefined;
  /** The type of the keys that are generated here; by default `ed25519`. */
  readonly keyType?: "ed25519" | "p256" | undefined;
  /** The roles of the columns of `inventory`, where they are not to be detected. */
  readonly columns?: ColumnChoices | undefined;
  /** The sheet of a workbook with several lists. */
  readonly sheet?: string | undefined;
  /** The encoding of a list that is not Unicode. */
  readonly encoding?: string | undefined;
  /** Up to 8 addresses, as `host:port`, at which devices find a validator after all current ones have left. */
  readonly lastingNames?: readonly string[] | undefined;
  /** The passphrase that seals the deliveries; by default the folder's. */
  readonly devicePassphrase?: string | undefined;
}

export type ProvisionResult = {
  readonly batch: string;
  /** The index of the first device. It is not reserved until the batch is registered. */
  readonly base: number;
  readonly count: number;
  /** In hexadecimal. */
  readonly manifestRoot: string;
  /** The folder of the batch. The delivery of each device is in `devices/<position>`. */
  readonly folder: string;
  /** Whether the deliveries contain shard roots. These depend on the indexes, so the batch cannot be renumbered. */
  readonly shardRoots: boolean;
  /** Whether a grant of the registrar covers the scope. */
  readonly isGranted: boolean;
  /** With `formerCa`, every row that has not become a device. */
  readonly leftOut?: readonly LeftOut[];
  /** With `formerCa`, the revoked serials that the list lacks, in hexadecimal. Their devices may be in the batch. */
  readonly unlistedSerials?: readonly string[];
  readonly warnings: readonly string[];
};
