/**
 * Fleets' choices of issuer (docs/protocol.md, section 27.6): for each fleet the newest that this validator has
 * received, from the registrar or from other members.
 */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import type { Projection } from "../../../base/ledger/projection.js";
import { indexParameter } from "../../../base/net/parameters.js";
import type { Exchange, Route } from "../../../base/net/server.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { type Peers, expectOfRegistrar, signerCheck } from "../../../committee/node/published.js";
import {
  FLEET_ISSUER_PATH,
  type FleetIssuer,
  type IssuerChoice,
  MAXIMUM_FLEET_ISSUERS,
  MAXIMUM_FLEET_ISSUERS_LENGTH,
  MAXIMUM_FLEET_ISSUER_LENGTH,
  decodeFleetIssuer,
  decodeFleetIssuers,
  encodeFleetIssuers,
  fleetIssuerDigest,
} from "../../core/issuer/fleet-issuer.js";
import { ISSUER_HEADER } from "../../core/issuer/issuer-name.js";
import { decodeRequest } from "../../core/request.js";

const LEARN_SECONDS = 300;
/** The pause after `learnSoon`, which a dishonest member can cause at will. */
const LEARN_SOON_SECONDS = 15;
/** Signatures of stored choices that one block has checked; each takes milliseconds. */
const CHECKS_AT_ONCE = 32;
/** Maximum number of one registrar's fleets with a choice, so that it cannot use up the places of the others. */
export const MAXIMUM_OF_REGISTRAR = 250;

export interface FleetIssuersOptions {
  /** The file with all choices; it exists once there is one. */
  readonly path: string;
  /** Of the mesh's first FleetRegistry. */
  readonly separator: Uint8Array;
  readonly projection: Projection;
  readonly nowSeconds: () => number;
}

export class FleetIssuers {
  readonly #options: FleetIssuersOptions;
  #newest: ReadonlyMap<number, FleetIssuer>;
  /** `#newest` as in the file: anyone may ask for it, and encoding it takes up to 10,000 steps. */
  #encoded: Uint8Array;
  #learned: { readonly peers: unknown; readonly at: number } | undefined;
  #pauseSeconds = LEARN_SECONDS;
  /** The registrar of each fleet when its choice was last checked. */
  readonly #checked = new Map<number, string | undefined>();
  readonly #writes = new WorkQueue(1, () => overloaded(1));

  private constructor(options: FleetIssuersOptions, stored: readonly FleetIssuer[]) {
    this.#options = options;
    this.#newest = new Map(stored.map((choice) => [choice.fleetId, choice]));
    this.#encoded = encodeFleetIssuers(stored);
  }

  /** @throws Refusal `malformed` for a damaged file */
  static async open(options: FleetIssuersOptions): Promise<FleetIssuers> {
    const stored = await readIfPresent(options.path, MAXIMUM_FLEET_ISSUERS_LENGTH);
    return new FleetIssuers(options, stored === undefined ? [] : decodeFleetIssuers(stored));
  }

