/**
 * The founder's changes of the issuer chain (docs/protocol/issuer.md, section 4). Each function continues from the
 * newest chain, so it can be repeated after it was killed or has stopped for an external signature. Experimental.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { deadlineOf } from "../../base/statements/deadlines.js";
import { when } from "../../base/statements/time.js";
import type { RootAuthority } from "../mesh/root-ca.js";
import {
  type CertifiedIssuer,
  type IssuerChain,
  type IssuerChainFields,
  MAXIMUM_ISSUERS,
  createIssuerChain,
  haveSameRootKey,
  usableIssuers,
} from "../../ca/core/issuer/chain.js";
import { approvalCode, chainKind } from "../../ca/core/issuer/document-kinds.js";
import {
  ISSUER_LIFETIME,
  MAXIMUM_REVISIONS,
  createIssuerCertificate,
  hasConstraints,
  hasCrlUrl,
} from "../../ca/core/issuer/issuer-certificate.js";
import { serialsOf } from "../../ca/core/issuer/issuer-serials.js";
import { type IssuerRevocationReason, type RevokedIssuer, isListed } from "../../ca/core/issuer/root-crl.js";
import { RENEWAL_SECONDS, newestIssuer, replacedFrom } from "../../ca/core/issuer/root-deadlines.js";
import { DRAFT_SECONDS, DocumentPublisher } from "./document-publisher.js";
import type { Published } from "./document-holders.js";
import { signWithFirstKey } from "../compat/first-key.js";
import { generatedKey } from "./issuer-key.js";
import type { CertifiedKeys, OperatedMesh } from "./operated-mesh.js";
import { listedAt, missingEntries, newestRevision, stillListed } from "./revocations.js";
import { lifetimeOf, rootList } from "./root-lists.js";
import {
  type NewRoot,
  type RootOwner,
  createSecondRoot,
  openSecondRoot,
  renewSecondRoot,
  secondRootFolder,
} from "./second-root.js";

const POLL_MILLISECONDS = 400;

export interface IssuerOperatorOptions {
  readonly keeper: RootOwner;
  readonly mesh: OperatedMesh;
  /** Seconds since 1970. */
  readonly now: () => number;
  /** Seconds to wait for the committee's key; 120 by default. */
  readonly patience?: number;
  /** Called with a sentence before the wait for a key. */
  readonly onWait?: (what: string) => void;
  readonly signal?: AbortSignal;
}

export interface AddOptions extends NewRoot {
  /** Allows replacing the chain's P-256 root, which invalidates all issuers under the former root. */
  readonly replaceRoot?: boolean | undefined;
  /** Called before a root signs to add the issuer. Rejecting cancels the operation. */
  readonly confirm?: () => Promise<void>;
  /** Called if the options describe a new root but the existing root is kept. */
  readonly onRootKept?: () => void;
}

export interface ChainChange extends Published {
  readonly chain: IssuerChain;
  /** Whether a root has signed in this call. */
  readonly isChanged: boolean;
}

export class IssuerOperator {
  readonly #options: IssuerOperatorOptions;
  readonly #publisher: DocumentPublisher<IssuerChain>;

  constructor(options: IssuerOperatorOptions) {
    const { keeper, mesh } = options;
    this.#options = options;
    this.#publisher = new DocumentPublisher(chainKind(mesh, nativeSignatures), keeper.folder.path, mesh);
  }

