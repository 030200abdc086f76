/** The P-256 root in the founder's folder. It is stored in the same way as the first root (`root-ca.ts`). */
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { meshLabel, meshName } from "../../base/encoding/x509/x509-names.js";
import { makeFolder } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { TokenKeyLocation } from "../../base/runtime/pkcs11.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import {
  type RootAuthority,
  adoptRoot,
  certificateOf,
  createRoot,
  createRootInToken,
  hasRoot,
  openRoot,
  readRootCertificate,
  requestFolder,
  successorLifetime,
} from "../mesh/root-ca.js";
import { hasSameKey, isRenewal } from "../../ca/core/roots/root-steps.js";
import type { IssuerChain } from "../../issuer/core/chain.js";
import { keepingSignatures } from "../mesh/kept-signatures.js";

/** The subset of the founder's folder that is needed to sign with its roots. */
export interface RootOwner {
  readonly folder: { readonly path: string };
  /** The first root. */
  readonly root: RootAuthority;
  readonly sealer: Sealer;
}

/** Where a new root's key is stored; by default in a sealed file. */
export interface NewRoot {
  /** The PEM certificate of an external root, whose key Swarmkeep cannot access. */
  readonly external?: string | undefined;
  readonly token?: TokenKeyLocation | undefined;
}

export function secondRootFolder({ folder }: RootOwner): string {
  return join(folder.path, "p256");
}

async function openIn({ folder, sealer }: Omit<RootOwner, "root">, path: string): Promise<RootAuthority> {
  return keepingSignatures(await openRoot(path, sealer), folder.path);
}

/** Opens the P-256 root; undefined if the folder contains none. */
export async function openSecondRoot(keeper: RootOwner): Promise<RootAuthority | undefined> {
  const folder = secondRootFolder(keeper);
  return (await hasRoot(folder)) ? openIn(keeper, folder) : undefined;
}

/**
 * Creates the P-256 root, or adopts an external one.
 * @param replaced the root that it succeeds
 * @throws SwarmkeepError `bad-root`, `root-cannot-sign-crls`, `same-root`, and PKCS#11 errors
 */
export async function createSecondRoot(
  keeper: RootOwner,
  meshId: Uint8Array,
  { external, token }: NewRoot,
  now: number,
  replaced?: Pick<IssuerChain, "root" | "sequence">,
): Promise<RootAuthority> {
  const folder = secondRootFolder(keeper);
  if (external !== undefined) expectFit(decodeX509Certificate(certificateOf(external), "root"), keeper.root);
  // Move old files aside. A killed run may have left a key, which would be mistaken for the new root's key.
  if (existsSync(folder) && readdirSync(folder).length > 0)
    await rename(folder, `${folder}-${(await hasRoot(folder)) ? "previous" : "unfinished"}-${randomUUID()}`);
  await makeFolder(folder);
  // Each key has its own name, since some TLS software finds an issuer by name alone.
  const name = `${meshName(meshLabel(meshId))} P-256 root${replaced === undefined ? "" : ` ${replaced.sequence + 1}`}`;
  const lifetime = replaced && successorLifetime(replaced.root.notAfter, now);
  // Backdate the root, because it is used immediately and TLS software tolerates no clock skew.
  const notBefore = now - CLOCK_SKEW_SECONDS;
  if (external !== undefined) {
    await makeFolder(requestFolder(folder));
    await adoptRoot(folder, external, now);
  } else if (token !== undefined) await createRootInToken(folder, token, name, notBefore, lifetime);
  else await createRoot(folder, keeper.sealer, name, notBefore, lifetime);
  return openIn(keeper, folder);
}

/** Opens a replaced P-256 root, which the founder has renamed within its folder; undefined if there is none. */
export async function openFormerRoot(
  { folder, sealer }: RootOwner,
  root: X509Certificate,
): Promise<RootAuthority | undefined> {
  for (const entry of readdirSync(folder.path, { withFileTypes: true })) {
    // The ledger node may write its folder, and a root's files name the PKCS#11 library that this process loads.
    if (entry.name === "chain") continue;
    const path = join(folder.path, entry.name);
    if (entry.isDirectory() && (await hasRoot(path)) && hasSameKey(await readRootCertificate(path), root))
      return openIn({ folder, sealer }, path);
  }
  return undefined;
}

/** Returns whether a folder's root is that of a chain. Either may have been renewed since. */
export function isRootOf(second: RootAuthority | undefined, { root }: { readonly root: X509Certificate }): boolean {
  const own = second && decodeX509Certificate(second.certificate, "root");
  return own !== undefined && (equalBytes(own.encoded, root.encoded) || isRenewal(own, root) || isRenewal(root, own));
}

/** Opens the P-256 root of a chain. @throws SwarmkeepError `p256-root-differs` */
export async function expectSecondRoot(
  keeper: RootOwner,
  chain: { readonly root: X509Certificate },
): Promise<RootAuthority> {
  const second = await openSecondRoot(keeper);
  if (second !== undefined && isRootOf(second, chain)) return second;
  throw new SwarmkeepError(`${secondRootFolder(keeper)} does not have the P-256 root of the mesh's issuer chain`, {
    kind: "usage",
    code: "p256-root-differs",
    advice:
      "Restore that folder from a backup. If the key is lost, run `swarmkeep mesh issuer add --replace-root`. Add --stolen if the key is stolen or the chain is not yours.",
  });
}

function expectFit(certificate: X509Certificate, first: RootAuthority): void {
  expectSignsCrls(certificate);
  if (!equalBytes(certificate.key.bytes, first.key.bytes)) return;
  throw new SwarmkeepError("the P-256 root must not have the key of the mesh's first root", {
    kind: "usage",
    code: "same-root",
    advice: "Use another key: under the first root, f + 1 members could deceive all that trust it.",
  });
}

/**
 * Checks that a root certificate permits signing CRLs.
 * @throws SwarmkeepError `root-cannot-sign-crls`
 */
export function expectSignsCrls({ signsCrls }: X509Certificate): void {
  if (signsCrls) return;
  throw new SwarmkeepError("the root certificate lacks the key usage cRLSign, so verifiers would refuse its CRL", {
    kind: "usage",
    code: "root-cannot-sign-crls",
    advice: "Use a root with keyCertSign and cRLSign; for an existing mesh, check only the CRL of the leaf's issuer.",
  });
}
