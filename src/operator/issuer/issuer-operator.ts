/**
 * The founder's changes of the issuer chain (docs/protocol/issuer.md, section 4). Each function continues from the
 * newest chain, so it can be repeated after it was killed or has stopped for an external signature. Experimental.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { deadlineOf } from "../../base/statements/deadlines.js";
import { when } from "../../base/statements/time.js";
import { DRAFT_SECONDS, type RootAuthority } from "../mesh/root-ca.js";
import { extendRoot } from "../mesh/root-renewal.js";
import {
  type CertifiedIssuer,
  type IssuerChain,
  MAXIMUM_ISSUERS,
  haveSameRootKey,
  usableIssuers,
} from "../../issuer/core/chain.js";
import {
  ISSUER_LIFETIME,
  ISSUER_LIFETIMES,
  MAXIMUM_REVISIONS,
  createIssuerCertificate,
  hasConstraints,
  hasCrlUrl,
} from "../../issuer/core/issuer-certificate.js";
import { serialsOf } from "../../issuer/core/issuer-serials.js";
import { type IssuerRevocationReason, isListed } from "../../ca/core/roots/root-crl.js";
import { RENEWAL_SECONDS, newestIssuer } from "../../issuer/core/root-deadlines.js";
import { replacedFrom } from "../../ca/core/roots/document-deadlines.js";
import { isRenewal } from "../../ca/core/roots/root-steps.js";
import { type ChainChange, ChainVersions, type ChainVersionsOptions } from "./chain-versions.js";
import { generatedKey } from "./issuer-key.js";
import type { CertifiedKeys } from "./operated-mesh.js";
import { listedAt, missingEntries, stillListed } from "./revocations.js";
import { lifetimeOf, rootList } from "./root-lists.js";
import { certifyAgain, overlapAfter } from "./second-overlap.js";
import { type NewRoot, createSecondRoot, expectSecondRoot, isRootOf, openSecondRoot } from "./second-root.js";

const POLL_MILLISECONDS = 400;

export type { ChainChange } from "./chain-versions.js";

export interface IssuerOperatorOptions extends ChainVersionsOptions {
  /** Lifetime of the issuer in seconds; by default that of the newest issuer, or else 90 days. */
  readonly lifetime?: number | undefined;
  /** Seconds to wait for the committee's key; 120 by default. */
  readonly patience?: number;
  /** Called with a sentence before the wait for a key. */
  readonly onWait?: (what: string) => void;
  readonly signal?: AbortSignal;
}

export interface AddOptions extends NewRoot {
  /** Allows replacing the chain's P-256 root. */
  readonly replaceRoot?: boolean | undefined;
  /** The replaced root gets no overlap, and its issuers are not certified again. */
  readonly stolen?: boolean | undefined;
  /** Called before a root signs to add the issuer. Rejecting cancels the operation. */
  readonly confirm?: () => Promise<void>;
  /** Called if the options describe a new root but the existing root is kept. */
  readonly onRootKept?: () => void;
}

export class IssuerOperator {
  readonly #options: IssuerOperatorOptions;
  readonly #versions: ChainVersions;

  constructor(options: IssuerOperatorOptions) {
    this.#options = options;
    this.#versions = new ChainVersions(options);
  }

