/** Credentials with which ACME clients create accounts (docs/protocol/acme.md, section 1). */
import { randomBytes } from "node:crypto";

import type { Randomness } from "../base/crypto/bytes.js";
import type { Account } from "../ledger/account.js";
import { blsPublicKey } from "../ledger/points.js";
import { CREDENTIAL_FORM, bind, encapsulate, encodeAcmeKeyId, publicKeyOf } from "../acme/core/credential.js";
import { type EnrolmentCode, encodeEnrolmentCodes, hashOfCodeList } from "../ca/core/enrolment-codes.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { registrarSince } from "../committee/client/mesh-state.js";
import type { BatchFolder } from "./batch-folder.js";
import { type CodeRequest, expectX509Device } from "./enrolment-code.js";
import { signByAccount } from "./registrar.js";

/** Values for a client's external account binding, both in base64url. */
export interface AcmeCredential {
  readonly keyId: string;
  readonly hmacKey: string;
  readonly scope: string;
  /** Seconds since 1970. */
  readonly expiry: number;
}

/**
 * Creates an ACME credential. Its accounts can order server certificates below one device's name or the scope's domain,
 * charged to that device's quota. Validators verify the credential against the ledger, so it need not be sent to them.
 * @throws SwarmkeepError `no-group-keys`, and the errors of `expectX509Device`
 */
export async function makeAcmeCredential(
  ledger: MeshLedger,
  wallet: Account,
  batch: BatchFolder,
  order: Pick<CodeRequest, "index" | "scope" | "lifetimeSeconds" | "note">,
): Promise<AcmeCredential> {
  const { fleetId, scope } = await expectX509Device(ledger, batch, order);
  const since = await registrarSince(ledger, fleetId);
  const expiry = Math.floor(Date.now() / 1000) + order.lifetimeSeconds;
  const office = await ledger.contracts.groupKeys.office();
  if (office.generation === 0n) {
    throw new SwarmkeepError("the mesh has no group keys yet", {
      kind: "usage",
      code: "no-group-keys",
      advice: "Start the validators and wait until `swarmkeep mesh status` shows a committee in office.",
    });
  }
  const groupKey = blsPublicKey(office.blsKey);
  const { secret, capsule } = drawSecret(groupKey);
  // A credential is signed in the format of an enrolment code. No password or key hashes to these two values, so it
  // cannot also be used as an EST code.
  const code = { codeHash: publicKeyOf(secret), keyHash: new Uint8Array(32) };
  const codes: readonly EnrolmentCode[] = [{ index: order.index, ...code, deviceClass: CREDENTIAL_FORM.bound, scope }];
  await order.note?.(codes);
  const values = { fleetId, codesHash: hashOfCodeList(codes, since), expiry };
  const signature = await signByAccount(ledger, wallet, "fleets", "EnrolmentCodes", values);
  const credential = encodeEnrolmentCodes({ fleetId, expiry, codes, signature });
  const keyId = encodeAcmeKeyId({ credential, capsule, signature: bind(secret, { capsule }) });
  return { keyId: base64url(keyId), hmacKey: base64url(secret), scope, expiry };
}

/** Draws a secret whose base64url does not begin with a hyphen: certbot would read it as an option. */
export function drawSecret(
  groupKey: Uint8Array,
  random: Randomness = (length) => new Uint8Array(randomBytes(length)),
): ReturnType<typeof encapsulate> {
  for (;;) {
    const drawn = encapsulate(groupKey, random);
    if (!base64url(drawn.secret).startsWith("-")) return drawn;
  }
}

function base64url(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64url");
}