  /**
   * Creates the P-256 root, has the committee generate a key, and certifies it. Same as `renew` on a mesh that has the
   * issuer. @throws SwarmkeepError `open-admission`, `p256-root-fixed`, and errors of `renew` and `createSecondRoot`
   */
  async add({ confirm, onRootKept, replaceRoot = false, ...place }: AddOptions = {}): Promise<ChainChange> {
    const { keeper, mesh, now } = this.#options;
    this.#expectClosedAdmission();
    await mesh.keys(keeper.root);
    const { newest: known, all } = await this.#publisher.versions();
    const existing = await openSecondRoot(keeper);
    const isInUse = known !== undefined && isRootOf(existing, known);
    // Only an expiring file-based root is renewed here. Other roots get their certificate from the options.
    const isEnding =
      isInUse && existing?.keptIn === "file" && now() >= deadlineOf("p256-root", known.root.notAfter).warnsFrom;
    const isPlaced = place.external !== undefined || place.token !== undefined;
    if (known !== undefined && (!replaceRoot || (isInUse && !isEnding))) {
      // A chain that this folder has never signed may be a thief's.
      if ((await this.#publisher.stored()) === undefined) await this.#secondRoot(known);
      // Not an error: an earlier run with the same options may have created this root.
      const isReplacing = all.length > 1 && all.every((other) => other === known || !haveSameRootKey(other, known));
      if ((replaceRoot || isPlaced) && !isReplacing) onRootKept?.();
      return this.#renew(await this.#reconciled(known, all), false);
    }
    await confirm?.();
    // An expiring root keeps its key, since another key would need a replacement of the first root.
    if (isEnding && isPlaced) onRootKept?.();
    const kept = isEnding ? await renewSecondRoot(keeper, mesh.meshId, existing, now()) : existing;
    const second = kept ?? (await createSecondRoot(keeper, mesh.meshId, place, now()));
    const root = decodeX509Certificate(second.certificate, "root");
    if (known !== undefined) this.#expectReplaceable(known, root);
    // Start again at 1 if a thief of the previous root key has used up the issuer numbers.
    const number = known === undefined || known.lastNumber >= 2 ** 31 ? 1 : known.lastNumber + 1;
    const begun = await this.#sign(known, async (sequence, time) => {
      const rootCrl = await rootList(second, root, {
        number: sequence,
        time,
        entries: known === undefined ? [] : inherited(known, all, root, time),
        lifetime: lifetimeOf(undefined),
      });
      return { root, rootCrl, lastNumber: number, wanted: number, issuers: [] };
    });
    return this.#renew(begun, false);
  }

  /**
   * Asks the committee for a new key and certifies it, if renewal is due or `force` is set. Also renews the root's CRL
   * if that is due. The previous issuer stays in the chain until its certificate expires.
   * @throws SwarmkeepError `no-issuer`, `issuers-overlap`, `p256-root-differs`, `issuer-key-missing`,
   *   `root-signature-needed`, and the errors of `DocumentPublisher`
   */
  async renew(force = false): Promise<ChainChange> {
    this.#expectClosedAdmission();
    return this.#renew(await this.#chain(), force);
  }