  /**
   * Creates the P-256 root, has the committee generate a key, and certifies it. Same as `renew` on a mesh that has the
   * issuer. @throws SwarmkeepError `open-admission`, `p256-root-fixed`, and errors of `renew` and `createSecondRoot`
   */
  async add(options: AddOptions = {}): Promise<ChainChange> {
    const { keeper, mesh, now } = this.#options;
    this.#expectClosedAdmission();
    const { hosts, names, crlUrl } = await mesh.keys(keeper.root);
    const { newest: known, all } = await this.#versions.publisher.versions();
    const existing = await openSecondRoot(keeper);
    if (known !== undefined && (options.replaceRoot !== true || isRootOf(existing, known)))
      return this.#keepRoot(known, all, options);
    await options.confirm?.();
    const replaced = known && this.#versions.publisher.isReplaced(known) ? known : undefined;
    const second = existing ?? (await createSecondRoot(keeper, mesh.meshId, options, now(), replaced));
    if (known !== undefined && isRootOf(second, known)) return this.#keepRoot(known, all, options);
    const root = decodeX509Certificate(second.certificate, "root");
    const isSameKey = known !== undefined && haveSameRootKey({ root }, known);
    // The validators' rule: each key of the first root has one P-256 root key.
    if (known !== undefined && !isSameKey && replaced === undefined) throw rootFixed();
    if (isSameKey && options.stolen === true) {
      throw new SwarmkeepError("the new P-256 root has the stolen key", {
        kind: "usage",
        code: "same-root",
        advice: "Rename the folder p256, and repeat the command with another --key-label or --external-root.",
      });
    }
    // Start again at 1 if a thief of the previous root key has used up the issuer numbers.
    const number = known === undefined || known.lastNumber >= 2 ** 31 ? 1 : known.lastNumber + 1;
    const begun = await this.#versions.sign(known, async (sequence, time) => {
      const overlap =
        replaced && !isSameKey && options.stolen !== true
          ? await overlapAfter(keeper, mesh, replaced, time)
          : undefined;
      const kept = replaced && overlap ? usableIssuers(replaced, mesh.generation, time) : [];
      // A P-256 root that is new to this folder may be a thief's, with any keys and names.
      const stored = await this.#versions.publisher.stored();
      const isOwn = stored !== undefined && known !== undefined && haveSameRootKey(stored, known);
      if (!isOwn) await this.#expectGenerated(kept);
      const terms = isOwn ? undefined : { meshId: mesh.meshId, hosts, names, crlUrl };
      // Earlier issuers still chain to the same key, or to the root in the overlap, so their revocations continue.
      const isContinued = known !== undefined && (isSameKey || overlap !== undefined);
      const entries = isContinued
        ? [...stillListed(known), ...missingEntries({ ...known, issuers: kept }, all, time)]
        : [];
      const rootCrl = await rootList(second, root, {
        number: sequence,
        time,
        entries,
        lifetime: lifetimeOf(undefined),
      });
      const issuers: CertifiedIssuer[] = [];
      for (const issuer of kept.filter(({ certificate }) => !isListed(rootCrl, certificate)))
        issuers.push({ ...issuer, certificate: await certifyAgain(issuer, root, second, terms) });
      const wanted = issuers.length === 0 ? number : undefined;
      return { root, rootCrl, lastNumber: wanted ?? number - 1, wanted, issuers, overlap };
    });
    return { ...(await this.#renew(begun, false)), isChanged: true };
  }

  /** Continues `add` under the key of the chain's root. With `replaceRoot`, it renews a root that is about to end. */
  async #keepRoot(known: IssuerChain, all: readonly IssuerChain[], options: AddOptions): Promise<ChainChange> {
    const { replaceRoot = false, stolen = false, external, token, onRootKept } = options;
    // A chain that this folder has never signed may be a thief's.
    if ((await this.#versions.publisher.stored()) === undefined) await this.#secondRoot(known);
    // Not an error: an earlier run with the same options may have created this root.
    const isReplacing = all.some((other) => !haveSameRootKey(other, known));
    if (stolen && !isReplacing && known.issuers.length > 0) throw rootFixed();
    if (stolen && known.overlap !== undefined) return this.endOverlap();
    const chain = await this.#versions.reconciled(known, all);
    const own = replaceRoot ? decodeX509Certificate((await this.#secondRoot(chain)).certificate, "root") : chain.root;
    if (isRenewal(own, chain.root)) return this.#underRenewedRoot(chain, own);
    const isEnding = this.#options.now() >= deadlineOf("p256-root", chain.root.notAfter).warnsFrom;
    if (!isReplacing && ((external ?? token) !== undefined || (replaceRoot && !isEnding))) onRootKept?.();
    return replaceRoot && isEnding && !isReplacing ? this.renewRoot() : this.#renew(chain, false);
  }

  /** Checks that the committee has generated the keys of these issuers. */
  async #expectGenerated(issuers: readonly CertifiedIssuer[]): Promise<void> {
    const { mesh } = this.#options;
    for (const { number, certificate } of issuers) {
      if (equalBytes(await generatedKey(mesh, number, await mesh.keys()), certificate.key.bytes)) continue;
      throw new SwarmkeepError(
        `the committee has not generated the key that the P-256 root certifies as issuer ${number}`,
        {
          kind: "refused",
          code: "p256-root-differs",
          advice: "The issuer chain is not yours. Add --stolen.",
        },
      );
    }
  }

  /**
   * Extends the P-256 root under the same key. Its issuers and their certificates stay valid.
   * @param lifetime in seconds from now; 20 years by default
   * @throws SwarmkeepError `root-not-extended`, and the errors of `renew`
   */
  async renewRoot(lifetime?: number): Promise<ChainChange> {
    const chain = await this.#versions.newest();
    const renewal = { current: chain.root, name: "root", now: this.#options.now(), lifetime };
    return extendRoot(await this.#secondRoot(chain), renewal, (certificate) =>
      this.#underRenewedRoot(chain, decodeX509Certificate(certificate, "root")),
    );
  }

  async #underRenewedRoot(chain: IssuerChain, root: X509Certificate): Promise<ChainChange> {
    const next = isRenewal(root, chain.root)
      ? await this.#versions.sign(chain, async () => ({ ...chain, root }))
      : chain;
    return { ...(await this.#renew(next, false)), isChanged: true };
  }

  /** Withdraws the replaced P-256 root at once. It needs no more members than a revocation, which may depend on it. */
  async endOverlap(): Promise<ChainChange> {
    const chain = await this.#versions.newest(true);
    return chain.overlap === undefined
      ? this.#versions.publish(chain, false)
      : this.#renewCrl({ ...chain, overlap: undefined });
  }

  /**
   * Asks the committee for a new key and certifies it, if renewal is due, `force` is set or the lifetime is to change.
   * Also renews the root's CRL if that is due. The previous issuer stays in the chain until its certificate expires.
   * @throws SwarmkeepError `no-issuer`, `issuers-overlap`, `p256-root-differs`, `issuer-key-missing`,
   *   `root-signature-needed`, and the errors of `DocumentPublisher`
   */
  async renew(force = false): Promise<ChainChange> {
    this.#expectClosedAdmission();
    return this.#renew(await this.#versions.newest(), force);
  }

  /**
   * Adds an issuer to the root's CRL and removes it from the chain. If the issuer is not certified yet, cancels its key
   * request instead.
   * @throws SwarmkeepError `issuer-number-unknown`
   */
  async revoke(number: number, reason: IssuerRevocationReason): Promise<ChainChange> {
    const chain = await this.#versions.newest(reason === "compromised");
    if (number === chain.wanted) {
      return this.#versions.publish(
        await this.#versions.sign(chain, async () => ({ ...chain, wanted: undefined })),
        true,
      );
    }
    const issuer = chain.issuers.find((each) => each.number === number);
    if (issuer === undefined) {
      // This issuer has expired or is already revoked. Publish again, in case an earlier run was killed before
      // publishing.
      if (number >= 1 && number <= chain.lastNumber) return this.#versions.publish(chain, false);
      throw new SwarmkeepError(`the mesh has no P-256 issuer ${number}`, {
        kind: "usage",
        code: "issuer-number-unknown",
        advice: "Give a number that `swarmkeep mesh issuer show` lists.",
        details: { number },
      });
    }
    const second = await this.#secondRoot(chain);
    const next = await this.#versions.sign(chain, async (sequence, time) => {
      const entries = [...stillListed(chain), ...listedAt(chain, issuer, time, reason)];
      const rootCrl = await rootList(second, chain.root, {
        number: sequence,
        time,
        entries,
        lifetime: lifetimeOf(chain.rootCrl),
      });
      return { ...chain, rootCrl, issuers: chain.issuers.filter((each) => each !== issuer) };
    });
    return this.#versions.publish(next, true);
  }

  /** Returns the P-256 root; undefined for a mesh without the issuer. */
  async root(): Promise<X509Certificate | undefined> {
    return (await this.#versions.publisher.newest())?.root;
  }

  /**
   * Reissues the active issuers' certificates if their names or CRL address differ from those of the first root.
   * Each issuer keeps its key, number and expiry, so the change takes effect immediately.
   * @throws SwarmkeepError `too-many-revisions`, and the errors of `renew`
   */
  async constrain(): Promise<ChainChange> {
    const { keeper, mesh, now } = this.#options;
    const [chain, { hosts, names, crlUrl }] = [await this.#versions.newest(), await mesh.keys(keeper.root)];
    const { root, meshId } = chain;
    const wanted = { root, meshId, hosts, names };
    const outdated = usableIssuers(chain, mesh.generation, now()).filter(
      ({ certificate }) => !hasConstraints(certificate, wanted) || !hasCrlUrl(certificate, crlUrl),
    );
    if (outdated.length === 0) return this.#versions.publish(chain, false);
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
    const next = await this.#versions.sign(chain, async () => {
      const issuers: CertifiedIssuer[] = [];
      for (const issuer of chain.issuers) issuers.push(outdated.includes(issuer) ? await revised(issuer) : issuer);
      return { ...chain, issuers };
    });
    return this.#versions.publish(next, true);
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
          "For a new P-256 root, run `swarmkeep mesh issuer add --replace-root` now, with --stolen if somebody else may have the present one's key. To keep the present one, restore that folder and repeat this command. `swarmkeep mesh root status` shows the new root.",
        cause,
      });
    });
  }

  /** Signs the root's CRL again. @param lifetime in seconds; by default that of the last list */
  async renewCrl(lifetime?: number): Promise<ChainChange> {
    return this.#renewCrl(await this.#versions.newest(), lifetime);
  }

  async #renewCrl(chain: IssuerChain, lifetime?: number): Promise<ChainChange> {
    const second = await this.#secondRoot(chain);
    const next = await this.#versions.sign(chain, async (number, time) => {
      const fields = { number, time, entries: stillListed(chain), lifetime: lifetime ?? lifetimeOf(chain.rootCrl) };
      return { ...chain, rootCrl: await rootList(second, chain.root, fields) };
    });
    return this.#versions.publish(next, true);
  }

  async #renew(known: IssuerChain, force: boolean): Promise<ChainChange> {
    const { keeper, mesh, now } = this.#options;
    // An expired root cannot certify. Do not throw: a local mesh must still start so that the root can be replaced.
    if (now() >= known.root.notAfter) return this.#versions.publish(known, false);
    const newest = newestIssuer(known, mesh.generation);
    // Ignore `force` if the newest issuer is not active yet: an earlier run created it, and may not have published it.
    const isForced = force && !(newest !== undefined && now() < newest.leavesFrom);
    const ends = newest?.certificate.notAfter ?? 0;
    const isDue = now() >= ends - RENEWAL_SECONDS && ends < known.root.notAfter;
    const { lifetime } = this.#options;
    const isResized =
      newest !== undefined &&
      lifetime !== undefined &&
      ends !== Math.min(newest.certificate.notBefore + lifetime - 1, known.root.notAfter);
    if (known.wanted === undefined && !isDue && !isForced && !isResized) {
      return now() < replacedFrom(known.rootCrl, RENEWAL_SECONDS)
        ? this.#versions.publish(known, false)
        : this.#renewCrl(known);
    }
    const [keys, second] = [await mesh.keys(keeper.root), await this.#secondRoot(known)];
    const wanting = known.wanted === undefined ? await this.#want(known) : known;
    const number = wanting.lastNumber;
    await this.#versions.publish(wanting, true);
    const publicKey = await this.#awaitKey(number, keys);
    return this.#versions.publish(await this.#certify(wanting, second, keys, publicKey), true);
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
    return this.#versions.sign(chain, async () => ({ ...chain, lastNumber: number, wanted: number }));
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
    const last = chain.issuers.at(-1)?.certificate;
    const span =
      this.#options.lifetime ?? Math.min(Math.max(ISSUER_LIFETIME, last ? spanOf(last) : 0), ISSUER_LIFETIMES.maximum);
    return this.#versions.sign(chain, async (sequence, time) => {
      const notBefore = time - CLOCK_SKEW_SECONDS;
      // RFC 5280, section 4.1.2.5: both ends are inclusive.
      const notAfter = Math.min(notBefore + span - 1, root.notAfter);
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
      // A verifier may be cut off for the outage budget.
      const isSlow = [keeper.root, second].some(({ keptIn }) => keptIn === "elsewhere");
      // `time` dates from the first attempt, which may have failed days ago, for example because of a wrong PIN.
      const published = isSlow ? time + DRAFT_SECONDS : now();
      const leavesFrom = kept.length === 0 ? time : published + 2 * mesh.freshnessSeconds + mesh.outageBudgetSeconds;
      const issuers = [...kept, { number, generation, leavesFrom, certificate }];
      return { ...chain, rootCrl, wanted: undefined, issuers };
    });
  }

  #secondRoot(chain: IssuerChain): Promise<RootAuthority> {
    return expectSecondRoot(this.#options.keeper, chain);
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

function rootFixed(): SwarmkeepError {
  return new SwarmkeepError("validators accept another key for the P-256 root only from a new key of the first root", {
    kind: "refused",
    code: "p256-root-fixed",
    advice:
      "Rename the folder p256 if it has the old key. Run `swarmkeep mesh root replace`, with `--stolen` if the chain is not yours, and then this command again.",
  });
}

const spanOf = ({ notBefore, notAfter }: X509Certificate): number => notAfter - notBefore + 1;
