/** Renews a root certificate under the same key, for the first root and for the P-256 root. */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { isRenewal, renewedCertificate } from "../../ca/core/roots/root-steps.js";
import { DRAFT_SECONDS, ROOT_LIFETIMES, type RootAuthority, selectRoot } from "./root-ca.js";

export interface RootRenewal {
  /** The certificate in service. */
  readonly current: X509Certificate;
  /** The name of the file that an external root has to sign. */
  readonly name: string;
  /** Seconds since 1970. */
  readonly now: number;
  /** Seconds from now; 20 years by default. */
  readonly lifetime?: number | undefined;
}

/**
 * Signs and stores the certificate with a later end. Until `publish` has succeeded, a repeated call keeps that end.
 * @throws SwarmkeepError `root-not-extended`, `root-signature-needed`
 */
export async function extendRoot<T>(
  root: RootAuthority,
  { current, name, now, lifetime = ROOT_LIFETIMES.usual }: RootRenewal,
  publish: (certificate: Uint8Array) => Promise<T>,
): Promise<T> {
  await makeFolder(join(root.folder, "drafts"));
  const draft = join(root.folder, "drafts", `root-renewal.${lifetime}`);
  const begun = Number(decodeText((await readIfPresent(draft, 64)) ?? new Uint8Array()));
  const isContinued = begun <= now && now < begun + DRAFT_SECONDS;
  const notAfter = (isContinued ? begun : now) + lifetime;
  if (!isContinued) {
    if (notAfter <= current.notAfter) {
      throw new SwarmkeepError(
        `the root is already valid until ${when(current.notAfter)}, so an end at ${when(notAfter)} does not extend it`,
        {
          kind: "usage",
          code: "root-not-extended",
          advice: "Give a longer --lifetime, which counts from now.",
        },
      );
    }
    await writeAtomically(draft, `${now}\n`);
  }
  const own = decodeX509Certificate(root.certificate, "root");
  let certificate = current.encoded;
  if (own.notAfter === notAfter && isRenewal(own, current)) certificate = own.encoded;
  else if (notAfter > current.notAfter) {
    certificate = await renewedCertificate(current, notAfter, (tbs) => root.sign(name, tbs));
  }
  await selectRoot(root.folder, certificate);
  const published = await publish(certificate);
  await rm(draft);
  return published;
}
