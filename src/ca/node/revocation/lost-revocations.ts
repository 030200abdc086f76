/**
 * Recovers from a chain that has lost finalised blocks (docs/protocol/certificates.md, section 4.4). While the chain is
 * missing a revocation or hold that this validator saw finalised, the validator signs nothing but revocations, and asks
 * the members to resubmit the lost ones.
 */
import { toBytes } from "../../../base/crypto/bytes.js";
import { assembleSignature } from "../../../base/crypto/threshold-bls.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../../base/encoding/reader.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import { signatureStruct } from "../../../ledger/points.js";
import { refused } from "../../../base/statements/errors.js";
import { type PartialAnswer, decodePartialAnswer, encodePartialAnswer } from "../../../committee/core/api.js";
import {
  type Committee,
  type DaemonHost,
  type FinalisedBlock,
  type MemberHost,
  type Peers,
  type ValidatorModule,
  Stagger,
} from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import { MAXIMUM_WORDS, WORDS_AT_ONCE, revocationDigest } from "../../core/revocation.js";
import { expectExpiry } from "./revoking.js";
import { type Lacking, SEEN_REVOCATIONS_FILE, SeenRevocations, devicesOf } from "./seen-revocations.js";

/** CRLReason `unspecified`. */
const REASON = 0;
const LIFETIME_SECONDS = 1_800;
/** The delay in seconds between two members' attempts, and between a member's retries. */
const STAGGER_SECONDS = 4;
const REQUEST_BYTES = 32_768;
/** Maximum number of devices listed per category: `briefly` in a refusal, `fully` in the log and the health report. */
const NAMED = { briefly: 8, fully: 10_000 } as const;

const readRequest = tuple({
  entries: list(tuple({ word: uint(), mask: bytes(32) }), 1, MAXIMUM_WORDS),
  expiry: uint(),
});

/** The devices whose revocation or hold was missing from the chain at any time since this validator started. */
export interface LossReport {
  readonly revoked: readonly number[];
  readonly held: readonly number[];
  /** Former indexes of devices whose batch is lost too. They are revoked or held again if it is registered again. */
  readonly withBatch: readonly number[];
  /** Whether all of `revoked` and `held` have been restored on the chain. */
  readonly repeated: boolean;
}

export interface LostRevocationsModule extends ValidatorModule {
  /** Null until the ledger was read. */
  report(): LossReport | null;
}

export type LostRevocationsHost = Pick<DaemonHost, "projection" | "log"> &
  Pick<MemberHost, "context" | "signingStatus" | "bls" | "nowSeconds"> & {
    readonly folder: Pick<DaemonHost["folder"], "file">;
    readonly source: Pick<MemberHost["source"], "knownBlock">;
    readonly sender: Pick<MemberHost["sender"], "send">;
    readonly peersOf: (committee: Committee, own: number) => Pick<Peers, "seats" | "post" | "close">;
  };

/**
 * Loads the revocations that this validator has seen, and returns the module that compares them with the chain.
 * @throws SwarmkeepError `revocations-file-damaged`
 */
export async function openLostRevocations(host: LostRevocationsHost): Promise<LostRevocationsModule> {
  const { projection, signingStatus, source, log } = host;
  const path = host.folder.file(SEEN_REVOCATIONS_FILE);
  const seen = await SeenRevocations.open(path, projection);
  let known: { readonly block: number; readonly lacking: Lacking } | undefined;
  // Computed on demand, since a request can arrive after a block's events are applied but before this module's step.
  const lacking = (): Lacking => {
    const block = signingStatus.finalised?.number ?? 0;
    if (known?.block !== block) known = { block, lacking: seen.lacking(block) };
    return known.lacking;
  };
  signingStatus.loss = () => describe(lacking());
  const repeater = new Repeater(host, lacking);
  let report: LossReport | null = null;
  return {
    report: () => report,
    routes: [
      {
        method: "POST",
        path: CA_PATH.lostRevocations,
        bodyBytes: REQUEST_BYTES,
        handle: ({ body }) => {
          return { body: encodePartialAnswer(repeater.part(body)) };
        },
      },
    ],
    async onFinalised(finalised) {
      await seen
        .advance(finalised, async (number) => (await source.knownBlock(number)).hash)
        .catch((error: unknown) => log.warn({ error }, "the check for lost revocations failed"));
      known = undefined;
      const next = reportOf(lacking(), report);
      if (JSON.stringify(next) !== JSON.stringify(report ?? reportOf({ words: [], withBatch: [] }, null))) {
        if (next.repeated)
          log.warn(next, "the chain had lost revocations; all have been restored for the devices that it still has");
        else log.error(next, `signing nothing: ${signingStatus.loss()}`);
      }
      report = next;
      repeater.advance(finalised);
    },
  };
}

/** Signs and sends the revocations that the chain lacks. */
class Repeater {
  readonly #host: LostRevocationsHost;
  readonly #lacking: () => Lacking;
  readonly #stagger = new Stagger(STAGGER_SECONDS);
  /** The earliest finalised block number and time for the next attempt. */
  #next = { number: 0, timestamp: 0 };

  constructor(host: LostRevocationsHost, lacking: () => Lacking) {
    this.#host = host;
    this.#lacking = lacking;
  }

