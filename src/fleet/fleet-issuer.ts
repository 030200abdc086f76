/**
 * A fleet's choice of issuer (docs/protocol/issuer.md, section 6), signed by the registrar. Validators apply the
 * newest.
 */
import { recoverAddress } from "ethers";

import { toHex0x } from "../base/encoding/hex.js";
import { type Account, signAsAccount } from "../ledger/account.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { CHAIN_PATH } from "../ca/core/roots/document-paths.js";
import {
  type FleetIssuer,
  type IssuerChoice,
  NO_CHOICE,
  decodeFleetIssuers,
  encodeFleetIssuer,
  fleetIssuerDigest,
} from "../issuer/core/fleet-issuer.js";
import { FLEET_ISSUER_PATH } from "../ca/core/paths.js";
import { type Delivery, deliver } from "./deliveries.js";
import { policyOf } from "./fleet-policy.js";

/**
 * Fetches the fleet's newest issuer choice signed by this account from the committee.
 * @throws SwarmkeepError `no-such-fleet`, `too-few-validators`
 */
export async function fleetIssuerOf(
  ledger: MeshLedger,
  validators: Validators,
  { address }: Pick<Account, "address">,
  fleetId: number,
): Promise<FleetIssuer | undefined> {
  await policyOf(ledger, fleetId);
  const isOwn = (choice: FleetIssuer): boolean =>
    choice.fleetId === fleetId &&
    recoverAddress(fleetIssuerDigest(ledger.separator("fleets"), choice), toHex0x(choice.signature)) === address;
  const found = await fromMembers(validators, `${FLEET_ISSUER_PATH.choices}/${fleetId}`, (body) =>
    decodeFleetIssuers(body).slice(0, 1).filter(isOwn),
  );
  if (found.length > validators.quorum.f) return found.flat().toSorted((a, b) => b.issued - a.issued)[0];
  throw new SwarmkeepError(
    `${found.length} validators reported the choice of issuer; ${validators.quorum.f + 1} are required`,
    {
      kind: "network",
      code: "too-few-validators",
      advice: "Run the command again.",
    },
  );
}

/**
 * Signs the fleet's choice with these changes, and sends it to the committee.
 * @throws SwarmkeepError `no-p256-issuer`, `too-few-validators`
 */
export async function giveFleetIssuer(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  fleetId: number,
  changes: Partial<IssuerChoice>,
): Promise<{ readonly choice: FleetIssuer; readonly validators: readonly Delivery[] }> {
  const former = await fleetIssuerOf(ledger, validators, wallet, fleetId);
  const { issuer, uriName } = { ...NO_CHOICE, ...former, ...changes };
  if (changes.issuer === "p256" && (await fromMembers(validators, CHAIN_PATH.chain, () => true)).length === 0) {
    throw new SwarmkeepError(
      "this mesh has no P-256 issuer, so the fleet's devices would get no certificates for TLS",
      {
        kind: "refused",
        code: "no-p256-issuer",
        advice: "Ask the founder to add it first (docs/options/issuer.md).",
      },
    );
  }
  const issued = Math.max(Math.floor(Date.now() / 1000), (former?.issued ?? 0) + 1);
  const fields = { fleetId, issued, issuer, uriName };
  const digest = fleetIssuerDigest(ledger.separator("fleets"), fields);
  const choice = { ...fields, signature: await signAsAccount(wallet, digest) };
  const body = encodeFleetIssuer(choice);
  const given = await deliver(ledger, validators, FLEET_ISSUER_PATH.choices, body, "choice of issuer");
  return { choice, validators: given };
}

/** Returns the answers that `read` accepts. */
async function fromMembers<T>(validators: Validators, path: string, read: (body: Uint8Array) => T): Promise<T[]> {
  const answers = await Promise.allSettled(
    validators.members.map(async (member) =>
      read((await validators.client(member).request({ method: "GET", path })).body),
    ),
  );
  return answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
}
