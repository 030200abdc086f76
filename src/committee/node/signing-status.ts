/**
 * Signing status of this validator: the state of the finalised ledger, whether it is in office, and whether it may
 * sign. The follower of the ledger updates this object, and all other parts read it.
 */
import type { Office, Projection } from "../../ledger/projection.js";
import type { VerifiedHeader } from "../../ledger/state-proof.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type OwnCondition, conditionOf } from "../core/condition.js";
import { keysDisabled, meshDissolved } from "../core/disabled-keys.js";
import type { NodeCount } from "../core/margin.js";
import type { CertificateClaims } from "../core/succession.js";
import type { Committee } from "./office/committee.js";
import { notInOffice } from "./office/not-in-office.js";
import type { Signer } from "./signing/signer.js";
import { quorumLost } from "../core/lost-quorum.js";
import type { NamedMember } from "../core/operator-name.js";

/** The last finalised block, with the state root for proofs. */
export type FinalisedBlock = VerifiedHeader;

export interface InOffice {
  readonly committee: Committee;
  readonly signer: Signer;
  readonly projection: Projection;
  readonly finalised: FinalisedBlock;
  readonly expectIssued: SigningStatus["expectIssued"];
}

export class SigningStatus {
  readonly projection: Projection;
  /** The last block whose events are in the projection. */
  finalised: FinalisedBlock | undefined;
  /** Whether the process has not yet read all blocks that were final at its start. */
  isCatchingUp = false;
  committee: Committee | undefined;
  /** Term of the committee on the ledger; the projection may be a step ahead. */
  office: Office | undefined;
  signer: Signer | undefined;
  /**
   * Describes revocations that have disappeared from the chain (`lost-revocations.ts`); undefined if there are none.
   */
  loss: () => string | undefined = () => undefined;
  /** Why another instance may be the active signer (`instance-lease.ts`); undefined if this one is. */
  doubts: () => string | undefined = () => "it has not checked yet whether another process runs for this validator";
  /** Whether another process is known to have signed for this validator while the committee was in office. */
  isDisputed = false;
  /** A warning that says which process to stop if two run from copies of one data folder (`instance-lease.ts`). */
  copyWarning: string | undefined;
  /** Describes a ceremony in which another process took this validator's seat with its account key (`ceremony.ts`). */
  seatWarning: string | undefined;
  /** Returns the operator's next step while helpers refuse to repair this member's share (`repair.ts`). */
  repairAdvice: () => string | undefined = () => undefined;
  /** Returns the state that this validator reports; `health/member-watch.ts` takes over once the ledger has answered. */
  condition: () => OwnCondition = () => ({
    ...conditionOf("ledger", this.silence ?? "the ledger has not been read yet"),
    isAble: false,
  });
  /** The votes on a consortium's ledger; undefined unless this validator runs beside one of its nodes. */
  nodes: NodeCount | undefined;
  /** Returns the number of ready members beyond those needed for a signature; undefined without a share. */
  spareMembers: () => number | undefined = () => undefined;
  /** The other members that were not able to sign at the last roll call, and whether too few were left. */
  missingMembers: readonly NamedMember[] = [];
  lacksQuorum = false;
  /** Returns the headers that other modules add to the report of its state. */
  reportHeaders: () => Record<string, string> = () => ({});
  /** Checks a certificate of the previous group keys against the record of certificates (`retired-keys.ts`). */
  expectIssued: (certificate: CertificateClaims) => void = () => undefined;
  #silence: string | undefined = "the ledger has not been read yet";
  #ignoresLoss = false;

  constructor(projection: Projection) {
    this.projection = projection;
  }

  /** Why this validator may not sign at present; undefined if it may. */
  get silence(): string | undefined {
    if (this.projection.dissolution !== undefined) return meshDissolved().message;
    return this.#silence ?? (this.#ignoresLoss ? undefined : this.loss());
  }

  set silence(reason: string | undefined) {
    this.#silence = reason;
  }

  /**
   * Allows the synchronous part of `work` to sign even though the chain has lost revocations. Use it only to resubmit
   * those revocations.
   */
  despiteLoss<T>(work: () => T): T {
    this.#ignoresLoss = true;
    try {
      return work();
    } finally {
      this.#ignoresLoss = false;
    }
  }

  /**
   * Returns the current committee and this member's signer, after checking that this process may sign.
   * @throws SwarmkeepError `not-in-office`, `ledger-away` or `place-in-doubt`
   */
  inOffice(): InOffice {
    const { committee, signer, projection } = this;
    const finalised = this.expectLedger();
    if (committee === undefined || signer === undefined) throw notInOffice();
    this.assertActiveInstance();
    return { committee, signer, projection, finalised, expectIssued: this.expectIssued };
  }

  /**
   * As `inOffice`, for a statement that decides something on the ledger.
   * @throws SwarmkeepError `keys-disabled`, and those of `inOffice`
   */
  governing(): InOffice {
    const office = this.inOffice();
    if (this.projection.disabledKeys !== undefined) throw keysDisabled();
    return office;
  }

  /**
   * Returns the last finalised block.
   * @throws SwarmkeepError `mesh-dissolved`; `ledger-away` while the view of the ledger is not good enough to sign
   */
  expectLedger(): FinalisedBlock {
    const { silence, finalised } = this;
    if (silence === undefined && finalised !== undefined) return finalised;
    if (this.projection.dissolution !== undefined) throw meshDissolved();
    throw silent("ledger-away", silence ?? "the ledger has not been read yet");
  }

  /**
   * Checks that this process holds the instance lease.
   * @throws SwarmkeepError `place-in-doubt` while another process may be the active signer of this validator
   */
  assertActiveInstance(): void {
    const doubt = this.doubts();
    if (doubt === undefined) return;
    throw this.lacksQuorum && !this.isDisputed ? quorumLost(this.missingMembers) : silent("place-in-doubt", doubt);
  }
}

function silent(code: string, why: string): SwarmkeepError {
  return new SwarmkeepError(`this validator does not sign at the moment: ${why}`, {
    kind: "network",
    code,
    advice: "Use another validator, or try again in a moment.",
  });
}
