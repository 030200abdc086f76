/**
 * Fleets' rules on host names and pages of serial numbers (docs/protocol.md, sections 14.5 and 14.6), signed by their
 * registrars: of each the newest version that this validator has received, from the registrar, with a forwarded request, or
 * on request from a member.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { keccak_256 } from "@noble/hashes/sha3.js";

import type { Projection } from "../../../base/ledger/projection.js";
import { CA_PATH } from "../../core/paths.js";
import {
  type HostNameRule,
  MAXIMUM_HOST_NAME_RULE_LENGTH,
  decodeHostNameRule,
  encodeHostNames,
} from "../../core/est/host-name-rule.js";
import {
  MAXIMUM_SERIAL_PAGE_LENGTH,
  PAGE_DEVICES,
  type SerialPage,
  decodeSerialPage,
  encodeSerials,
} from "../../core/names/serial-page.js";
import { readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import {
  type MeshContext,
  type Peers,
  type SignerCheck,
  expectOfRegistrar,
  signerCheck,
} from "../../../committee/node/published.js";

/** Seconds until members are asked again about a rule that none had. */
const SILENCE_SECONDS = 60;

type Signed = Pick<HostNameRule, "fleetId" | "issued" | "signature">;

/** A kind of rule that registrars sign as the statement HostNameRule. */
interface RuleKind<Rule> {
  /** For errors. */
  readonly what: string;
  readonly suffix: string;
  /** Of the route that has a rule below it by its key. */
  readonly path: string;
  readonly maximumLength: number;
  decode(encoded: Uint8Array): Rule;
  signedPart(rule: Rule): Uint8Array;
  /** A rule replaces earlier ones with this number. */
  keyOf(rule: Rule): number;
  /** Devices that have to belong to the rule's fleet. */
  devicesOf(rule: Rule): readonly { readonly index: number }[];
}

const HOST_NAMES: RuleKind<HostNameRule> = {
  what: "host names",
  suffix: ".host-names.cbor",
  path: CA_PATH.hostNames,
  maximumLength: MAXIMUM_HOST_NAME_RULE_LENGTH,
  decode: decodeHostNameRule,
  signedPart: encodeHostNames,
  keyOf: ({ fleetId }) => fleetId,
  devicesOf: () => [],
};

const SERIALS: RuleKind<SerialPage> = {
  what: "serial numbers",
  suffix: ".serials.cbor",
  path: CA_PATH.serials,
  maximumLength: MAXIMUM_SERIAL_PAGE_LENGTH,
  decode: decodeSerialPage,
  signedPart: encodeSerials,
  keyOf: ({ page }) => page,
  devicesOf: ({ page }) => [{ index: page * PAGE_DEVICES }],
};

export interface SignedRule<Rule> {
  readonly rule: Rule;
  /** The rule as signed by the registrar. */
  readonly encoded: Uint8Array;
}

/** Inputs for the verification of a rule. */
export interface RuleChecks {
  readonly projection: Projection;
  /** Seconds since 1970. */
  readonly now: number;
}

export class RuleBook<Rule extends Signed> {
  readonly #kind: RuleKind<Rule>;
  readonly #folder: string;
  readonly #context: MeshContext;
  readonly #projection: () => Projection;
  readonly #newest = new Map<number, { readonly signed: SignedRule<Rule>; readonly isOfRegistrar: SignerCheck }>();
  /** Time of the last request to members, by key. */
  readonly #asked = new Map<number, number>();
  /** One at a time, so that an earlier version cannot overwrite a later one. */
  readonly #writes = new WorkQueue(1, () => overloaded(SILENCE_SECONDS));

  private constructor(kind: RuleKind<Rule>, folder: string, context: MeshContext, projection: () => Projection) {
    this.#kind = kind;
    this.#folder = folder;
    this.#context = context;
    this.#projection = projection;
  }

  /** Opens the rules on host names, by fleet. */
  static ofHostNames(
    folder: string,
    context: MeshContext,
    projection: () => Projection,
  ): Promise<RuleBook<HostNameRule>> {
    return new RuleBook(HOST_NAMES, folder, context, projection).#load();
  }

  /** Opens the serial numbers, by page. */
  static ofSerials(folder: string, context: MeshContext, projection: () => Projection): Promise<RuleBook<SerialPage>> {
    return new RuleBook(SERIALS, folder, context, projection).#load();
  }

