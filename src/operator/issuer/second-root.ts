/** The P-256 root in the founder's folder. It is stored in the same way as the first root (`root-ca.ts`). */
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { parseSinglePem } from "../../base/encoding/pem.js";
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
  certifyRoot,
  createRoot,
  createRootInToken,
  hasRoot,
  openRoot,
  requestFolder,
} from "../mesh/root-ca.js";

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

/** Opens the P-256 root; undefined if the folder contains none. */
export async function openSecondRoot(keeper: RootOwner): Promise<RootAuthority | undefined> {
  const folder = secondRootFolder(keeper);
  return (await hasRoot(folder)) ? openRoot(folder, keeper.sealer) : undefined;
}

/**
 * Creates the P-256 root, or adopts an external one.
 * @throws SwarmkeepError `bad-root`, `root-cannot-sign-crls`, `same-root`, and PKCS#11 errors
 */
export async function createSecondRoot(
  keeper: RootOwner,
  meshId: Uint8Array,
  { external, token }: NewRoot,
  now: number,
): Promise<RootAuthority> {
  const folder = secondRootFolder(keeper);
  if (external !== undefined)
    expectFit(decodeX509Certificate(parseSinglePem(external, "CERTIFICATE"), "root"), keeper.root);
  // Move old files aside. A killed run may have left a key, which would be mistaken for the new root's key.
  if (existsSync(folder) && readdirSync(folder).length > 0)
    await rename(folder, `${folder}-${(await hasRoot(folder)) ? "previous" : "unfinished"}-${randomUUID()}`);
  await makeFolder(folder);
  const name = nameOf(meshId);
  // Backdate the root, because it is used immediately and TLS software tolerates no clock skew.
  const notBefore = now - CLOCK_SKEW_SECONDS;
  if (external !== undefined) {
    await makeFolder(requestFolder(folder));
    await adoptRoot(folder, external, now);
  } else if (token !== undefined) await createRootInToken(folder, token, name, notBefore);
  else await createRoot(folder, keeper.sealer, name, notBefore);
  return openRoot(folder, keeper.sealer);
}

/** Gives a P-256 root that `createSecondRoot` has generated a new certificate for the same key. */
export async function renewSecondRoot(
  keeper: RootOwner,
  meshId: Uint8Array,
  root: RootAuthority,
  now: number,
): Promise<RootAuthority> {
  const folder = secondRootFolder(keeper);
  const profile = { name: nameOf(meshId), now: now - CLOCK_SKEW_SECONDS };
  await certifyRoot(folder, profile, root.key, (tbs) => root.sign("root", tbs));
  return openRoot(folder, keeper.sealer);
}

const nameOf = (meshId: Uint8Array): string => `${meshName(meshLabel(meshId))} P-256 root`;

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
