/**
 * Fleets' rules on host names and pages of values for devices (docs/protocol/est.md, sections 5 and 6). Their
 * registrars sign them, and the newest version of each applies.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import type { Projection } from "../../../ledger/projection.js";
import { type FactoryPage, decodeFactoryPage, encodeFactoryKeys } from "../../core/names/factory-keys.js";
import { type HostNameRule, decodeHostNameRule, encodeHostNames } from "../../core/names/host-name-rule.js";
import {
  PAGE_DEVICES,
  type DevicePage,
  decodeDevicePage,
  encodePageValues,
  type PageKind,
} from "../../core/names/device-page.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import {
  type MeshContext,
  type SignerCheck,
  canonicalSignature,
  expectOfRegistrar,
  recover,
  signerCheck,
} from "../../../committee/node/published.js";
import { filePerRecord } from "../replication/record-files.js";
import { RecordStore } from "../replication/record-store.js";
import type { RecordKind } from "../replication/replicated-store.js";

type Signed = Pick<HostNameRule, "fleetId" | "issued" | "signature">;

/** A kind of rule that registrars sign as the statement HostNameRule. */
interface RuleKind<Rule> {
  /** Describes the kind in error messages. */
  readonly what: string;
  /** Identifies the kind in replication and in file names. */
  readonly name: string;
  decode(encoded: Uint8Array): Rule;
  signedPart(rule: Rule): Uint8Array;
  /** Returns the fleet or page number. A rule replaces earlier rules with the same number. */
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

const pagesOf = (kind: PageKind): RuleKind<DevicePage> => ({
  what: kind.what,
  name: kind.name,
  decode: (encoded) => decodeDevicePage(encoded, kind),
  signedPart: (page) => encodePageValues(page, kind),
  keyOf: ({ page }) => page,
  devicesOf: ({ page }) => [{ index: page * PAGE_DEVICES }],
});

const FACTORY_KEYS: RuleKind<FactoryPage> = {
  what: "factory keys",
  name: "factory-keys",
  decode: decodeFactoryPage,
  signedPart: encodeFactoryKeys,
  keyOf: ({ page }) => page,
  devicesOf: ({ page }) => [{ index: page * PAGE_DEVICES }],
};

export interface SignedRule<Rule> {
  readonly rule: Rule;
  /** The rule as signed by the registrar. */
  readonly encoded: Uint8Array;
}

export interface StoredRule<Rule> extends SignedRule<Rule> {
  /** The digest that the registrar has signed. */
  readonly digest: Uint8Array;
  readonly isOfRegistrar: SignerCheck;
}

export interface RuleStoreOptions {
  readonly folder: string;
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly nowSeconds: () => number;
}

export class RuleStore<Rule extends Signed> {
  readonly store: RecordStore<StoredRule<Rule>>;
  readonly #kind: RuleKind<Rule>;
  readonly #projection: Projection;

  private constructor(kind: RuleKind<Rule>, options: RuleStoreOptions) {
    this.#kind = kind;
    this.#projection = options.projection;
    this.store = new RecordStore(recordKindOf(kind, options), filePerRecord(options.folder, `.${kind.name}.cbor`));
  }

  /** Opens the rules on host names, by fleet. @throws SwarmkeepError `record-damaged` */
  static ofHostNames(options: RuleStoreOptions): Promise<RuleStore<HostNameRule>> {
    return new RuleStore(HOST_NAMES, options).#load();
  }

  /** Opens the values of one kind, by page. @throws SwarmkeepError `record-damaged` */
  static ofPages(kind: PageKind, options: RuleStoreOptions): Promise<RuleStore<DevicePage>> {
    return new RuleStore(pagesOf(kind), options).#load();
  }

  /** Opens the keys of factory certificates, by page. @throws SwarmkeepError `record-damaged` */
  static ofFactoryKeys(options: RuleStoreOptions): Promise<RuleStore<FactoryPage>> {
    return new RuleStore(FACTORY_KEYS, options).#load();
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

  /** Whether a rule's signer has a grant that is not cancelled, even if the rule's fleet has since left it. */
  isOfGrantee({ rule, digest, isOfRegistrar }: StoredRule<Rule>): boolean {
    if (isOfRegistrar(this.#projection)) return true;
    const signer = recover(digest, canonicalSignature(rule.signature));
    return [...this.#projection.grants.values()].some(({ registrar }) => registrar.toLowerCase() === signer);
  }

  /**
   * Verifies the rule that was sent with a request.
   * @throws Refusal `malformed`; SwarmkeepError `host-names-changed` if a later one is known here, and the errors of
   *   `take`
   */
  expectNewest(encoded: Uint8Array, key: number): Rule {
    const sent = this.store.kind.decode(encoded);
    this.store.kind.check(sent, 0);
    const { rule } = sent;
    if (this.#kind.keyOf(rule) === key && rule.issued >= (this.find(key)?.rule.issued ?? 0)) return rule;
    throw this.changed(this.find(key)?.rule ?? rule);
  }

  /** Returns the error for a forwarded request that lacks the fleet's newest rule. */
  changed({ fleetId }: Pick<Rule, "fleetId">): SwarmkeepError {
    return new SwarmkeepError(`fleet ${fleetId} has a newer rule on ${this.#kind.what} than the request`, {
      kind: "refused",
      code: "host-names-changed",
      advice: "Get the newest rule from a member, and send the request again.",
      details: { fleetId },
    });
  }

  /**
   * Stores a rule signed by the fleet's registrar, unless a later one is known.
   * @returns the newest
   * @throws Refusal `malformed`; SwarmkeepError `clock-skew`, and the errors of `expectOfRegistrar`
   */
  async take(encoded: Uint8Array): Promise<Rule> {
    const [newest] = await this.store.put([encoded]);
    // The store declines a rule only if the fleet's registrar has changed meanwhile. The retry then throws that error.
    return newest?.rule ?? this.take(encoded);
  }
}

function recordKindOf<Rule extends Signed>(
  kind: RuleKind<Rule>,
  { context, projection, nowSeconds }: RuleStoreOptions,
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
    precedenceOf: ({ rule, digest }) => [rule.issued, Buffer.from(digest).readUIntBE(0, 6)],
    check({ rule, digest }, tolerance) {
      // Older versions stored other encodings of a signature, so normalise it before verifying. This is harmless, since
      // the encoding does not affect which version of a rule wins.
      const signature = canonicalSignature(rule.signature);
      expectOfRegistrar(projection, { ...rule, digest, signature, devices: kind.devicesOf(rule) }, kind.what);
      if (rule.issued <= nowSeconds() + CLOCK_SKEW_SECONDS + tolerance) return;
      // Reject a rule dated in the future, since no correction could replace it until then.
      throw refused(
        "clock-skew",
        `the rule on ${kind.what} was issued at ${when(rule.issued)}, but the current time is ${when(nowSeconds())}`,
        "Correct the clock of the registrar's machine, and sign the rule again.",
      );
    },
    isInForce: ({ isOfRegistrar }) => isOfRegistrar(projection),
  };
}
