/** The committees of the current generation on the finalised ledger, as holders of the P-256 issuer's key. */
import { ZeroAddress } from "ethers";

import { makeTerm } from "../../../base/crypto/ecdsa/term.js";
import type { Term } from "../../../base/crypto/ecdsa/types.js";
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import type { Office } from "../../../ledger/projection.js";
import { type TlsIdentity, signWithTlsKey, tlsKeyPin, tlsKeyVerifier } from "../../../base/net/tls-identity.js";
import { OPEN_ADMISSION, quorumOf } from "../../../base/statements/quorum.js";
import { type SigningStatus, rotationPhase, seatOf } from "../../../committee/node/published.js";

/** Longest time for which shares outlast their term. */
export const KEEP_SECONDS = 7 * 86_400;

export interface IssuerTerm {
  readonly generation: number;
  readonly epoch: number;
  /** The members' accounts by seat. Empty seats are omitted. */
  readonly accounts: ReadonlyMap<number, string>;
  /** This validator's seat; undefined if it is not a member. */
  readonly seat: number | undefined;
  readonly sharing: Term;
}

export interface IssuerEpochsOptions {
  readonly signingStatus: SigningStatus;
  /** Names the mesh, also after a move: the domain separator of its first TrustAnchor. */
  readonly externalAad: Uint8Array;
  readonly account: string;
  /** Returns the time of a final block, in seconds since 1970. */
  readonly blockTime: (number: number) => Promise<number>;
}

/** Returns a seat's signature for a term key. It includes the TLS key, since the ledger has only its pin. */
export function signAsSeat(identity: TlsIdentity, message: Uint8Array): Uint8Array {
  return Buffer.concat([signWithTlsKey(identity, message), identity.spki]);
}

export class IssuerEpochs {
  readonly #options: IssuerEpochsOptions;
  #office: Office | undefined;
  /** The committees so far, oldest first. A move to new contracts repeats a committee; that duplicate is omitted. */
  #offices: readonly Office[] = [];
  readonly #made = new WeakMap<Office, IssuerTerm>();
  readonly #deadlines = new WeakMap<Office, number>();

  constructor(options: IssuerEpochsOptions) {
    this.#options = options;
  }

  get isOpenAdmission(): boolean {
    return Number(this.#options.signingStatus.projection.genesis?.parameters.admission) === OPEN_ADMISSION;
  }

  /** The committee in office; undefined until this validator has read one. */
  get current(): IssuerTerm | undefined {
    const office = this.#list().at(-1);
    return office && this.#termOf(office);
  }

  /** Whether the projection has a later committee, which this validator has not installed yet. */
  get isChanging(): boolean {
    const { office, projection } = this.#options.signingStatus;
    return office?.epoch !== projection.office?.epoch || office?.generation !== projection.office?.generation;
  }

  of(epoch: number): IssuerTerm | undefined {
    const office = this.#list()[this.#indexOf(epoch)];
    return office && this.#termOf(office);
  }

  /** Yields the committee in office, and then those whose members may still have shares, the newest first. */
  async *recent(now: number): AsyncGenerator<IssuerTerm> {
    for (const office of this.#list().toReversed()) {
      if (now >= (await this.deadlineOf(Number(office.epoch)))) return;
      yield this.#termOf(office);
    }
  }

  /** Whether a committee has passed its probation or had none, so that office cannot return to the previous one. */
  isSettled(epoch: number): boolean {
    const [offices, index] = [this.#list(), this.#indexOf(epoch)];
    if (index < 0) return false;
    const next = offices[index + 1];
    if (next !== undefined) return next.ceremony !== offices[index - 1]?.ceremony;
    return !this.isChanging && rotationPhase(this.#options.signingStatus.projection) !== "probation";
  }

  /** Returns the time from which nobody keeps shares of a term; Infinity until it ends. @throws LedgerError */
  async deadlineOf(epoch: number): Promise<number> {
    const { signingStatus, blockTime } = this.#options;
    const index = this.#indexOf(epoch);
    const next = index < 0 ? undefined : this.#list()[index + 1];
    const block = next && signingStatus.projection.takeoverOf(next)?.blockNumber;
    if (next === undefined || block === undefined) return Infinity;
    const deadline = this.#deadlines.get(next) ?? (await blockTime(block)) + KEEP_SECONDS;
    this.#deadlines.set(next, deadline);
    return deadline;
  }

  #indexOf(epoch: number): number {
    return this.#list().findLastIndex((office) => Number(office.epoch) === epoch);
  }

  #list(): readonly Office[] {
    const { office, projection } = this.#options.signingStatus;
    if (office === this.#office || office === undefined) return this.#offices;
    this.#office = office;
    this.#offices = projection
      .offices()
      .filter(({ generation, epoch }) => generation === office.generation && epoch <= office.epoch)
      .filter(({ epoch }, index, all) => epoch !== all[index - 1]?.epoch);
    return this.#offices;
  }

  #termOf(office: Office): IssuerTerm {
    const known = this.#made.get(office);
    if (known !== undefined) return known;
    const { signingStatus, externalAad, account } = this.#options;
    const [generation, epoch] = [Number(office.generation), Number(office.epoch)];
    const seats = office.committee.map((holder, index) => [index + 1, holder] as const);
    const accounts = new Map(seats.filter(([, holder]) => holder !== ZeroAddress));
    const { n, f, t } = quorumOf(seats.length);
    const isSignedBy = (seat: number, message: Uint8Array, signature: Uint8Array): boolean => {
      const pin = signingStatus.projection.member(accounts.get(seat) ?? "")?.contact?.tlsPin.toLowerCase();
      const spki = signature.subarray(64);
      return toHex0x(tlsKeyPin(spki)) === pin && tlsKeyVerifier(spki)(message, signature.subarray(0, 64));
    };
    const sharing = makeTerm({
      curve: "p256",
      name: encodeCbor([externalAad, generation, epoch]),
      n,
      f,
      t,
      isSignedBy,
    });
    const term = { generation, epoch, accounts, seat: seatOf(accounts, account), sharing };
    this.#made.set(office, term);
    return term;
  }
}
