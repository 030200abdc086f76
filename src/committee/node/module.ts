/**
 * The interface between a daemon and the parts that run in it. A daemon is a list of modules, which it opens in order
 * and passes each finalised block in that order.
 */
import type { Bls } from "../../base/crypto/bls.js";
import type { Projection } from "../../base/ledger/projection.js";
import type { TransactionSender } from "../../base/ledger/sender.js";
import type { LedgerSource } from "../../base/ledger/source.js";
import type { Exchange } from "../../base/net/server.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import type { Clock } from "../../base/runtime/clock.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import type { Logger } from "../../base/runtime/log.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import type { Metrics } from "../../base/runtime/metrics.js";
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
  /** Called when the block's events are in the projection. After an error, later modules wait for the next block. */
  onFinalised?(finalised: FinalisedBlock): Promise<void> | void;
}

export interface ValidatorModule extends DaemonModule {
  readonly termHooks?: TermHooks;
  /** Returns whether this part lets a candidate take a seat. */
  isEligible?(account: string): boolean;
  /** Returns the records of a batch of the attestation log, for the port of health and metrics. */
  logBatch?(batch: number): Promise<Uint8Array | undefined>;
}

/** A daemon as its modules find it, before it has reached the ledger. */
export interface DaemonHost<Connected extends LedgerHost = LedgerHost> {
  readonly folder: DataFolder;
  readonly identity: TlsIdentity;
  /** `host:port` of its port. */
  readonly listen: string;
  readonly mesh: MeshFile;
  readonly projection: Projection;
  readonly clock: Clock;
  readonly log: Logger;
  /** Registers a step for the shutdown, also that after a failed start. Steps run in reverse order. */
  readonly atEnd: (step: () => Promise<void> | void) => void;
  /**
   * Resolves when the ledger has answered. The first call connects.
   * @param onWait called if it does not answer at once; only that of the first call
   */
  readonly connect: (onWait?: () => void) => Promise<Connected>;
}

/** Available once the ledger has answered. */
export interface LedgerHost {
  readonly context: MeshContext;
  readonly source: LedgerSource;
  readonly calling: CallerOptions;
  readonly nowSeconds: () => number;
}

/** A validator's further means. */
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
  /** Limits requests that cost a transaction or a manual signature. @throws SwarmkeepError `too-many-requests` */
  readonly limited: (exchange: Exchange) => void;
}

export type ValidatorHost = DaemonHost<MemberHost>;
