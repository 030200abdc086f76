/**
 * A validator's duties during a move (docs/protocol/ledger.md, section 1.9). The validator registers with the successor
 * as soon as its admission has been copied, because the move requires enough members to have staked there. Its keys and
 * proofs of possession stay the same. It also copies late records (changes at the former contracts since their data was
 * copied), and repeats any exit that it announced at the former contracts.
 */
import { toHex0x } from "../../../base/encoding/hex.js";
import { INTERFACES, type MeshAddresses, contractsAt } from "../../../ledger/contracts.js";
import { LedgerError } from "../../../ledger/errors.js";
import type { Move } from "../../../ledger/places.js";
import { RELEASES, releaseOf } from "../../../ledger/release.js";
import type { BlockPosition } from "../chain/repeated-sender.js";
import { LateCopying, type LateCopyingOptions } from "./late-copying.js";
import { type MembershipOptions, expectUnreplacedKey, register, updateEntry } from "./membership.js";

/** Enum values of validator states in the registry contract. */
const [ADMITTED, ACTIVE] = [1n, 2n];
/** Ledger time until a failed step is repeated: the account may need funds first. */
const RETRY_SECONDS = 30;
/**
 * Polling backoff: the interval is a fraction of the ledger time since the naming or the move, up to a maximum. Late
 * records become rare over time, and each step takes about 15 requests.
 */
const STEP = { part: 1 / 20, mostSeconds: 300 } as const;

export interface MoveWatchOptions extends Omit<MembershipOptions, "registry">, Pick<LateCopyingOptions, "Shards"> {}

/** The newest move of the mesh. */
interface Watched {
  readonly former: MeshAddresses;
  readonly next: MeshAddresses;
  /** The completed move; undefined until its block is final. */
  readonly move: Move | undefined;
}

/** Progress of this validator in one move. */
interface Progress {
  readonly anchor: string;
  isRegistered: boolean;
  copying: LateCopying | undefined;
  /** Ledger time after which nothing more is copied; known once the move is final. */
  end: number | undefined;
}

export class MoveWatch {
  readonly #options: MoveWatchOptions;
  #isBusy = false;
  #next = 0;
  /** The current and successor anchor addresses, and the ledger time at which either last changed. */
  #stage = { name: "", since: 0 };
  #progress: Progress | undefined;

  constructor(options: MoveWatchOptions) {
    this.#options = options;
  }