  async #load(): Promise<this> {
    const { suffix, maximumLength, decode } = this.#kind;
    for (const name of (await readdir(this.#folder)).filter((file) => file.endsWith(suffix))) {
      const encoded = await readLimited(join(this.#folder, name), maximumLength);
      this.#keep({ rule: decode(encoded), encoded });
    }
    return this;
  }

  #keep(signed: SignedRule<Rule>): void {
    const { rule } = signed;
    const isOfRegistrar = signerCheck({ ...rule, digest: this.#digestOf(rule) });
    this.#newest.set(this.#kind.keyOf(rule), { signed, isOfRegistrar });
  }

  #digestOf(rule: Rule): Uint8Array {
    const values = { fleetId: rule.fleetId, ruleHash: keccak_256(this.#kind.signedPart(rule)), issued: rule.issued };
    return statementDigest(this.#context.separators.fleets, "HostNameRule", values);
  }

  get isEmpty(): boolean {
    return this.#newest.size === 0;
  }

  /** Returns the newest rule, unless a former registrar of its fleet has signed it. */
  find(key: number): SignedRule<Rule> | undefined {
    const kept = this.#newest.get(key);
    return kept?.isOfRegistrar(this.#projection()) === true ? kept.signed : undefined;
  }

  /**
   * Verifies the rule that was sent with a request. @throws Refusal `malformed`; SwarmkeepError `host-names-changed` if a
   * later one is known here, and those of `take`
   */
  expectNewest(encoded: Uint8Array, key: number, checks: RuleChecks): Rule {
    const rule = this.#verify(encoded, checks);
    if (this.#kind.keyOf(rule) === key && rule.issued >= (this.find(key)?.rule.issued ?? 0)) return rule;
    throw this.changed(this.find(key)?.rule ?? rule);
  }

  /** Returns the error for a request without this rule. */
  changed({ fleetId }: Rule): SwarmkeepError {
    return new SwarmkeepError(`fleet ${fleetId} has a newer rule on ${this.#kind.what} than the request`, {
      kind: "refused",
      code: "host-names-changed",
      advice: "Get the newest rule from a member, and send the request again.",
      details: { fleetId },
    });
  }

  /**
   * Stores a rule signed by the fleet's registrar, unless a later one is known. @returns the newest
   * @throws Refusal `malformed`; SwarmkeepError `clock-skew`, and those of `expectOfRegistrar`
   */
  async take(encoded: Uint8Array, checks: RuleChecks): Promise<Rule> {
    const rule = this.#verify(encoded, checks);
    const key = this.#kind.keyOf(rule);
    return this.#writes.run(async () => {
      const known = this.find(key);
      if (known !== undefined && known.rule.issued >= rule.issued) return known.rule;
      await writeAtomically(join(this.#folder, `${key}${this.#kind.suffix}`), encoded);
      this.#keep({ rule, encoded: Uint8Array.from(encoded) });
      return rule;
    });
  }

  /**
   * Requests a rule from other members, at limited intervals. @param isCertain whether a later one is known to exist
   * @returns whether there is a newer rule now
   */
  async learn(key: number, peers: Peers, checks: RuleChecks, signal: AbortSignal, isCertain = false): Promise<boolean> {
    if (!isCertain && checks.now < (this.#asked.get(key) ?? 0) + SILENCE_SECONDS) return false;
    this.#asked.set(key, checks.now);
    const before = this.find(key);
    const ask = async (seat: number): Promise<unknown> =>
      this.take(await peers.get(seat, `${this.#kind.path}/${key}`, { signal }), checks);
    // Members without a rule, unavailable or dishonest ones change nothing.
    await Promise.allSettled(peers.seats.map(ask));
    return this.find(key) !== before;
  }

  #verify(encoded: Uint8Array, { projection, now }: RuleChecks): Rule {
    const { what, decode, devicesOf } = this.#kind;
    const rule = decode(encoded);
    const { fleetId, issued, signature } = rule;
    const digest = this.#digestOf(rule);
    expectOfRegistrar(projection, { fleetId, digest, signature, devices: devicesOf(rule) }, what);
    if (issued <= now + CLOCK_SKEW_SECONDS) return rule;
    // Until that time, no later rule could replace it.
    throw new SwarmkeepError(
      `the rule on ${what} was issued at ${when(issued)}, but the current time is ${when(now)}`,
      {
        kind: "refused",
        code: "clock-skew",
        advice: "Correct the clock of the registrar's machine, and sign the rule again.",
      },
    );
  }
}
