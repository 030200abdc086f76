/**
 * A fleet's rule on host names (docs/protocol/est.md, section 5), signed by the registrar. Validators apply the
 * newest.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { recoverAddress } from "ethers";

import { toHex0x } from "../base/encoding/hex.js";
import type { Account } from "../ledger/account.js";
import { CA_PATH } from "../ca/core/paths.js";
import {
  type HostNameRule,
  decodeHostNameRule,
  encodeHostNameRule,
  encodeHostNames,
} from "../ca/core/names/host-name-rule.js";
import { type HostNames, REFUSED } from "../ca/core/names/host-names.js";
import { statementDigest } from "../base/statements/eip712.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { type Delivery, deliver } from "./deliveries.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { signByAccount } from "./registrar.js";
import type { Validators } from "../ca/client/swarm-signature.js";

export interface GivenHostNames {
  readonly rule: HostNameRule;
  /** Results for the committee. */
  readonly validators: readonly Delivery[];
}

/**
 * Signs a rule and sends it to the committee.
 * @param after the previous rule's timestamp. The new rule gets a later one, even within the same second
 * @throws SwarmkeepError `not-registrar`, `too-few-validators`
 */
export async function giveHostNames(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  fleetId: number,
  hostNames: HostNames,
  after = 0,
): Promise<GivenHostNames> {
  const issued = Math.max(Math.floor(Date.now() / 1000), after + 1);
  const values = { fleetId, ruleHash: keccak_256(encodeHostNames(hostNames)), issued };
  const signature = await signByAccount(ledger, wallet, "fleets", "HostNameRule", values);
  const rule = { ...hostNames, fleetId, issued, signature };
  const body = encodeHostNameRule(rule);
  const given = await deliver(ledger, validators, CA_PATH.hostNames, body, "rule on host names");
  return { rule, validators: given };
}

/**
 * Returns the newest rule of a fleet that the committee's validators have and this account signed. Without a rule, host
 * names are refused.
 */
export async function hostNamesOf(
  ledger: MeshLedger,
  validators: Validators,
  { address }: Pick<Account, "address">,
  fleetId: number,
): Promise<HostNames & { readonly issued: number | undefined }> {
  const answers = await Promise.allSettled(
    validators.members.map(async (member) => {
      const path = `${CA_PATH.hostNames}/${fleetId}`;
      const rule = decodeHostNameRule((await validators.client(member).request({ method: "GET", path })).body);
      const values = { fleetId, ruleHash: keccak_256(encodeHostNames(rule)), issued: rule.issued };
      const digest = statementDigest(ledger.separator("fleets"), "HostNameRule", values);
      return recoverAddress(digest, toHex0x(rule.signature)) === address ? rule : undefined;
    }),
  );
  const rules = answers.flatMap((answer) => (answer.status === "fulfilled" && answer.value ? [answer.value] : []));
  // A rule that t validators lack is not in force. It may be from an earlier time in which this account had the fleet.
  const lacking = answers.filter(
    (one) => one.status === "rejected" && one.reason instanceof SwarmkeepError && one.reason.code === "no-host-names",
  );
  const newest = lacking.length >= validators.quorum.t ? undefined : rules.toSorted((a, b) => b.issued - a.issued)[0];
  return newest ?? { ...REFUSED, issued: undefined };
}
