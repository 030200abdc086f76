/** The P-256 root in the operator's folder, which is kept like the first root (`root-ca.ts`). */
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { parseSinglePem } from "../../../base/encoding/pem.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { meshLabel, meshName } from "../../../base/encoding/x509/x509-names.js";
import { makeFolder } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { TokenPlace } from "../../../base/runtime/pkcs11.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import {
  type RootAuthority,
  adoptRoot,
  createRoot,
  createRootInToken,
  hasRoot,
  openRoot,
  requestFolder,
} from "../../../committee/client/mesh/root-ca.js";

/** The parts of an operator's folder that sign. */
export interface RootKeeper {
  readonly folder: { readonly path: string };
  /** The first root. */
  readonly root: RootAuthority;
  readonly sealer: Sealer;
}

/** Place of a new root's key; by default a sealed file. */
export interface NewRoot {
  /** Certificate of a root whose key is elsewhere, PEM. */
  readonly external?: string | undefined;
  readonly token?: TokenPlace | undefined;
}

export function secondRootFolder({ folder }: RootKeeper): string {
  return join(folder.path, "p256");
}

/** Returns undefined if the folder has none. */
export async function openSecondRoot(keeper: RootKeeper): Promise<RootAuthority | undefined> {
  const folder = secondRootFolder(keeper);
  return (await hasRoot(folder)) ? openRoot(folder, keeper.sealer) : undefined;
}

/** @throws SwarmkeepError `bad-root`, `root-cannot-sign-crls`, `same-root`, and those of tokens */
export async function createSecondRoot(
  keeper: RootKeeper,
  meshId: Uint8Array,
  { external, token }: NewRoot,
  now: number,
): Promise<RootAuthority> {
  const folder = secondRootFolder(keeper);
  if (external !== undefined)
    expectFit(decodeX509Certificate(parseSinglePem(external, "CERTIFICATE"), "root"), keeper.root);
  // A killed run may have left a key without a certificate, which would be taken for that of the new one.
  if (existsSync(folder) && readdirSync(folder).length > 0)
    await rename(folder, `${folder}-unfinished-${randomUUID()}`);
  await makeFolder(folder);
  const name = `${meshName(meshLabel(meshId))} P-256 root`;
  // TLS software allows no clock skew, and this root is used at once.
  const notBefore = now - CLOCK_SKEW_SECONDS;
  if (external !== undefined) {
    await makeFolder(requestFolder(folder));
    await adoptRoot(folder, external, now);
  } else if (token !== undefined) await createRootInToken(folder, token, name, notBefore);
  else await createRoot(folder, keeper.sealer, name, notBefore);
  return openRoot(folder, keeper.sealer);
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

/** @throws SwarmkeepError `root-cannot-sign-crls` */
export function expectSignsCrls({ signsCrls }: X509Certificate): void {
  if (signsCrls) return;
  throw new SwarmkeepError("the root certificate lacks the key usage cRLSign, so verifiers would refuse its CRL", {
    kind: "usage",
    code: "root-cannot-sign-crls",
    advice: "Use a root with keyCertSign and cRLSign; for an existing mesh, check only the CRL of the leaf's issuer.",
  });
}
