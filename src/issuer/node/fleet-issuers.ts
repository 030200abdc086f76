/**
 * Fleets' choices of issuer (docs/protocol/issuer.md, section 6). Registrars sign them, and the newest of a fleet
 * applies.
 */
import { encodeCbor } from "../../base/encoding/cbor.js";
import type { Projection } from "../../ledger/projection.js";
import { indexParameter } from "../../base/net/parameters.js";
import type { Exchange, Route } from "../../base/net/server.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import {
  type SignerCheck,
  canonicalSignature,
  expectOfRegistrar,
  signerCheck,
} from "../../committee/node/published.js";
import {
  type FleetIssuer,
  MAXIMUM_FLEET_ISSUERS,
  MAXIMUM_FLEET_ISSUERS_LENGTH,
  MAXIMUM_FLEET_ISSUER_LENGTH,
  decodeFleetIssuer,
  encodeFleetIssuers,
  fleetIssuerDigest,
} from "../core/fleet-issuer.js";
import { FLEET_ISSUER_PATH } from "../../ca/core/paths.js";
import { ISSUER_HEADER } from "../../ca/core/issuer-name.js";
import { decodeRequest } from "../../ca/core/request.js";
import { listFile } from "../../ca/node/replication/record-files.js";
import { RecordStore } from "../../ca/node/replication/record-store.js";
import type { RecordKind } from "../../ca/node/replication/replicated-store.js";

/** Maximum number of fleets for which one registrar can store a choice, so that it cannot fill the whole store. */
export const MAXIMUM_OF_REGISTRAR = 250;

export interface FleetIssuersOptions {
  /** Path of the file with all choices, which is created with the first choice. */
  readonly path: string;
  /** The EIP-712 domain separator of the mesh's first FleetRegistry. */
  readonly separator: Uint8Array;
  readonly projection: Projection;
  readonly nowSeconds: () => number;
}

interface StoredChoice {
  readonly choice: FleetIssuer;
  isOfRegistrar?: SignerCheck;
}

export class FleetIssuers {
  readonly store: RecordStore<StoredChoice>;
  readonly #options: FleetIssuersOptions;

  private constructor(options: FleetIssuersOptions) {
    this.#options = options;
    const { path, separator, projection } = options;
    const isInForce = (stored: StoredChoice): boolean => {
      stored.isOfRegistrar ??= signerCheck({ ...stored.choice, digest: fleetIssuerDigest(separator, stored.choice) });
      return stored.isOfRegistrar(projection);
    };
    const kind: RecordKind<StoredChoice> = {
      name: "fleet-issuers",
      decode: (encoded) => ({ choice: decodeFleetIssuer(encoded) }),
      keyOf: ({ choice }) => String(choice.fleetId),
      // The content orders two choices of the same second, so that all members keep the same one.
      precedenceOf: ({ choice }) => [choice.issued, 2 * Number(choice.issuer === "p256") + Number(choice.uriName)],
      check: ({ choice }, tolerance) => this.#check(choice, tolerance),
      isInForce,
      // Choices signed by a former registrar are dropped, or they would count against the limits for ever.
      hasEnded: (stored) => !isInForce(stored),
      withRoom: (choices) => this.#withRoom(choices),
    };
    this.store = new RecordStore(kind, listFile(path, MAXIMUM_FLEET_ISSUERS_LENGTH));
  }

  /** Loads the fleets' issuer choices from disk. @throws SwarmkeepError `record-damaged` */
  static async open(options: FleetIssuersOptions): Promise<FleetIssuers> {
    const issuers = new FleetIssuers(options);
    await issuers.store.load();
    return issuers;
  }

  /** Returns the latest issuer choice of a device's fleet. Callers treat undefined as `NO_CHOICE`. */
  ofDevice(index: number): FleetIssuer | undefined {
    const batch = this.store.size === 0 ? undefined : this.#options.projection.batchOf(BigInt(index));
    return batch && this.#ofFleet(batch.fleetId);
  }

