/**
 * Fleets' rules on host names (docs/protocol.md, section 14.5), signed by their registrars: for each fleet the newest
 * that this validator has received, from the registrar, with a forwarded request, or on request from a member.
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
import { readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { type MeshContext, type Peers, expectOfRegistrar } from "../../../committee/node/published.js";

const SUFFIX = ".host-names.cbor";
/** Seconds until members are asked again about a fleet without a rule. */
const SILENCE_SECONDS = 60;

export interface SignedHostNames {
  readonly rule: HostNameRule;
  /** The rule as signed by the registrar. */
  readonly encoded: Uint8Array;
}

/** Inputs for the verification of a rule. */
export interface RuleChecks {
  readonly projection: Projection;
  /** Seconds since 1970. */
  readonly now: number;
}

export class HostNameBook {
  readonly #folder: string;
  readonly #context: MeshContext;
  readonly #newest = new Map<number, SignedHostNames>();
  /** Time of the last request to members, by fleet. */
  readonly #asked = new Map<number, number>();

  private constructor(folder: string, context: MeshContext) {
    this.#folder = folder;
    this.#context = context;
  }

  static async open(folder: string, context: MeshContext): Promise<HostNameBook> {
    const book = new HostNameBook(folder, context);
    for (const name of (await readdir(folder)).filter((file) => file.endsWith(SUFFIX))) {
      const encoded = await readLimited(join(folder, name), MAXIMUM_HOST_NAME_RULE_LENGTH);
      const rule = decodeHostNameRule(encoded);
      book.#newest.set(rule.fleetId, { rule, encoded });
    }
    return book;
  }

  find(fleetId: number): SignedHostNames | undefined {
    return this.#newest.get(fleetId);
  }

  /**
   * Verifies the rule that was sent with a request for a device of the fleet. @throws Refusal `malformed`;
   * SwarmkeepError `host-names-changed` if a later one is known here, and those of `take`
   */
  expectNewest(encoded: Uint8Array, fleetId: number, checks: RuleChecks): HostNameRule {
    const rule = this.#verify(encoded, checks);
    const known = this.find(fleetId);
    if (rule.fleetId === fleetId && rule.issued >= (known?.rule.issued ?? 0)) return rule;
    throw new SwarmkeepError(`fleet ${fleetId} has a newer rule on host names than the request`, {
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
  async take(encoded: Uint8Array, checks: RuleChecks): Promise<HostNameRule> {
    const rule = this.#verify(encoded, checks);
    const known = this.find(rule.fleetId);
    if (known !== undefined && known.rule.issued >= rule.issued) return known.rule;
    await writeAtomically(join(this.#folder, `${rule.fleetId}${SUFFIX}`), encoded);
    this.#newest.set(rule.fleetId, { rule, encoded: Uint8Array.from(encoded) });
    return rule;
  }

  /**
   * Requests a fleet's rule from other members, at limited intervals. @param isCertain whether a later one is known to
   * exist
   * @returns whether there is a rule now
   */
  async learn(
    fleetId: number,
    peers: Peers,
    checks: RuleChecks,
    signal: AbortSignal,
    isCertain = false,
  ): Promise<boolean> {
    if (!isCertain && checks.now < (this.#asked.get(fleetId) ?? 0) + SILENCE_SECONDS) return false;
    this.#asked.set(fleetId, checks.now);
    const before = this.find(fleetId);
    const ask = async (seat: number): Promise<unknown> =>
      this.take(await peers.get(seat, `${CA_PATH.hostNames}/${fleetId}`, { signal }), checks);
    // Members without a rule, unavailable or dishonest ones change nothing.
    await Promise.allSettled(peers.seats.map(ask));
    return this.find(fleetId) !== before;
  }

  #verify(encoded: Uint8Array, { projection, now }: RuleChecks): HostNameRule {
    const rule = decodeHostNameRule(encoded);
    const { fleetId, issued, signature } = rule;
    const values = { fleetId, ruleHash: keccak_256(encodeHostNames(rule)), issued };
    const digest = statementDigest(this.#context.separators.fleets, "HostNameRule", values);
    expectOfRegistrar(projection, { fleetId, digest, signature, devices: [] }, "host names");
    if (issued <= now + CLOCK_SKEW_SECONDS) return rule;
    // Until that time, no later rule could replace it.
    throw new SwarmkeepError(
      `the rule on host names was issued at ${when(issued)}, but the current time is ${when(now)}`,
      {
        kind: "refused",
        code: "clock-skew",
        advice: "Correct the clock of the registrar's machine, and sign the rule again.",
      },
    );
  }
}
