/** Signs root CRLs. The first root's CRL revokes the cross-certificates of group key generations. */
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import type { RootAuthority } from "../mesh/root-ca.js";
import { firstRootCrlKind } from "../../ca/core/roots/document-kinds.js";
import {
  type IssuerRevocationReason,
  type RevokedIssuer,
  type RootCrl,
  createRootCrl,
  isListed,
} from "../../ca/core/roots/root-crl.js";
import { RENEWAL_SECONDS } from "../../issuer/core/root-deadlines.js";
import { replacedFrom } from "../../ca/core/roots/document-deadlines.js";
import { DocumentPublisher } from "./document-publisher.js";
import type { Published } from "./document-holders.js";
import type { OperatedMesh } from "./operated-mesh.js";
import { type RootOwner, expectSignsCrls } from "./second-root.js";

/** Allowed lifetimes of a root's CRL in seconds. The maximum is the default, since a root is usually offline. */
export const ROOT_CRL_LIFETIMES = { minimum: 86_400, maximum: 365 * 86_400 } as const;

export interface NextList {
  readonly number: number;
  /** Seconds since 1970. */
  readonly time: number;
  readonly entries: readonly RevokedIssuer[];
  readonly lifetime: number;
}

/** Returns the previous CRL's lifetime in seconds, or the default if there is none. */
export function lifetimeOf(last: RootCrl | undefined): number {
  return last === undefined ? ROOT_CRL_LIFETIMES.maximum : last.nextUpdate - last.thisUpdate;
}

export function rootList(signer: RootAuthority, root: X509Certificate, next: NextList): Promise<RootCrl> {
  const { number, time, entries, lifetime } = next;
  // Backdate the CRL, because TLS software tolerates no clock skew.
  const thisUpdate = time - CLOCK_SKEW_SECONDS;
  const dated = entries.map((entry) => ({ ...entry, revoked: Math.min(entry.revoked, thisUpdate) }));
  const fields = { number, thisUpdate, nextUpdate: thisUpdate + lifetime, entries: dated };
  return createRootCrl(fields, root, (tbs) => signer.sign(`root-crl-${number}`, tbs));
}

export interface FirstRootCrlOptions {
  readonly keeper: RootOwner;
  readonly mesh: OperatedMesh;
  /** Seconds since 1970. */
  readonly now: number;
  /** The CRL's lifetime in seconds. Defaults to the previous CRL's lifetime. */
  readonly lifetime?: number | undefined;
  /** A generation of group keys whose certificates are to be listed. */
  readonly revoke?: { readonly generation: number; readonly reason: IssuerRevocationReason } | undefined;
  /** Keeps a list that is not due for renewal. */
  readonly ifDue?: boolean;
}

/**
 * Signs the next CRL of the mesh's first root, and sends it to the validators.
 * @throws SwarmkeepError `generation-uncertified`, `generation-in-office`, `root-cannot-sign-crls`,
 * `root-signature-needed`, and errors of `DocumentPublisher`
 */
export async function renewFirstRootCrl(options: FirstRootCrlOptions): Promise<Published & { readonly list: RootCrl }> {
  const { keeper, mesh, now, revoke, ifDue = false } = options;
  const root = decodeX509Certificate(keeper.root.certificate, "root");
  expectSignsCrls(root);
  const revoked = revoke === undefined ? [] : await certificatesToRevoke(mesh, revoke);
  const publisher = new DocumentPublisher(firstRootCrlKind(mesh, nativeSignatures), keeper.folder.path, mesh);
  const [last, stored] = [await publisher.newest(), await publisher.stored()];
  const isKept =
    ifDue && last !== undefined && !publisher.isReplaced(last) && now < replacedFrom(last, RENEWAL_SECONDS);
  const list = isKept
    ? last
    : await publisher.sign(last, now, (number, time) => {
        const added = revoked
          .filter((certificate) => last === undefined || !isListed(last, certificate))
          .map(({ serial }) => ({ serial, revoked: time, reason: revoke?.reason ?? "replaced" }));
        // Keep all earlier entries, because a cross-certificate expires only with the root.
        const entries = [...(last === undefined || publisher.isReplaced(last) ? [] : last.entries), ...added];
        const mayBeForged = last !== undefined && mesh.wasRootStolen === true && publisher.isReplaced(last);
        const lifetime = options.lifetime ?? lifetimeOf(mayBeForged ? stored : last);
        return rootList(keeper.root, root, { number, time, entries, lifetime });
      });
  return { list, ...(await publisher.publish(list)) };
}

async function certificatesToRevoke(
  mesh: OperatedMesh,
  { generation, reason }: NonNullable<FirstRootCrlOptions["revoke"]>,
): Promise<X509Certificate[]> {
  const certificates = await mesh.crossCertificates(generation);
  if (certificates.length === 0) {
    throw new SwarmkeepError(`the root CA has never certified generation ${generation}`, {
      kind: "usage",
      code: "generation-uncertified",
      advice: `Give a certified generation; ${mesh.generation} is in office.`,
      details: { generation },
    });
  }
  if (generation < mesh.generation || reason === "compromised") return certificates;
  throw new SwarmkeepError(
    `generation ${generation} is in office: verifiers would refuse all certificates of the mesh`,
    {
      kind: "usage",
      code: "generation-in-office",
      advice: "Replace the group keys first, or add --compromised if they are compromised.",
      details: { generation },
    },
  );
}