  /** Checks for a move, with each block. Returns immediately. */
  advance(finalised: BlockPosition): void {
    const { places } = this.#options.context;
    const { timestamp } = finalised;
    const name = `${places.current.addresses.anchor} ${places.next?.addresses?.anchor}`;
    if (name !== this.#stage.name) [this.#stage, this.#next] = [{ name, since: timestamp }, 0];
    if (this.#isBusy || timestamp < this.#next) return;
    this.#isBusy = true;
    this.#next = timestamp + Math.min(STEP.mostSeconds, (timestamp - this.#stage.since) * STEP.part);
    this.step(finalised)
      .catch((error: unknown) => {
        this.#next = timestamp + RETRY_SECONDS;
        this.#options.log.error({ error }, "a step of the move to other contracts failed; trying again");
      })
      .finally(() => (this.#isBusy = false));
  }

  /** Does everything that is due. @throws LedgerError */
  async step(finalised: BlockPosition): Promise<void> {
    const watched = this.#watched();
    if (watched === undefined) return;
    const { former, next, move } = watched;
    if (this.#progress?.anchor !== next.anchor) {
      this.#progress = { anchor: next.anchor, isRegistered: false, copying: undefined, end: undefined };
    }
    const progress = this.#progress;
    if (move !== undefined) progress.end ??= await this.#endOf(watched);
    if (finalised.timestamp > (progress.end ?? Infinity)) return;
    const from = move?.deployedIn ?? this.#options.projection.successorNamedIn;
    if (from !== undefined) progress.copying ??= new LateCopying({ ...this.#options, former, next, from });
    // Run both steps independently, so that an account that cannot afford a second stake still copies records.
    const steps = await Promise.allSettled([
      move === undefined ? this.#register(next, progress) : this.#repeatExit(next, move),
      progress.copying?.step(finalised),
    ]);
    for (const step of steps) if (step.status === "rejected") throw step.reason;
  }

  #watched(): Watched | undefined {
    const { places } = this.#options.context;
    const { addresses, move } = places.current;
    const named = places.next?.addresses;
    if (named !== undefined) return { former: addresses, next: named, move: undefined };
    const former = places.all.at(-2)?.addresses;
    return former && { former, next: addresses, move };
  }

  /**
   * Returns the ledger time at which copying stops. The last records to copy are jail terms for offences before the
   * move, and these expire within two unbonding periods.
   */
  async #endOf({ former, next }: Watched): Promise<number> {
    const { provider } = this.#options;
    const { time } = await contractsAt(next, provider).groupKeys.move();
    const { unbondingSeconds } = await contractsAt(former, provider).anchor.parameters();
    // A lagging node reports time 0, which would stop the copying permanently.
    if (time === 0n) throw new LedgerError("behind", "the node does not show the move", { anchor: next.anchor });
    return Number(time + 2n * unbondingSeconds);
  }

  async #register(next: MeshAddresses, progress: Progress): Promise<void> {
    if (progress.isRegistered) return;
    const { projection, sender, keys, settings, provider, log } = this.#options;
    const own = sender.address;
    const { registry, anchor } = contractsAt(next, provider);
    const { state, tlsPin, endpoint } = await registry.validator(own);
    if (state < ADMITTED) return;
    expectUnreplacedKey(this.#options);
    if (state === ADMITTED) {
      const isLeaving = ["exiting", "exited"].includes(projection.member(own)?.state ?? "");
      // An exiting validator still registers with the successor while it has a seat, because the move needs it.
      if (isLeaving && projection.office?.committee.includes(own) !== true) return;
      if (await this.#hasNamingEnded()) return;
      await register(this.#options, next.registry, await anchor.minimumStake());
      log.info({ registry: next.registry }, "registered at the contracts to which the mesh moves");
    } else if (state === ACTIVE && (tlsPin !== toHex0x(keys.tls.pin) || endpoint !== settings.endpoint)) {
      // The move would otherwise bring back a replaced key, which a thief may have, or a former address.
      await updateEntry(this.#options, next.registry);
      log.info({ registry: next.registry }, "registry entry changed at the contracts to which the mesh moves");
    }
    progress.isRegistered = true;
  }

  /**
   * Returns whether the naming is void, which successors before release 4 do not detect themselves. A naming by release
   * 1 never expires, because those contracts cannot name another successor.
   */
  async #hasNamingEnded(): Promise<boolean> {
    const { context, projection, provider } = this.#options;
    const { current, next } = context.places;
    if (!RELEASES[await releaseOf(current.addresses.anchor, provider)].namesAgain) return false;
    const naming = projection.officeAt(projection.successorNamedIn ?? Infinity);
    return next?.obstacle !== undefined || naming?.generation !== projection.office?.generation;
  }

  /**
   * Repeats at the successor an exit that was announced before the move. A later `validator exit --former` is not
   * repeated: it only frees the former stake, and does not appear in the projection.
   */
  async #repeatExit(next: MeshAddresses, { blockNumber }: Move): Promise<void> {
    const { projection, sender, provider, log } = this.#options;
    const before = projection.memberAt(sender.address, blockNumber - 1)?.state;
    const hasLeft = before === "exiting" || before === "exited";
    if (!hasLeft || projection.member(sender.address)?.state !== "active") return;
    if ((await contractsAt(next, provider).registry.validator(sender.address)).state !== ACTIVE) return;
    const data = INTERFACES.registry.encodeFunctionData("exit");
    await sender.send({ to: next.registry, data, action: "repeat the exit" });
    log.info({ registry: next.registry }, "exit repeated at the contracts to which the mesh has moved");
  }
}
