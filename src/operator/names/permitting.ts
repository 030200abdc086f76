/**
 * Changes the permitted name spaces and the profile in the issuing CAs' certificates (docs/protocol/certificates.md,
 * section 2.4).
 */
import { covers, isHostName } from "../../base/encoding/x509/name-spaces.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { MAXIMUM_NAME_SPACES, MAXIMUM_SHARED_NAMES } from "../../base/encoding/x509/x509-own-names.js";
import { readMeshFacts } from "../../base/encoding/x509/x509-root.js";
import { describeName } from "../../base/encoding/x509/x509-directory-names.js";
import { isPermittedBy, isWhollyPermittedBy } from "../../base/encoding/x509/x509-root-use.js";
import type { Receipt, TransactionSender } from "../../ledger/sender.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { announcesSecondListFormat } from "../../ca/core/x509/list-format.js";
import { knownCompanyChain } from "../company/company-operator.js";
import { type CertifiedContent, postCertificate } from "../mesh/certification.js";
import { namesOf } from "../mesh/certified-names.js";
import { expectOwnNames } from "../mesh/own-certificates.js";
import { type ChainChange, IssuerOperator } from "../issuer/issuer-operator.js";
import { crossCertificateInOffice, operatedMesh } from "../issuer/operated-mesh.js";
import type { RootOwner } from "../issuer/second-root.js";
import type { OverlapChoice } from "../mesh/former-root.js";

export interface NameChange extends OverlapChoice {
  /** Canonical name spaces (`checkedNameSpace`). */
  readonly permit?: readonly string[];
  readonly withdraw?: readonly string[];
  /** DNS names that every validator's certificate gets, in place of the present ones. */
  readonly shared?: readonly string[] | undefined;
  /** Also replaces the name constraints and the format of revocation lists with the current ones. */
  readonly updatesProfile?: boolean;
}

export interface ChangedNames {
  readonly permitted: readonly string[];
  readonly shared: readonly string[];
  /** Undefined if the cross-certificate already contained these names. */
  readonly receipt: Receipt | undefined;
  /** Undefined for a mesh without the P-256 issuer. */
  readonly p256: ChainChange | undefined;
}

/**
 * Has both roots certify their issuers again, with the same keys. A second call continues one that was interrupted.
 * @throws SwarmkeepError `keys-uncertified`, `too-many-domains`, `domain-unknown`, `root-forbids-name`
 */
export async function changeOwnNames(
  ledger: MeshLedger,
  keeper: RootOwner,
  sender: TransactionSender,
  change: NameChange,
): Promise<ChangedNames> {
  const mesh = await operatedMesh(ledger);
  const cross = await crossCertificateInOffice(ledger, mesh.generation);
  await expectOwnNames(ledger, keeper.root.folder, cross);
  const { names: before, shared: sharedBefore } = namesOf(cross);
  const shared = change.shared === undefined ? sharedBefore : checkedSharedNames(change.shared);
  const newlyShared = shared.filter((name) => !sharedBefore.includes(name));
  const permitted = changedNameSpaces(before, change);
  const added = permitted.filter((space) => !before.includes(space));
  const issuer = new IssuerOperator({ keeper, mesh, now: () => seconds(systemClock) });
  const second = await issuer.root();
  expectPermittedBy(decodeX509Certificate(mesh.rootCertificate, "root"), "root CA", [...added, ...newlyShared]);
  if (second !== undefined) expectPermittedBy(second, "P-256 root", [...added, ...newlyShared]);
  for (const authority of (added.length === 0 ? undefined : await knownCompanyChain(keeper, mesh))?.path ?? [])
    expectPermittedBy(authority, `company's CA ${describeName(authority.subject)}`, added, isWhollyPermittedBy);
  // Every cross-certificate that announces the second CRL format also has the current name constraints.
  const secondListFormat = change.updatesProfile === true && !announcesSecondListFormat(cross);
  const isSame = !secondListFormat && permitted.join() === before.join() && shared.join() === sharedBefore.join();
  const receipt = isSame
    ? undefined
    : await certifyNames(ledger, keeper, sender, cross, { names: permitted, shared, secondListFormat }, change);
  return { permitted, shared, receipt, p256: second && (await issuer.constrain()) };
}

/**
 * Certifies new names but keeps the certified hosts. The registry's hosts are not used, because a validator could have
 * registered the name of a registrar's server.
 */
async function certifyNames(
  ledger: MeshLedger,
  { root }: RootOwner,
  sender: TransactionSender,
  cross: X509Certificate,
  content: Pick<CertifiedContent, "names" | "shared" | "secondListFormat">,
  choice: OverlapChoice,
): Promise<Receipt | undefined> {
  const { hosts } = namesOf(cross);
  const facts = readMeshFacts(cross, "crossCertificate");
  return (await postCertificate(ledger, root, sender, { facts, hosts, ...content }, choice)).receipt;
}

/**
 * Validates the DNS names that all validators' certificates share, and returns them sorted.
 * @param names canonical name spaces.
 * @throws SwarmkeepError `bad-shared-name`
 */
export function checkedSharedNames(names: readonly string[]): string[] {
  const sorted = [...new Set(names)].sort();
  if (sorted.length <= MAXIMUM_SHARED_NAMES && sorted.every(isHostName)) return sorted;
  throw new SwarmkeepError(`validators cannot share ${sorted.slice(0, 8).join(", ")}`, {
    kind: "usage",
    code: "bad-shared-name",
    advice: `Give at most ${MAXIMUM_SHARED_NAMES} DNS names, and no addresses.`,
  });
}

/** Returns the name spaces after a change, ascending, without those that another one covers. */
export function changedNameSpaces(before: readonly string[], { permit = [], withdraw = [] }: NameChange): string[] {
  for (const space of withdraw) {
    const outer = before.find((one) => covers(one, space) && !withdraw.includes(one));
    if (outer === undefined) continue;
    throw new SwarmkeepError(`${space} is only a part of the permitted ${outer}`, {
      kind: "usage",
      code: "domain-unknown",
      advice: `Withdraw ${outer}, then permit the subdomains or subranges that you want to keep.`,
    });
  }
  const all = [...new Set([...before.filter((one) => !withdraw.some((space) => covers(space, one))), ...permit])];
  const spaces = all.filter((space) => !all.some((outer) => outer !== space && covers(outer, space))).sort();
  if (spaces.length <= MAXIMUM_NAME_SPACES) return spaces;
  throw new SwarmkeepError(`a mesh has at most ${MAXIMUM_NAME_SPACES} domains and ranges, not ${spaces.length}`, {
    kind: "usage",
    code: "too-many-domains",
    advice:
      "Permit a domain or range that covers several of them; grants can still assign its subdomains or subranges.",
  });
}

function expectPermittedBy(
  root: Pick<X509Certificate, "nameConstraints">,
  which: string,
  spaces: readonly string[],
  permits = isPermittedBy,
): void {
  const space = spaces.find((one) => !permits(root, one));
  if (space === undefined) return;
  throw new SwarmkeepError(`the name constraints of the ${which} do not permit all of ${space}`, {
    kind: "refused",
    code: "root-forbids-name",
    advice:
      "Permit a subdomain or subrange that the constraints allow. Only the owner of that root can change its constraints.",
  });
}