  /**
   * Adds an issuer to the root's CRL and removes it from the chain. If the issuer is not certified yet, cancels its key
   * request instead.
   * @throws SwarmkeepError `issuer-number-unknown`
   */
  async revoke(number: number, reason: IssuerRevocationReason): Promise<ChainChange> {
    const chain = await this.#chain(reason === "compromised");
    if (number === chain.wanted) {
      return this.#published(await this.#sign(chain, async () => ({ ...chain, wanted: undefined })), true);
    }
    const issuer = chain.issuers.find((each) => each.number === number);
    if (issuer === undefined) {
      // This issuer has expired or is already revoked. Publish again, in case an earlier run was killed before
      // publishing.
      if (number >= 1 && number <= chain.lastNumber) return this.#published(chain, false);
      throw new SwarmkeepError(`the mesh has no P-256 issuer ${number}`, {
        kind: "usage",
        code: "issuer-number-unknown",
        advice: "Give a number that `swarmkeep mesh issuer show` lists.",
        details: { number },
      });
    }
    const second = await this.#secondRoot(chain);
    const next = await this.#sign(chain, async (sequence, time) => {
      const entries = [...stillListed(chain), ...listedAt(chain, issuer, time, reason)];
      const rootCrl = await rootList(second, chain.root, {
        number: sequence,
        time,
        entries,
        lifetime: lifetimeOf(chain.rootCrl),
      });
      return { ...chain, rootCrl, issuers: chain.issuers.filter((each) => each !== issuer) };
    });
    return this.#published(next, true);
  }

  /** Returns the P-256 root; undefined for a mesh without the issuer. */
  async root(): Promise<X509Certificate | undefined> {
    return (await this.#publisher.newest())?.root;
  }

  /**
   * Reissues the active issuers' certificates if their names or CRL address differ from those of the first root.
   * Each issuer keeps its key, number and expiry, so the change takes effect immediately.
   * @throws SwarmkeepError `too-many-revisions`, and the errors of `renew`
   */
  async constrain(): Promise<ChainChange> {
    const { keeper, mesh, now } = this.#options;
    const [chain, { hosts, names, crlUrl }] = [await this.#chain(), await mesh.keys(keeper.root)];
    const { root, meshId } = chain;
    const wanted = { root, meshId, hosts, names };
    const outdated = usableIssuers(chain, mesh.generation, now()).filter(
      ({ certificate }) => !hasConstraints(certificate, wanted) || !hasCrlUrl(certificate, crlUrl),
    );
    if (outdated.length === 0) return this.#published(chain, false);
    const second = await this.#secondRoot(chain);
    const revised = async (issuer: CertifiedIssuer): Promise<CertifiedIssuer> => {
      const { number, certificate } = issuer;
      const revision = serialsOf(meshId, certificate).length;
      if (revision >= MAXIMUM_REVISIONS) {
        throw new SwarmkeepError(`the names of P-256 issuer ${number} were changed ${revision - 1} times`, {
          kind: "refused",
          code: "too-many-revisions",
          advice: "Replace it: `swarmkeep mesh issuer renew --force`, and later `swarmkeep mesh issuer revoke`.",
        });
      }
      const { notBefore, notAfter, key } = certificate;
      const fields = { ...wanted, number, publicKey: key.bytes, crlUrl, notBefore, notAfter, revision };
      const sign = (tbs: Uint8Array): Promise<Uint8Array> => second.sign(`issuer-${number}-${revision}`, tbs);
      return { ...issuer, certificate: await createIssuerCertificate({ ...fields, sign }) };
    };
    const next = await this.#sign(chain, async () => {
      const issuers: CertifiedIssuer[] = [];
      for (const issuer of chain.issuers) issuers.push(outdated.includes(issuer) ? await revised(issuer) : issuer);
      return { ...chain, issuers };
    });
    return this.#published(next, true);
  }

  /**
   * Signs the chain, if the mesh has one, with a key of the first root that has just taken over.
   * @throws as `constrain`
   */
  async followFirstRoot(): Promise<void> {
    if ((await this.root()) === undefined) return;
    await this.constrain().catch((cause: unknown) => {
      if (!(cause instanceof SwarmkeepError) || cause.code !== "p256-root-differs") throw cause;
      throw new SwarmkeepError(`the root key was replaced, but the P-256 issuer needs another step: ${cause.message}`, {
        kind: "usage",
        code: "p256-root-differs",
        advice:
          "For a new P-256 root, run `swarmkeep mesh issuer add --replace-root` now. To keep the present one, restore that folder and repeat this command. `swarmkeep mesh root status` shows the new root.",
        cause,
      });
    });
  }

  /** Signs the root's CRL again. @param lifetime in seconds; by default that of the last list */
  async renewCrl(lifetime?: number): Promise<ChainChange> {
    return this.#renewCrl(await this.#chain(), lifetime);
  }

  async #renewCrl(chain: IssuerChain, lifetime?: number): Promise<ChainChange> {
    const second = await this.#secondRoot(chain);
    const next = await this.#sign(chain, async (number, time) => {
      const fields = { number, time, entries: stillListed(chain), lifetime: lifetime ?? lifetimeOf(chain.rootCrl) };
      return { ...chain, rootCrl: await rootList(second, chain.root, fields) };
    });
    return this.#published(next, true);
  }

  async #renew(known: IssuerChain, force: boolean): Promise<ChainChange> {
    const { keeper, mesh, now } = this.#options;
    // An expired root cannot certify. Do not throw: a local mesh must still start so that the root can be replaced.
    if (now() >= known.root.notAfter) return this.#published(known, false);
    const newest = newestIssuer(known, mesh.generation);
    // Ignore `force` if the newest issuer is not active yet: an earlier run created it, and may not have published it.
    const isForced = force && !(newest !== undefined && now() < newest.leavesFrom);
    const ends = newest?.certificate.notAfter ?? 0;
    const isDue = now() >= ends - RENEWAL_SECONDS && ends < known.root.notAfter;
    if (known.wanted === undefined && !isDue && !isForced) {
      return now() < replacedFrom(known.rootCrl, RENEWAL_SECONDS)
        ? this.#published(known, false)
        : this.#renewCrl(known);
    }
    const [keys, second] = [await mesh.keys(keeper.root), await this.#secondRoot(known)];
    const wanting = known.wanted === undefined ? await this.#want(known) : known;
    const number = wanting.lastNumber;
    await this.#published(wanting, true);
    const publicKey = await this.#awaitKey(number, keys);
    return this.#published(await this.#certify(wanting, second, keys, publicKey), true);
  }

  /** Signs a chain version that asks the committee to generate a new key. */
  #want(chain: IssuerChain): Promise<IssuerChain> {
    const { mesh, now } = this.#options;
    const [oldest, ...others] = usableIssuers(chain, mesh.generation, now());
    if (oldest !== undefined && others.length + 1 >= MAXIMUM_ISSUERS) {
      const until = when(oldest.certificate.notAfter);
      throw new SwarmkeepError(`issuer ${oldest.number} is valid beside its successor until ${until}`, {
        kind: "usage",
        code: "issuers-overlap",
        advice: "Wait until then, or revoke it with `swarmkeep mesh issuer revoke`.",
      });
    }
    const number = chain.lastNumber + 1;
    return this.#sign(chain, async () => ({ ...chain, lastNumber: number, wanted: number }));
  }

  #awaitKey(number: number, keys: CertifiedKeys): Promise<Uint8Array> {
    const { mesh, patience = 120, onWait, signal } = this.#options;
    onWait?.(`waiting for the committee to generate the key of issuer ${number}`);
    const deadline = performance.now() + 1_000 * patience;
    const isPending = (error: unknown): boolean =>
      error instanceof SwarmkeepError && error.code === "issuer-key-missing";
    return retry(() => generatedKey(mesh, number, keys), {
      attempts: Math.ceil((1_000 * patience) / POLL_MILLISECONDS),
      delayAfter: (error) => (isPending(error) && performance.now() < deadline ? POLL_MILLISECONDS : undefined),
      signal,
    });
  }

  #certify(
    chain: IssuerChain,
    second: RootAuthority,
    keys: CertifiedKeys,
    publicKey: Uint8Array,
  ): Promise<IssuerChain> {
    const { keeper, mesh, now } = this.#options;
    const { root, lastNumber: number } = chain;
    const { generation, hosts, names, crlUrl } = keys;
    return this.#sign(chain, async (sequence, time) => {
      const notBefore = time - CLOCK_SKEW_SECONDS;
      // RFC 5280, section 4.1.2.5: both ends are inclusive.
      const notAfter = Math.min(notBefore + ISSUER_LIFETIME - 1, root.notAfter);
      const fields = { root, meshId: mesh.meshId, number, publicKey, hosts, names, crlUrl, notBefore, notAfter };
      const sign = (tbs: Uint8Array): Promise<Uint8Array> => second.sign(`issuer-${number}`, tbs);
      const certificate = await createIssuerCertificate({ ...fields, sign });

      const kept = usableIssuers(chain, generation, time);
      // Revoke issuers of replaced generations: they no longer sign CRLs, and their key holders may be compromised.
      const replaced = chain.issuers.filter((each) => !kept.includes(each) && time <= each.certificate.notAfter);
      const entries = [...stillListed(chain), ...replaced.flatMap((each) => listedAt(chain, each, time))];
      const lifetime = lifetimeOf(chain.rootCrl);
      const isListKept = replaced.length === 0 && time < replacedFrom(chain.rootCrl, RENEWAL_SECONDS);
      const rootCrl = isListKept
        ? chain.rootCrl
        : await rootList(second, root, { number: sequence, time, entries, lifetime });

      // Delay the new issuer's first leaf until verifiers have refreshed their CRLs and so have the new issuer's CRL.
      const isSlow = [keeper.root, second].some(({ keptIn }) => keptIn === "elsewhere");
      // `time` dates from the first attempt, which may have failed days ago, for example because of a wrong PIN.
      const published = isSlow ? time + DRAFT_SECONDS : now();
      const leavesFrom = kept.length === 0 ? time : published + 2 * mesh.crlLifetime;
      const issuers = [...kept, { number, generation, leavesFrom, certificate }];
      return { ...chain, rootCrl, wanted: undefined, issuers };
    });
  }

  #sign(
    previous: IssuerChain | undefined,
    change: (sequence: number, time: number) => Promise<Omit<IssuerChainFields, "meshId" | "sequence">>,
  ): Promise<IssuerChain> {
    const { keeper, mesh, now } = this.#options;
    return this.#publisher.sign(previous, now(), async (sequence, time) =>
      createIssuerChain(
        { ...(await change(sequence, time)), meshId: mesh.meshId, sequence },
        (message) => keeper.root.sign(`issuer-chain-${sequence}`, message),
        (message) => signWithFirstKey(keeper, mesh, message, time),
      ),
    );
  }

  async #published(chain: IssuerChain, isChanged: boolean): Promise<ChainChange> {
    return { chain, isChanged, ...(await this.#publisher.publish(chain, approvalCode(chain))) };
  }

  async #chain(isEmergency = false): Promise<IssuerChain> {
    const { newest, all } = await this.#publisher.versions(isEmergency);
    if (newest !== undefined) return this.#reconciled(newest, all);
    throw new SwarmkeepError("the mesh has no P-256 issuer", {
      kind: "usage",
      code: "no-issuer",
      advice: "Add it with `swarmkeep mesh issuer add`.",
    });
  }

  /**
   * Signs a chain again if a replaced root key signed it, or if it lacks revocations that other versions have. The
   * chain's P-256 root must be this folder's, because a thief of the old key could have substituted another.
   */
  async #reconciled(chain: IssuerChain, versions: readonly IssuerChain[]): Promise<IssuerChain> {
    const isReplaced = this.#publisher.isReplaced(chain);
    const isComplete = missingEntries(chain, versions, this.#options.now()).length === 0;
    if (isComplete && !isReplaced) return chain;
    const second = await this.#secondRoot(chain);
    // A restored folder skips the numbers that were used since its backup, unless a thief has exhausted them.
    const others = versions.filter(
      (other) => haveSameRootKey(other, chain) && Math.max(other.sequence, other.lastNumber) < 2 ** 31,
    );
    const previous = others.reduce((a, b) => (isReplaced && b.sequence > a.sequence ? b : a), chain);
    const lastNumber = Math.max(chain.lastNumber, ...others.map((other) => other.lastNumber));
    const isListKept = isComplete && others.every(({ rootCrl }) => rootCrl.number <= chain.rootCrl.number);
    return this.#sign(previous, async (number, time) => {
      const entries = [...stillListed(chain), ...missingEntries(chain, versions, time)];
      const fields = { number, time, entries, lifetime: lifetimeOf(chain.rootCrl) };
      const rootCrl = isListKept ? chain.rootCrl : await rootList(second, chain.root, fields);
      const issuers = chain.issuers
        .map((issuer) => newestRevision(chain, issuer, versions))
        .filter(({ certificate }) => !isListed(rootCrl, certificate));
      const wanted = isComplete && lastNumber === chain.lastNumber ? chain.wanted : undefined;
      return { ...chain, rootCrl, lastNumber, wanted, issuers };
    });
  }

  async #secondRoot(chain: IssuerChain): Promise<RootAuthority> {
    const { keeper } = this.#options;
    const second = await openSecondRoot(keeper);
    if (second !== undefined && isRootOf(second, chain)) return second;
    throw new SwarmkeepError(`${secondRootFolder(keeper)} does not have the P-256 root of the mesh's issuer chain`, {
      kind: "usage",
      code: "p256-root-differs",
      advice:
        "Restore that folder from a backup. If the key is lost, or the chain is not yours, run `swarmkeep mesh issuer add --replace-root`.",
    });
  }

  /** Applies the validators' rule before anything is signed: each key of the first root has one P-256 root key. */
  #expectReplaceable(chain: IssuerChain, root: X509Certificate): void {
    if (haveSameRootKey({ root }, chain) || this.#publisher.isReplaced(chain)) return;
    throw new SwarmkeepError("validators accept another key for the P-256 root only from a new key of the first root", {
      kind: "refused",
      code: "p256-root-fixed",
      advice:
        "Run `swarmkeep mesh root replace`, with `--stolen` if the chain is not yours, and then this command again.",
    });
  }

  #expectClosedAdmission(): void {
    const { hasOpenAdmission, quorum } = this.#options.mesh;
    if (!hasOpenAdmission) return;
    throw new SwarmkeepError(
      `the mesh has open admission, where anyone who wins ${quorum.f + 1} of ${quorum.n} seats could compute the P-256 key`,
      { kind: "refused", code: "open-admission", advice: "Use the Ed25519 issuer, or a mesh that admits by approval." },
    );
  }
}

function isRootOf(second: RootAuthority | undefined, { root }: IssuerChain): boolean {
  return second !== undefined && equalBytes(second.certificate, root.encoded);
}

/**
 * Returns the initial CRL entries for a replacement root. If the new root certificate has the same key, the former
 * issuers still chain to it, so they have to be listed as revoked.
 */
function inherited(
  chain: IssuerChain,
  versions: readonly IssuerChain[],
  root: X509Certificate,
  time: number,
): RevokedIssuer[] {
  if (!haveSameRootKey({ root }, chain)) return [];
  return [...stillListed(chain), ...missingEntries({ ...chain, issuers: [] }, versions, time)];
}