  /** Returns the newest choice of a device's fleet; undefined stands for `NO_CHOICE`. */
  ofDevice(index: number): FleetIssuer | undefined {
    if (this.#newest.size === 0) return undefined;
    const batch = this.#options.projection.batchOf(BigInt(index));
    return batch && this.#newest.get(Number(batch.fleetId));
  }

  /**
   * Stores a choice signed by the fleet's registrar, unless a later one is known. @returns the newest
   * @throws Refusal `malformed`; SwarmkeepError `clock-skew`, `too-many-fleet-issuers`, and those of `expectOfRegistrar`
   */
  async take(encoded: Uint8Array): Promise<FleetIssuer> {
    const choice = this.#verified(decodeFleetIssuer(encoded));
    await this.#store([choice]);
    const newest = this.#newest.get(choice.fleetId);
    if (newest !== undefined) return newest;
    throw refused(
      "too-many-fleet-issuers",
      `fleet ${choice.fleetId} cannot choose an issuer: the limit is ${MAXIMUM_OF_REGISTRAR} fleets of one registrar, and ${MAXIMUM_FLEET_ISSUERS} in all`,
      "Name the issuer on each device instead, with `device run --issuer`.",
    );
  }

  /** Returns the headers that tell a device its fleet's choice. @param request an issuance request that was granted */
  headersFor(request: Uint8Array): Record<string, string> {
    const choice = this.#newest.size === 0 ? undefined : this.ofDevice(decodeRequest(request).request.index);
    return choice === undefined ? {} : { [ISSUER_HEADER]: [choice.issuer, choice.issued].join(" ") };
  }

  /** Begins to `learn` in each new committee, and then every five minutes. Call it with each block. */
  keepUp(peers: Pick<Peers, "seats" | "get">, signal: AbortSignal): void {
    // A failed write is repeated with the next block.
    this.dropFormer().catch(() => undefined);
    const now = this.#options.nowSeconds();
    if (this.#learned?.peers === peers && now < this.#learned.at + this.#pauseSeconds) return;
    this.#learned = { peers, at: now };
    this.#pauseSeconds = LEARN_SECONDS;
    void this.learn(peers, signal);
  }

  /** Drops choices of former registrars: other members refuse a list that has one. */
  async dropFormer(): Promise<void> {
    const { separator, projection } = this.#options;
    const former: FleetIssuer[] = [];
    let checks = 0;
    for (const choice of this.#newest.values()) {
      const registrar = projection.fleets.get(BigInt(choice.fleetId))?.registrar;
      if (registrar === this.#checked.get(choice.fleetId)) continue;
      if (++checks > CHECKS_AT_ONCE) break;
      const isOfRegistrar = signerCheck({ ...choice, digest: fleetIssuerDigest(separator, choice) });
      if (isOfRegistrar(projection)) this.#checked.set(choice.fleetId, registrar);
      else former.push(choice);
    }
    if (former.length === 0) return;
    await this.#writes.run(() => this.#replace(new Map([...this.#newest].filter(([, one]) => !former.includes(one)))));
  }

  /** Shortens the current pause of `keepUp`, after a sign that members have different choices. */
  learnSoon(): void {
    this.#pauseSeconds = LEARN_SOON_SECONDS;
  }

  /** Stores the newer choices of other members. Unavailable and dishonest ones change nothing. */
  async learn(peers: Pick<Peers, "seats" | "get">, signal: AbortSignal): Promise<void> {
    const limits = { signal, maximumAnswerBytes: MAXIMUM_FLEET_ISSUERS_LENGTH };
    const ask = async (seat: number): Promise<void> => {
      const theirs = decodeFleetIssuers(await peers.get(seat, FLEET_ISSUER_PATH.choices, limits));
      // One for each fleet, and none after an invalid one: that bounds the signatures that a member can have checked.
      const news = new Map(theirs.filter((choice) => this.#isNew(choice)).map((choice) => [choice.fleetId, choice]));
      await this.#store(this.#withRoom([...news.values()]).map((choice) => this.#verified(choice)));
    };
    await Promise.allSettled(peers.seats.map(ask));
  }

  /** @param limited throws for too many requests */
  routes(limited: (exchange: Exchange) => void): Route[] {
    return [
      {
        method: "POST",
        path: FLEET_ISSUER_PATH.choices,
        bodyBytes: MAXIMUM_FLEET_ISSUER_LENGTH,
        handle: async (exchange) => {
          limited(exchange);
          return { body: encodeCbor((await this.take(exchange.body)).issued) };
        },
      },
      { method: "GET", path: FLEET_ISSUER_PATH.choices, handle: () => ({ body: this.#encoded, maximumAge: 1 }) },
      {
        method: "GET",
        path: `${FLEET_ISSUER_PATH.choices}/:fleet`,
        handle: ({ parameters }) => {
          const found = this.#newest.get(indexParameter(parameters["fleet"]));
          return { body: encodeFleetIssuers(found === undefined ? [] : [found]), maximumAge: 1 };
        },
      },
    ];
  }

  #isNew(choice: FleetIssuer): boolean {
    const known = this.#newest.get(choice.fleetId);
    return known === undefined || isLater(choice, known);
  }

  /** Returns the choices within the limits. One that replaces its fleet's earlier choice needs no further place. */
  #withRoom(choices: readonly FleetIssuer[]): readonly FleetIssuer[] {
    const hasPlace = ({ fleetId }: FleetIssuer): boolean => this.#newest.has(fleetId);
    if (choices.every(hasPlace)) return choices;
    const counts = new Map<string | undefined, number>();
    const count = (fleetId: number): number => {
      const registrar = this.#options.projection.fleets.get(BigInt(fleetId))?.registrar.toLowerCase();
      const places = (counts.get(registrar) ?? 0) + 1;
      counts.set(registrar, places);
      return places;
    };
    for (const fleetId of this.#newest.keys()) count(fleetId);
    let free = MAXIMUM_FLEET_ISSUERS - this.#newest.size;
    return choices.filter(
      (choice) => hasPlace(choice) || (count(choice.fleetId) <= MAXIMUM_OF_REGISTRAR && free-- > 0),
    );
  }

  /** Leaves out choices beyond the limits, so that they do not block the others of a member's list. */
  #store(choices: readonly FleetIssuer[]): Promise<void> {
    return this.#writes.run(async () => {
      const news = this.#withRoom(choices.filter((choice) => this.#isNew(choice)));
      if (news.length === 0) return;
      await this.#replace(new Map([...this.#newest, ...news.map((choice) => [choice.fleetId, choice] as const)]));
    });
  }

  async #replace(all: ReadonlyMap<number, FleetIssuer>): Promise<void> {
    const encoded = encodeFleetIssuers([...all.values()]);
    await writeAtomically(this.#options.path, encoded);
    [this.#newest, this.#encoded] = [all, encoded];
  }

  #verified(choice: FleetIssuer): FleetIssuer {
    const { separator, projection, nowSeconds } = this.#options;
    const { fleetId, issued, signature } = choice;
    const digest = fleetIssuerDigest(separator, choice);
    expectOfRegistrar(projection, { fleetId, digest, signature, devices: [] }, "issuer settings");
    if (issued <= nowSeconds() + CLOCK_SKEW_SECONDS) return choice;
    // Until that time, no later choice could replace it.
    throw refused(
      "clock-skew",
      `the choice of issuer was signed at ${when(issued)}, but the current time is ${when(nowSeconds())}`,
      "Correct the clock of the registrar's machine, and sign the choice again.",
    );
  }
}

/** Orders two choices of the same second by their content, so that all members keep the same one. */
function isLater(a: FleetIssuer, b: FleetIssuer): boolean {
  const rank = ({ issuer, uriName }: IssuerChoice): number => 2 * Number(issuer === "p256") + Number(uriName);
  return a.issued === b.issued ? rank(a) > rank(b) : a.issued > b.issued;
}
