/** Keeps the root CA from signing a cross-certificate that older validators cannot work with. */
import { rangeOf } from "../../base/encoding/x509/name-spaces.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { announcesSecondListFormat } from "../../ca/core/x509/list-format.js";
import type { DocumentHolder } from "../issuer/document-holders.js";
import { expectUpdated } from "./validator-versions.js";

/**
 * Returns whether a cross-certificate has the profile of version 0.4.0. It checks only the announcement of the
 * second CRL format, since every version that announces it also writes the new name constraints.
 */
export function hasCurrentProfile(cross: X509Certificate): boolean {
  return announcesSecondListFormat(cross);
}

/**
 * Checks that validators support IP ranges. Older versions reject a cross-certificate with a range, and stop issuing.
 */
export async function expectRangesRead(
  holders: readonly DocumentHolder[],
  spaces: readonly string[],
  isForced: boolean,
): Promise<void> {
  const range = spaces.find((space) => {
    const found = rangeOf(space);
    return found !== undefined && found.bits < 8 * found.base.length;
  });
  if (range === undefined) return;
  const problem = `older versions stop issuing under a range such as ${range}`;
  await expectUpdated(holders, "own-names", isForced, problem, ", or permit single addresses");
}

/** @throws SwarmkeepError `validators-outdated` */
export async function expectSharedNames(holders: readonly DocumentHolder[], isForced: boolean): Promise<void> {
  const problem = "older versions cannot sign validator certificates with a shared name";
  await expectUpdated(holders, "own-names", isForced, problem);
}

/** @throws SwarmkeepError `validators-outdated` */
export async function expectSecondListFormat(holders: readonly DocumentHolder[], isForced: boolean): Promise<void> {
  // With `force`, ask only members: any account that stakes can be a candidate, and must not be able to block the
  // update.
  const asked = holders.filter(({ isInOffice }) => isInOffice || !isForced);
  await expectUpdated(
    asked,
    "second-list-format",
    isForced,
    "older versions build revocation lists in a different format",
  );
}