  /**
   * Signs only revocations that this validator saw finalised itself, so that no member can invent a lost revocation.
   */
  part(body: Uint8Array): PartialAnswer {
    const { context, signingStatus, nowSeconds } = this.#host;
    const limits = { maximumLength: REQUEST_BYTES, maximumDepth: 4 };
    const { entries, expiry } = readRequest(decodeCbor(body, "revocation", limits), "revocation");
    expectExpiry("revocation", expiry, nowSeconds());
    return signingStatus.despiteLoss(() => {
      const { signer, projection, finalised } = signingStatus.inOffice();
      const lost = new Map(this.#lacking().words.map(({ word, revoked }) => [word, revoked]));
      for (const { word, mask } of entries) {
        const unseen =
          BigInt(toHex0x(mask)) & ~(lost.get(word) ?? 0n) & ~projection.bitmap.at(word, finalised.number).revoked;
        if (unseen === 0n) continue;
        const [device] = devicesOf([{ word, revoked: unseen, held: 0n }], "revoked", 1);
        const advice = "Have its registrar revoke it again.";
        throw refused("revocation-unseen", `this validator has not seen device ${device} as revoked`, advice);
      }
      return signer.partial(this.#digest(context, entries, expiry));
    });
  }

  advance(finalised: FinalisedBlock): void {
    const { committee, signer, projection } = this.#host.signingStatus;
    if (projection.disabledKeys !== undefined) return this.#stagger.rest();
    const words = this.#lacking().words.filter(({ revoked }) => revoked !== 0n);
    if (words.length === 0 || committee === undefined || signer === undefined) return this.#stagger.rest();
    if (!this.#stagger.isDue("repeat", signer.seat - 1, finalised.timestamp)) return;
    if (finalised.number < this.#next.number || finalised.timestamp < this.#next.timestamp) return;
    const entries = words.slice(0, WORDS_AT_ONCE).map(({ word, revoked }) => ({ word, mask: toBytes(revoked, 32) }));
    this.#next = { number: Infinity, timestamp: finalised.timestamp + STAGGER_SECONDS };
    void this.#repeat(committee, signer.seat, entries)
      .catch((error: unknown) => (this.#host.log.warn({ error }, "the lost revocations could not be resubmitted"), 0))
      .then((number) => (this.#next = { ...this.#next, number }));
  }

  /**
   * Collects the committee's signature on lost revocations, and submits them.
   * @returns the block of the transaction
   */
  async #repeat(committee: Committee, own: number, entries: readonly Entry[]): Promise<number> {
    const { context, bls, sender, nowSeconds, peersOf } = this.#host;
    const expiry = nowSeconds() + LIFETIME_SECONDS;
    const body = encodeCbor([entries.map(({ word, mask }) => [word, mask]), expiry]);
    const partials = [{ seat: own, signature: this.part(body).partial }];
    const peers = peersOf(committee, own);
    const ask = async (seat: number): Promise<void> => {
      const { partial } = decodePartialAnswer(await peers.post(seat, CA_PATH.lostRevocations, body));
      partials.push({ seat, signature: partial });
    };
    await Promise.allSettled(peers.seats.map(ask));
    peers.close();
    const { signature } = assembleSignature(bls, committee.blsKey, this.#digest(context, entries, expiry), partials);
    const data = INTERFACES.revocations.encodeFunctionData("revoke", [
      entries.map(({ word }) => word),
      entries.map(({ mask }) => toHex0x(mask)),
      REASON,
      expiry,
      signatureStruct(signature),
    ]);
    const action = "repeat lost revocations";
    return (await sender.send({ to: context.addresses.revocations, data, action, ration: "none" })).blockNumber;
  }

  #digest({ separators }: MemberHost["context"], entries: readonly Entry[], expiry: number): Uint8Array {
    const [words, masks] = [entries.map(({ word }) => word), entries.map(({ mask }) => mask)];
    return revocationDigest(separators.revocations, { words, masks }, REASON, expiry);
  }
}

interface Entry {
  readonly word: number;
  readonly mask: Uint8Array;
}

function reportOf({ words, withBatch }: Lacking, before: LossReport | null): LossReport {
  const joined = (earlier: readonly number[] = [], now: readonly number[]): number[] =>
    [...new Set([...earlier, ...now])].slice(0, NAMED.fully);
  return {
    revoked: joined(before?.revoked, devicesOf(words, "revoked", NAMED.fully)),
    held: joined(before?.held, devicesOf(words, "held", NAMED.fully)),
    withBatch: joined(before?.withBatch, devicesOf(withBatch, "both", NAMED.fully)),
    repeated: words.length === 0,
  };
}

function describe({ words }: Lacking): string | undefined {
  if (words.length === 0) return undefined;
  const named = (kind: "revoked" | "held"): string => {
    const devices = devicesOf(words, kind, NAMED.briefly + 1);
    return devices.length > NAMED.briefly ? `${devices.slice(0, -1).join(" ")} and more` : devices.join(" ");
  };
  const [revoked, held] = [named("revoked"), named("held")];
  const parts = [
    revoked && `the revocation of devices ${revoked}, which the members repeat`,
    held && `the hold of devices ${held}, which their registrar has to repeat with \`swarmkeep revoke --hold\``,
  ];
  return `the chain has lost final blocks with ${parts.filter(Boolean).join(", and ")}`;
}
