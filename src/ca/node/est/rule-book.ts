/**
 * Fleets' rules on host names and pages of serial numbers (docs/protocol/est.md, sections 14.5 and 14.6). Their
 * registrars sign them, and the newest version of each applies.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import type { Projection } from "../../../base/ledger/projection.js";
import { type HostNameRule, decodeHostNameRule, encodeHostNames } from "../../core/est/host-name-rule.js";
import { PAGE_DEVICES, type SerialPage, decodeSerialPage, encodeSerials } from "../../core/names/serial-page.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import {
  type MeshContext,
  type SignerCheck,
  canonicalSignature,
  expectOfRegistrar,
  signerCheck,
} from "../../../committee/node/published.js";
import { filePerRecord } from "../replication/record-files.js";
import { type RecordKind, RecordStore } from "../replication/record-store.js";

type Signed = Pick<HostNameRule, "fleetId" | "issued" | "signature">;

/** A kind of rule that registrars sign as the statement HostNameRule. */
interface RuleKind<Rule> {
  /** For errors. */
  readonly what: string;
  /** Between validators, and in the names of files. */
  readonly name: string;
  decode(encoded: Uint8Array): Rule;
  signedPart(rule: Rule): Uint8Array;
  /** A rule replaces earlier ones with this number. */
  keyOf(rule: Rule): number;
  /** Devices that have to belong to the rule's fleet. */
  devicesOf(rule: Rule): readonly { readonly index: number }[];
}

const HOST_NAMES: RuleKind<HostNameRule> = {
  what: "host names",
  name: "host-names",
  decode: decodeHostNameRule,
  signedPart: encodeHostNames,
  keyOf: ({ fleetId }) => fleetId,
  devicesOf: () => [],
};

const SERIALS: RuleKind<SerialPage> = {
  what: "serial numbers",
  name: "serials",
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

interface StoredRule<Rule> extends SignedRule<Rule> {
  /** The digest that the registrar has signed. */
  readonly digest: Uint8Array;
  readonly isOfRegistrar: SignerCheck;
}

export interface RuleBookOptions {
  readonly folder: string;
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly nowSeconds: () => number;
}

export class RuleBook<Rule extends Signed> {
  readonly store: RecordStore<StoredRule<Rule>>;
  readonly #kind: RuleKind<Rule>;

  private constructor(kind: RuleKind<Rule>, options: RuleBookOptions) {
    this.#kind = kind;
    this.store = new RecordStore(recordKindOf(kind, options), filePerRecord(options.folder, `.${kind.name}.cbor`));
  }

  /** Opens the rules on host names, by fleet. @throws SwarmkeepError `record-damaged` */
  static ofHostNames(options: RuleBookOptions): Promise<RuleBook<HostNameRule>> {
    return new RuleBook(HOST_NAMES, options).#load();
  }

  /** Opens the serial numbers, by page. @throws SwarmkeepError `record-damaged` */
  static ofSerials(options: RuleBookOptions): Promise<RuleBook<SerialPage>> {
    return new RuleBook(SERIALS, options).#load();
  }

  async #load(): Promise<this> {
    await this.store.load();
    return this;
  }

  get isEmpty(): boolean {
    return this.store.size === 0;
  }

  /** Returns the newest rule, unless a former registrar of its fleet has signed it. */
  find(key: number): SignedRule<Rule> | undefined {
    return this.store.find(String(key))?.record;
  }

  /**
   * Verifies the rule that was sent with a request. @throws Refusal `malformed`; SwarmkeepError `host-names-changed` if a
   * later one is known here, and those of `take`
   */
  expectNewest(encoded: Uint8Array, key: number): Rule {
    const sent = this.store.kind.decode(encoded);
    this.store.kind.check(sent, 0);
    const { rule } = sent;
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
  async take(encoded: Uint8Array): Promise<Rule> {
    const [newest] = await this.store.put([encoded]);
    // The store declines a rule only if the fleet has changed hands meanwhile, which the second check reports.
    return newest?.rule ?? this.take(encoded);
  }
}

function recordKindOf<Rule extends Signed>(
  kind: RuleKind<Rule>,
  { context, projection, nowSeconds }: RuleBookOptions,
): RecordKind<StoredRule<Rule>> {
  return {
    name: kind.name,
    decode(encoded) {
      const rule = kind.decode(encoded);
      const values = { fleetId: rule.fleetId, ruleHash: keccak_256(kind.signedPart(rule)), issued: rule.issued };
      const digest = statementDigest(context.separators.fleets, "HostNameRule", values);
      return { rule, encoded, digest, isOfRegistrar: signerCheck({ ...rule, digest }) };
    },
    keyOf: ({ rule }) => String(kind.keyOf(rule)),
    // The digest orders two rules of the same second, so that all members keep the same one.
    rankOf: ({ rule, digest }) => [rule.issued, Buffer.from(digest).readUIntBE(0, 6)],
    check({ rule, digest }, tolerance) {
      // Older versions stored other encodings of a signature. Neither key nor rank depends on the encoding.
      const signature = canonicalSignature(rule.signature);
      expectOfRegistrar(projection, { ...rule, digest, signature, devices: kind.devicesOf(rule) }, kind.what);
      if (rule.issued <= nowSeconds() + CLOCK_SKEW_SECONDS + tolerance) return;
      // Until that time, no later rule could replace it.
      throw refused(
        "clock-skew",
        `the rule on ${kind.what} was issued at ${when(rule.issued)}, but the current time is ${when(nowSeconds())}`,
        "Correct the clock of the registrar's machine, and sign the rule again.",
      );
    },
    isInForce: ({ isOfRegistrar }) => isOfRegistrar(projection),
  };
}
