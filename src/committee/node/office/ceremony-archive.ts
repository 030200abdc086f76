/**
 * Key ceremonies on the ledger, each replayed into an engine with this member's stored state. The ceremony of the
 * committee in office determines its members; this member takes part in the running one.
 */
import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { ZeroAddress } from "ethers";

import { fromHex0x } from "../../../base/encoding/hex.js";
import { CeremonyFeed } from "./ceremony-feed.js";
import { RELEASES, releaseOf } from "../../../ledger/release.js";
import { shapeOf } from "../../../ledger/dealing.js";
import { blsPublicKey } from "../../../ledger/points.js";
import type { Office } from "../../../ledger/projection.js";
import type { LedgerSource } from "../../../ledger/source.js";
import { CeremonyMember, type Incumbents } from "../../core/ceremony/engine.js";
import { type CeremonyState, decodeState, encodeState, wipeState } from "../../core/ceremony/state.js";
import { eraseFile, replaceErasing } from "../../../base/runtime/atomic-file.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { MeshContext } from "../mesh-context.js";
import type { SigningStatus } from "../signing-status.js";

export interface ArchiveOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
  readonly sealer: Sealer;
  /** Folder for the state of ceremonies. */
  readonly folder: string;
  /** Account of this member. */
  readonly account: string;
  /** Seconds between the attempts of members that advance a ceremony. */
  readonly staggerSeconds: number;
}

export interface Replayed {
  readonly id: bigint;
  readonly member: CeremonyMember;
  /** Number of events that the engine has processed. */
  fed: number;
  /** State on disk. */
  stored: CeremonyState | undefined;
}

const SEALED = /^([0-9]{1,20})\.sealed$/;

export class CeremonyArchive {
  readonly #options: ArchiveOptions;
  readonly #feed: CeremonyFeed;
  readonly #open = new Map<bigint, Replayed>();

  constructor(options: ArchiveOptions) {
    this.#options = options;
    this.#feed = new CeremonyFeed(options.source, options.context, options.signingStatus.projection.dealings);
  }

  /**
   * Returns a ceremony after processing all of its events in the projection. @throws CeremonyError, and file errors
   */
  async replayed(id: bigint): Promise<Replayed> {
    const found = this.#open.get(id) ?? (await this.#begin(id));
    this.#open.set(id, found);
    const events = this.#options.signingStatus.projection.ceremonies.get(id) ?? [];
    while (found.fed < events.length) {
      const event = events[found.fed];
      if (event === undefined) break;
      found.member.apply(await this.#feed.translate(event));
      found.fed += 1;
    }
    return found;
  }

  /** Stores the state of a step before any other effect of the step. */
  async keep(replayed: Replayed, state: CeremonyState): Promise<void> {
    const before = replayed.stored;
    if (state === before) return;
    failpoint("ceremony.before-persist");
    const encoded = encodeState(state);
    try {
      // Overwrite the old file, because it may contain secrets that must not outlive the ceremony.
      await replaceErasing(this.#path(replayed.id), this.#options.sealer.seal(purpose(replayed.id), encoded));
    } finally {
      encoded.fill(0);
    }
    failpoint("ceremony.after-persist");
    replayed.stored = state;
    if (before !== undefined) wipeState(before, state);
  }

  /** Erases this member's state of all ceremonies except these, from memory and disk. */
  async eraseAllBut(kept: ReadonlySet<bigint>): Promise<readonly bigint[]> {
    const { folder } = this.#options;
    const old = (await readdir(folder))
      .flatMap((name) => SEALED.exec(name)?.[1] ?? [])
      .map(BigInt)
      .filter((ceremony) => !kept.has(ceremony));
    for (const ceremony of old) {
      failpoint("ceremony.before-erase");
      await eraseFile(this.#path(ceremony));
      failpoint("ceremony.after-erase");
    }
    for (const [ceremony, { stored }] of this.#open) {
      if (kept.has(ceremony)) continue;
      if (stored !== undefined) wipeState(stored);
      this.#open.delete(ceremony);
    }
    return old;
  }

  close(): void {
    for (const { stored } of this.#open.values()) if (stored !== undefined) wipeState(stored);
    this.#open.clear();
  }

  #path(id: bigint): string {
    return join(this.#options.folder, `${id}.sealed`);
  }

  async #begin(id: bigint): Promise<Replayed> {
    const { context, signingStatus, sealer, account, staggerSeconds } = this.#options;
    const bytes = await sealer.readIfPresent(this.#path(id), purpose(id));
    const stored = bytes === undefined ? undefined : decodeState(bytes);
    bytes?.fill(0);
    const started = signingStatus.projection.ceremonies.get(id)?.[0];
    const isResharing = started?.name === "CeremonyStarted" && shapeOf(started).kind === "resharing";
    const office = isResharing ? signingStatus.projection.officeAt(started.blockNumber) : undefined;
    const incumbents = office === undefined ? undefined : await this.#incumbents(id, office);
    const member = new CeremonyMember(
      {
        account,
        ceremony: id,
        meshId: context.meshId,
        chainId: context.chainId,
        contract: fromHex0x(context.addresses.ceremony),
        // A getter, because a failed probation starts another epoch even while a recovery is running.
        get office() {
          return signingStatus.projection.office ?? { generation: 0n, epoch: 0n };
        },
        ...(incumbents === undefined ? {} : { incumbents }),
        sumsDealings: await this.#sumsDealings(id),
        random: (length) => randomBytes(length),
        advanceDelay: staggerSeconds,
      },
      stored,
    );
    return { id, member, fed: 0, stored };
  }

  /**
   * Returns the committee that hands over in ceremony `id`. Its shares are needed only while the ceremony is running.
   */
  async #incumbents(id: bigint, office: Office): Promise<Incumbents> {
    const accounts = office.committee.filter((account) => account !== ZeroAddress);
    const keys = {
      bls: blsPublicKey(office.blsKey),
      ed25519: fromHex0x(office.edKey),
      verificationKeys: [],
    };
    if (this.#isOver(id)) return { accounts, keys };
    const running = await this.replayed(office.ceremony);
    const outcome = running.member.outcome();
    if (outcome === undefined) {
      throw new SwarmkeepError(`ceremony ${office.ceremony} put a committee into office but has no outcome`, {
        kind: "environment",
        code: "ceremony-incomplete",
        advice: "Use another ledger endpoint: events of the ceremony are missing.",
      });
    }
    return {
      accounts,
      keys: outcome,
      // A getter, because a repair may supply the shares later.
      get shares() {
        return running.stored?.held?.shares;
      },
    };
  }

  /** Whether a running key generation is at contracts of a release whose new keys are the plain sum of the dealings. */
  async #sumsDealings(id: bigint): Promise<boolean> {
    const { context, signingStatus, source } = this.#options;
    const [started] = signingStatus.projection.ceremonies.get(id) ?? [];
    if (started?.name !== "CeremonyStarted" || shapeOf(started).kind === "resharing" || this.#isOver(id)) return false;
    const { anchor } = context.places.at(started.blockNumber).addresses;
    return !RELEASES[await releaseOf(anchor, source.endpoint.provider)].weighsDealings;
  }

  #isOver(id: bigint): boolean {
    const { projection } = this.#options.signingStatus;
    const events = projection.ceremonies.get(id) ?? [];
    return events.some(({ name }) => name === "Activated") || [...projection.ceremonies.keys()].at(-1) !== id;
  }
}

function purpose(id: bigint): string {
  return `ceremony ${id}`;
}
