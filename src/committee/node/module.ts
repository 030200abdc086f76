/**
 * The interface between a daemon and the parts that run in it. A daemon is a list of modules, which it opens in order
 * and passes each finalised block in that order.
 */
import type { Bls } from "../../base/crypto/bls.js";
import type { Projection } from "../../ledger/projection.js";
import type { TransactionSender } from "../../ledger/sender.js";
import type { LedgerSource } from "../../ledger/source.js";
import type { Exchange } from "../../base/net/server.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import type { Clock } from "../../base/runtime/clock.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import type { Logger } from "../../base/runtime/log.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import type { Metrics } from "../../base/runtime/metrics.js";
import type { Witnessed } from "../../base/runtime/witnessed-time.js";
import type { CommitteeTerm } from "./office/term.js";
import type { MeshContext } from "./mesh-context.js";
import type { CalledRoute, CallerOptions } from "./network/caller.js";
import type { MemberChannel } from "./network/peers.js";
import type { ValidatorKeys } from "./validator-keys.js";
import type { FinalisedBlock, SigningStatus } from "./signing-status.js";
import type { TermHooks } from "./office/office.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";

export interface DaemonModule {
  /** Routes on the daemon's port for members, devices and clients. Each needs a row in `ROUTE_TABLE`. */
  readonly routes: readonly CalledRoute[];
  /** Called once, directly before the daemon opens that port. */
  beforeListening?(): Promise<void>;
  /** Called when the block's events are in the projection, also if the step of an earlier module has failed. */
  onFinalised?(finalised: FinalisedBlock): Promise<void> | void;
}

export interface ValidatorModule extends DaemonModule {
  readonly termHooks?: TermHooks;
  /** Returns whether this module allows a candidate to take a seat. */
  isEligible?(account: string): boolean;
  /** Takes the verified attestation record of a certificate request, in case the device has not returned it. */
  onAttestation?(record: Uint8Array): void;
  /** Returns the attestation records behind one entry (`batch`) of the attestation log, which the side port serves. */
  logBatch?(batch: number): Promise<Uint8Array | undefined>;
}

/** The services that a daemon offers its modules before the ledger is connected. */
export interface DaemonHost<Connected extends LedgerHost = LedgerHost> {
  readonly folder: DataFolder;
  readonly identity: TlsIdentity;
  /** The `host:port` on which the daemon listens. */
  readonly listen: string;
  readonly mesh: MeshFile;
  readonly projection: Projection;
  readonly clock: Clock;
  /** The witnessed time, which keeps a jump of the system clock from erasing data early. */
  readonly witnessed: Witnessed;
  readonly log: Logger;
  /** Registers a shutdown step, which also runs after a failed start. Steps run in reverse order. */
  readonly atEnd: (step: () => Promise<void> | void) => void;
  /**
   * Resolves once the ledger has responded. Only the first call opens the connection.
   * @param onWait called if the ledger does not respond immediately; ignored after the first call
   */
  readonly connect: (onWait?: () => void) => Promise<Connected>;
}

/** The services that modules can use once the ledger is connected. */
export interface LedgerHost {
  readonly context: MeshContext;
  readonly source: LedgerSource;
  readonly calling: CallerOptions;
  readonly nowSeconds: () => number;
}

/** The additional services that a validator offers its modules. */
export interface MemberHost extends LedgerHost {
  readonly keys: ValidatorKeys;
  readonly account: string;
  readonly sender: TransactionSender;
  readonly signingStatus: SigningStatus;
  readonly channel: MemberChannel;
  readonly term: () => CommitteeTerm;
  readonly checks: SignatureChecks;
  readonly bls: Bls;
  readonly metrics: Metrics;
  /**
   * Limits requests that cost a transaction or a signature that an operator has to approve.
   * @returns a function that refunds the request
   * @throws SwarmkeepError `too-many-requests`
   */
  readonly limited: (exchange: Exchange) => (() => void) | void;
}

export type ValidatorHost = DaemonHost<MemberHost>;
