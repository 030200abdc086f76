/** Connects the parts that keep and use the P-256 issuer's keys. A validator loads this file only once it has an issuer chain. */
import { type Step, decodeEcdsaRequest } from "../../../base/crypto/ecdsa/messages.js";
import { loadEcdsaEngine } from "../../../base/runtime/ecdsa-engine.js";
import type { Metrics } from "../../../base/runtime/metrics.js";
import { seconds } from "../../../base/runtime/clock.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { MAXIMUM_RECORDS, decodeIssuerRecord, encodeIssuerRecords } from "../../core/record.js";
import type { IssuerSigning } from "../signing.js";
import { openAdmission, wrongOrder } from "./errors.js";
import { KeyLifecycle, type KeyLifecycleOptions } from "./key-lifecycle.js";
import { KeyFiles, type KeyFilesOptions } from "./key-files.js";
import { KeyKeeper } from "./key-keeper.js";
import { keyMetrics } from "./metrics.js";
import { BLAME_QUOTA, KeyPolicy, type PolicyOptions, SIGNING_QUOTA } from "./policy.js";
import { Seats, type SeatsOptions } from "./seats.js";
import { Signatures } from "./signatures.js";
import { IssuerEpochs, type IssuerEpochsOptions } from "./terms.js";

export interface IssuerKeysOptions
  extends
    KeyFilesOptions,
    IssuerEpochsOptions,
    Pick<KeyLifecycleOptions, "chain" | "bls" | "witnessed">,
    Pick<PolicyOptions, "topics" | "clock" | "onBehind">,
    Pick<SeatsOptions, "identity" | "connect" | "monotonic"> {
  readonly metrics: Metrics;
}

export interface IssuerKeys extends Omit<IssuerSigning, "register"> {
  /** Starts the work that is due, and resolves when it has ended. Never rejects. To be called every second. */
  advance(): Promise<void>;
  /** Checks a validator's request before its body is read. @throws SwarmkeepError `not-a-member`, `too-many-requests` */
  admit(caller: string): void;
  /** Answers one threshold ECDSA request from another member, addressed to this validator's seat in `epoch`. */
  step(epoch: number, caller: string, body: Uint8Array): Promise<Uint8Array>;
  /** Verifies and stores an issuer record that another member has sent. */
  takeRecord(caller: string, body: Uint8Array): Promise<void>;
  /**
   * Stores the signed issuer record of a new key that the P-256 root is about to certify. Any client may send it,
   * because the member that led the key generation may have withheld it from the others.
   * @throws SwarmkeepError `issuer-order` unless the chain requests this key and its shares may still exist; the errors
   *   of `KeyLifecycle.take`
   */
  takeCandidate(body: Uint8Array): Promise<void>;
  /**
   * Returns the encoded issuer records (the committee's signed descriptions of a key's sharings) for an issuer number.
   */
  records(number: number): Uint8Array;
  /** Returns this process's encoded term key, if it has a seat in `epoch` and that is in office. */
  ownTermKey(epoch: number): Promise<Uint8Array>;
  /** Epochs for which this process has term keys. */
  termKeys(): readonly number[];
  close(): Promise<void>;
}

/** Rate limit of steps for each member. A signature takes two steps, or five with blame. */
const REQUEST_QUOTA = { perSecond: 3 * SIGNING_QUOTA.perSecond, burst: 4 * SIGNING_QUOTA.burst } as const;
const PROPOSAL_STEPS: ReadonlySet<Step> = new Set(["termKey", "dealKey", "takeKey"]);
const BLAME_STEPS: ReadonlySet<Step> = new Set(["testify", "account", "dispute"]);
/** Rate limit of issuer records from each member, which sends one for each key generation or handover that it leads. */
const RECORD_QUOTA = { perSecond: 1, burst: 32 } as const;

/** Loads the stored shares and starts the components that use them. @throws file system errors */
export async function openIssuerKeys(given: IssuerKeysOptions): Promise<IssuerKeys> {
  const { clock } = given;
  const [engine, files] = [await loadEcdsaEngine(), await KeyFiles.open(given)];
  const terms = new IssuerEpochs(given);
  const base = { ...given, engine, files, terms, metrics: keyMetrics(given.metrics), nowSeconds: () => seconds(clock) };
  const lifecycle = new KeyLifecycle(base);
  const policy = new KeyPolicy({ ...base, lifecycle });
  const seats = new Seats({ ...base, policy });
  const keeper = new KeyKeeper({ ...base, lifecycle, seats });
  const signatures = new Signatures({
    ...base,
    lifecycle,
    policy,
    seats,
    onHolders: (...report) => keeper.noteHolders(...report),
  });
  const now = (): number => clock.now();
  const requests = new TokenBuckets({ ...REQUEST_QUOTA, now });
  const blames = new TokenBuckets({ ...BLAME_QUOTA, now });
  const passed = new TokenBuckets({ ...RECORD_QUOTA, now });
  const expectAdmission = (): void => {
    if (terms.isOpenAdmission) throw openAdmission();
  };
  return {
    advance: () => keeper.advance(),
    status: () => keeper.status(),
    usable: () => (terms.isOpenAdmission ? [] : signatures.usable()),
    async sign(...order) {
      expectAdmission();
      return signatures.sign(...order);
    },
    admit(caller) {
      expectAdmission();
      policy.expectMember(caller);
      expectToken(requests.take(caller), "about the P-256 issuer's key from this member");
    },
    async step(epoch, caller, body) {
      const { kind } = decodeEcdsaRequest(body);
      if (BLAME_STEPS.has(kind)) expectToken(blames.take(caller), "for blame from this member");
      if (PROPOSAL_STEPS.has(kind)) keeper.noteProposal();
      return seats.answer(epoch, caller, body);
    },
    async takeRecord(caller, body) {
      expectToken(passed.take(caller), "with records of the P-256 issuer from this member");
      await lifecycle.take(decodeIssuerRecord(body));
    },
    async takeCandidate(body) {
      expectAdmission();
      const record = decodeIssuerRecord(body);
      if (!lifecycle.isWanted(record.number)) {
        given.onBehind();
        throw wrongOrder(`this validator's issuer chain does not want key ${record.number}`);
      }
      if (await lifecycle.isOverdue(record)) throw wrongOrder(`the shares of epoch ${record.epoch} are erased`);
      await lifecycle.take(record);
    },
    records(number) {
      expectAdmission();
      return encodeIssuerRecords(lifecycle.sources(number).slice(0, MAXIMUM_RECORDS));
    },
    async ownTermKey(epoch) {
      expectAdmission();
      return seats.termKey(epoch);
    },
    termKeys: () => seats.epochs,
    async close() {
      seats.close();
      await keeper.idle();
      await files.close();
    },
  };
}