  /**
   * Stores a choice signed by the fleet's registrar, unless a later one is known. @returns the newest
   * @throws Refusal `malformed`; SwarmkeepError `clock-skew`, `too-many-fleet-issuers`, and those of `expectOfRegistrar`
   */
  async take(encoded: Uint8Array): Promise<FleetIssuer> {
    const [newest] = await this.store.put([encoded]);
    if (newest !== undefined) return newest.choice;
    throw refused(
      "too-many-fleet-issuers",
      `fleet ${decodeFleetIssuer(encoded).fleetId} cannot choose an issuer: the limit is ${MAXIMUM_OF_REGISTRAR} fleets of one registrar, and ${MAXIMUM_FLEET_ISSUERS} in all`,
      "Name the issuer on each device instead, with `device run --issuer`.",
    );
  }

  /** Returns the headers that tell a device its fleet's choice. @param request an issuance request that was granted */
  headersFor(request: Uint8Array): Record<string, string> {
    const choice = this.store.size === 0 ? undefined : this.ofDevice(decodeRequest(request).request.index);
    return choice === undefined ? {} : { [ISSUER_HEADER]: [choice.issuer, choice.issued].join(" ") };
  }

  /** Returns the routes that store and return a fleet's choice. @param limited throws for too many requests */
  routes(limited: (exchange: Exchange) => void): Route[] {
    return [
      {
        method: "POST",
        path: FLEET_ISSUER_PATH.choices,
        bodyBytes: MAXIMUM_FLEET_ISSUER_LENGTH,
        handle: async (exchange) => {
          limited(exchange);
          const { issued } = await this.take(exchange.body);
          this.store.expectEffective(exchange.body);
          return { body: encodeCbor(issued) };
        },
      },
      {
        method: "GET",
        path: `${FLEET_ISSUER_PATH.choices}/:fleet`,
        handle: ({ parameters }) => {
          const found = this.#ofFleet(indexParameter(parameters["fleet"]));
          return { body: encodeFleetIssuers(found === undefined ? [] : [found]), maximumAge: 1 };
        },
      },
    ];
  }

  #ofFleet(fleetId: number | bigint): FleetIssuer | undefined {
    return this.store.find(String(fleetId))?.record.choice;
  }

  /** Filters the choices of fleets that have none stored yet, keeping only as many as the limits allow. */
  #withRoom(choices: readonly StoredChoice[]): readonly StoredChoice[] {
    if (choices.length === 0) return choices;
    const counts = new Map<string | undefined, number>();
    const count = (fleetId: number): number => {
      const registrar = this.#options.projection.fleets.get(BigInt(fleetId))?.registrar.toLowerCase();
      const places = (counts.get(registrar) ?? 0) + 1;
      counts.set(registrar, places);
      return places;
    };
    for (const { record } of this.store.all()) count(record.choice.fleetId);
    let free = MAXIMUM_FLEET_ISSUERS - this.store.size;
    return choices.filter(({ choice }) => count(choice.fleetId) <= MAXIMUM_OF_REGISTRAR && free-- > 0);
  }

  #check(choice: FleetIssuer, tolerance: number): void {
    const { separator, projection, nowSeconds } = this.#options;
    const { fleetId, issued } = choice;
    // A stored choice may have another encoding of its signature, so normalise it before verifying. This is harmless,
    // since the encoding does not affect which of a fleet's choices wins.
    const signature = canonicalSignature(choice.signature);
    const digest = fleetIssuerDigest(separator, choice);
    expectOfRegistrar(projection, { fleetId, digest, signature, issued, devices: [] }, "issuer settings");
    if (issued <= nowSeconds() + CLOCK_SKEW_SECONDS + tolerance) return;
    // A choice dated in the future is rejected, because nothing could replace it until that date.
    throw refused(
      "clock-skew",
      `the choice of issuer was signed at ${when(issued)}, but the current time is ${when(nowSeconds())}`,
      "Correct the clock of the registrar's machine, and sign the choice again.",
    );
  }
}
