/**
 * A device's files of the P-256 issuer (docs/protocol/issuer.md, section 5). The newest valid ones are stored, and
 * stay in use while the committee signs no twins.
 *
 * ```
 * issuer-chain.cbor   the issuer chain, verified under the pinned root
 * twin.pem            the twin of the device's certificate, and the certificate of its issuer
 * twin-crls.pem       the twin of the revocation list by each issuer
 * ```
 */
import { rm } from "node:fs/promises";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { parsePem, pem } from "../../base/encoding/pem.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { CachedRead } from "../../base/runtime/file-stamp.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { decodeText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import { GatherError } from "../../committee/core/gather.js";
import {
  type CertifiedIssuer,
  type IssuerChain,
  MAXIMUM_ISSUERS,
  leafIssuer,
  rootCrlsAt,
  usableIssuers,
} from "../../issuer/core/chain.js";
import { MAXIMUM_CRL_TWIN_LENGTH, decodeCrlTwin, verifyCrlTwin } from "../../issuer/core/crl-twin.js";
import { verifyTwin } from "../../issuer/core/twin.js";
import { originalOf } from "../../ca/core/x509/twin-original.js";
import { SHORT_TWIN_PATH, decodeTwinAnswer, encodeTwinRequest } from "../../issuer/core/twin-api.js";
import { meshAuthority } from "../../ca/core/x509/x509-authority.js";
import type { IssuanceContext } from "./issuance.js";
import { pemAbove } from "./company-chain.js";
import { followCompany } from "./x509-files.js";
import { type ChainAsking, DeviceChain } from "./device-chain.js";
import type { DatedData } from "../store.js";
import { IssuerLists } from "../revocation/issuer-lists.js";
import { VerifiedLists } from "../revocation/verified-lists.js";
import { issuerToSend, rootsAt } from "../../ca/core/roots/overlap.js";

/** Files of the P-256 chain, in PEM. */
export interface TwinFiles {
  /** The twin's public key. It belongs to an earlier certificate if the current certificate has no twin yet. */
  readonly key: CertifiedKey;
  /** The twin, the certificate of its issuer, and any further ones towards a company's root. */
  readonly chain: string;
  /** The issuers in service, and the root, without which OpenSSL accepts none of them. */
  readonly ca: string;
  readonly root: string;
  /** The CRL of each issuer, and the root's CRL. */
  readonly crl: string;
  /** The nextUpdate of each issuer's list, in seconds since 1970. */
  readonly crlEnds: readonly number[];
}

export interface TwinFilesOptions {
  /** `false` fetches no lists, and leaves `crl` empty. */
  readonly crl?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called for each file that could not be renewed, so that the previous one stays, and once for an Ed25519 key. */
  readonly onWarning?: ((warning: SwarmkeepError) => void) | undefined;
}

interface StoredTwin {
  readonly twin: X509Certificate;
  readonly issuer: Uint8Array;
}

interface StoredCrl {
  readonly encoded: Uint8Array;
  /** The issuer's name, in DER. */
  readonly issuer: Uint8Array;
  readonly thisUpdate: number;
  readonly nextUpdate: number;
}

const TWIN_FILE = "twin.pem";
const CRLS_FILE = "twin-crls.pem";
/** Base64 and its line breaks add less than a half. */
const MAXIMUM_FILE_LENGTH = 1.5 * MAXIMUM_ISSUERS * MAXIMUM_CRL_TWIN_LENGTH;

const certificatesPem = (all: readonly Uint8Array[]): string => all.map((one) => pem("CERTIFICATE", one)).join("");
const crlsPem = (all: readonly { encoded: Uint8Array }[]): string =>
  all.map(({ encoded }) => pem("X509 CRL", encoded)).join("");

/** Returns a `crlsPem` that encodes the lists only if they differ from those of its last call. */
function cachedCrlsPem(): typeof crlsPem {
  let last: { readonly all: Parameters<typeof crlsPem>[0]; readonly text: string } = { all: [], text: "" };
  return (all) => {
    const isSame =
      all.length === last.all.length &&
      all.every(({ encoded }, i) => Buffer.compare(encoded, last.all[i]?.encoded as Uint8Array) === 0);
    last = { all, text: isSame ? last.text : crlsPem(all) };
    return last.text;
  };
}

export class DeviceTwins {
  readonly #context: IssuanceContext;
  readonly #chain: DeviceChain;
  /** Calls are sequential, so that one certificate gets one twin, and an older file is never written last. */
  readonly #calls = new WorkQueue();
  readonly #lists: IssuerLists;
  readonly #crlsOnDisk: CachedRead<StoredCrl[] | undefined>;
  readonly #verified = new VerifiedLists<ReturnType<typeof verifyCrlTwin>["original"]>();
  readonly #crlsPem = cachedCrlsPem();
  /**
   * Set if an issuer's CRL could not be fetched. The issuer may have left the issuer chain, which is then fetched
   * again.
   */
  #lacksList = false;
  #isWarnedOfKey = false;
  /** The newest CRLs while they cannot be stored, so that a full disk cannot keep a revocation from taking effect. */
  #unstoredCrls: StoredCrl[] | undefined;

  constructor(context: IssuanceContext) {
    this.#context = context;
    this.#lists = new IssuerLists(context);
    const read = (all: readonly Uint8Array[]) => all.map((encoded) => ({ ...decodeCrlTwin(encoded), encoded }));
    this.#crlsOnDisk = new CachedRead([context.store.folder.file(CRLS_FILE)], () => this.#stored(CRLS_FILE, read));
    this.#chain = new DeviceChain(context, (chain) => this.#lists.confirm(chain));
  }

  /** Like `Agent.watchCrl`, for the lists and the issuer chain that `files` fetches. */
  watchCrl(signal: AbortSignal, onNews: () => void): Promise<void> {
    return this.#lists.watch(signal, onNews);
  }

  /**
   * Renews what it can, and returns the files.
   * @param original the device's Ed25519 certificate, DER
   * @throws SwarmkeepError `no-p256-issuer`, `no-twin` or `no-crl-twin` if there is no earlier file either
   */
  files(original: Uint8Array, { crl, signal, onWarning = () => undefined }: TwinFilesOptions = {}): Promise<TwinFiles> {
    return this.#calls.run(async () => {
      const { mesh, clock } = this.#context;
      await mesh.ensureCurrent([], signal);
      const asking = { signal, onWarning };
      const { twin, issuer } = await this.#twin(original, asking);
      const chain = await this.#chain.newest(asking);
      // Use at least the twin's start time. If the device boots offline with its clock at 1970, all issuers would
      // otherwise seem not yet valid and be dropped from its trust anchors.
      const usable = usableIssuers(chain, mesh.trust.generation, Math.max(seconds(clock), twin.notBefore));
      const crls = crl === false ? undefined : await this.#crls(chain, usable, asking);
      if (twin.key.type === KEY_TYPE.ed25519 && !this.#isWarnedOfKey) onWarning(ed25519Key());
      this.#isWarnedOfKey = twin.key.type === KEY_TYPE.ed25519;
      // Ignore a failure, so that the new CRLs still take effect. The next call tries again.
      await followCompany(this.#context, signal).catch(() => signal?.throwIfAborted());
      return filesOf(this.#context, { twin, issuer }, chain, usable, crls, this.#crlsPem);
    });
  }

  /** Returns the files as they were last stored, if there are any. Makes no request. */
  async storedFiles({ crl }: Pick<TwinFilesOptions, "crl"> = {}): Promise<TwinFiles | undefined> {
    const { mesh, clock } = this.#context;
    const own = await this.#stored(
      TWIN_FILE,
      ([twin, issuer]) => twin && issuer && { twin: decodeX509Certificate(twin, "twin"), issuer },
    );
    const chain = await this.#chain.stored();
    if (own === undefined || chain === undefined) return undefined;
    const usable = usableIssuers(chain, mesh.trust.generation, Math.max(seconds(clock), own.twin.notBefore));
    return filesOf(
      this.#context,
      own,
      chain,
      usable,
      crl === false ? undefined : await this.#storedCrls(),
      this.#crlsPem,
    );
  }

  /** Returns the stored CRLs and issuer chain with their dates. */
  async dated(): Promise<DatedData[]> {
    const dates = (await this.#storedCrls()).map(({ thisUpdate }) => thisUpdate);
    const dropCrls = async (): Promise<void> => {
      this.#unstoredCrls = undefined;
      await rm(this.#context.store.folder.file(CRLS_FILE), { force: true });
    };
    // A damaged chain is reported where it is used.
    const chain = await this.#chain.stored().catch(() => undefined);
    return [
      { date: Math.max(0, ...dates), drop: () => this.#calls.run(dropCrls) },
      { date: chain?.rootCrl.thisUpdate ?? 0, drop: () => this.#calls.run(() => this.#chain.drop()) },
    ];
  }

  async #storedCrls(): Promise<StoredCrl[]> {
    return this.#unstoredCrls ?? (await this.#crlsOnDisk.get()) ?? [];
  }

  /** Keeps one twin for each certificate and issuer: NSS refuses two certificates with the same issuer and serial. */
  async #twin(original: Uint8Array, asking: ChainAsking): Promise<StoredTwin> {
    const { mesh, clock } = this.#context;
    const stored = await this.#stored(TWIN_FILE, ([twin, issuer]) => {
      if (twin === undefined || issuer === undefined) return undefined;
      const decoded = decodeX509Certificate(twin, "twin");
      return { twin: decoded, issuer, isCurrent: equalBytes(originalOf(decoded), original) };
    });
    const wantedIn = (chain: IssuerChain): CertifiedIssuer | undefined =>
      leafIssuer(chain, mesh.trust.generation, seconds(clock));
    const isBy = (issuer: CertifiedIssuer | undefined): boolean =>
      stored?.isCurrent === true && issuer !== undefined && equalBytes(stored.issuer, issuer.certificate.encoded);
    const chain = await this.#chain.newest(asking, stored?.isCurrent !== true || this.#lacksList);
    if (stored !== undefined && isBy(wantedIn(chain))) return stored;
    try {
      const { x509: twin, issuer } = await this.#requestTwin(original, chain, asking.signal);
      // Keep the stored twin if the new one has the same issuer, as when a member whose clock is behind still signs
      // under the previous issuer.
      if (stored !== undefined && isBy(issuer)) return stored;
      await this.#store(TWIN_FILE, certificatesPem([twin.encoded, issuer.certificate.encoded]));
      return { twin, issuer: issuer.certificate.encoded };
    } catch (cause) {
      if (!(cause instanceof GatherError)) throw cause;
      const kept = stored === undefined ? "" : `; the previous one, valid until ${when(stored.twin.notAfter)}, stays`;
      const error = new SwarmkeepError(`no validator gave a P-256 certificate${kept}: ${cause.message}`, {
        kind: "network",
        code: "no-twin",
        advice: WHILE_NO_TWINS,
        cause,
      });
      if (stored === undefined) throw error;
      asking.onWarning(error);
      return stored;
    }
  }

  async #requestTwin(original: Uint8Array, chain: IssuerChain, signal: AbortSignal | undefined) {
    const { mesh, clock, checks } = this.#context;
    const request = {
      method: "POST",
      path: SHORT_TWIN_PATH,
      body: encodeTwinRequest({ certificate: original }),
    } as const;
    // Ask no spare member, since every request starts a threshold signature.
    const first = new Set(mesh.nearestFirst(mesh.committee.members).map(({ seat }) => seat));
    const { parts } = await mesh.ask(
      1,
      async (member, stop) => {
        const { twin } = decodeTwinAnswer((await mesh.request(member, { ...request, signal: stop })).body);
        const now = seconds(clock);
        const verified = verifyTwin(twin, usableIssuers(chain, mesh.trust.generation, now), now, checks.device);
        if (equalBytes(verified.original, original)) return verified;
        throw new Refusal("wrong-kind", "the twin is that of another certificate");
      },
      { first, signal },
    );
    return (parts[0] as (typeof parts)[number]).part;
  }

  /**
   * Returns each issuer's CRL. One that cannot be renewed is kept even after it expires, as long as its issuer is in
   * the chain, because mbed TLS accepts every certificate whose issuer has no CRL.
   */
  async #crls(chain: IssuerChain, usable: readonly CertifiedIssuer[], asking: ChainAsking): Promise<StoredCrl[]> {
    this.#lists.keepOnly(usable);
    const stored = await this.#storedCrls();
    const [crls, failures]: [StoredCrl[], SwarmkeepError[]] = [[], []];
    for (const issuer of chain.issuers) {
      let crl = crlOf(stored, issuer.certificate);
      try {
        if (usable.includes(issuer)) crl = await this.#requestCrl(issuer, crl, asking.signal);
      } catch (cause) {
        if (!(cause instanceof GatherError)) throw cause;
        const message = `no validator gave a current revocation list of P-256 issuer ${issuer.number}: ${cause.message}`;
        failures.push(
          new SwarmkeepError(message, { kind: "network", code: "no-crl-twin", advice: WHILE_NO_TWINS, cause }),
        );
      }
      if (crl !== undefined) crls.push(crl);
    }
    this.#lacksList = failures.length > 0;
    if (crls.length === 0 && stored.length === 0 && failures.length > 0) throw failures[0] as SwarmkeepError;
    for (const failure of failures) asking.onWarning(failure);
    const isStored = (crl: StoredCrl): boolean =>
      stored.includes(crl) || stored.some(({ encoded }) => equalBytes(encoded, crl.encoded));
    if (this.#unstoredCrls === undefined && crls.every(isStored)) return crls;
    try {
      await this.#store(CRLS_FILE, crlsPem(crls)).finally(() => this.#crlsOnDisk.forget());
      this.#unstoredCrls = undefined;
    } catch (error) {
      this.#unstoredCrls = crls;
      asking.onWarning(fileError(CRLS_FILE, error));
    }
    return crls;
  }

  async #requestCrl(
    issuer: CertifiedIssuer,
    known: StoredCrl | undefined,
    signal: AbortSignal | undefined,
  ): Promise<StoredCrl> {
    const { mesh, clock, checks } = this.#context;
    const verify = (encoded: Uint8Array): void => {
      const now = seconds(clock);
      const { thisUpdate, base } = this.#verified.remember(encoded, [mesh.trust, issuer], now, () => {
        const trust = { issuers: [issuer], authority: meshAuthority(mesh.trust), groupKey: mesh.trust.keys.ed25519 };
        return verifyCrlTwin(encoded, trust, now, checks.device).original;
      });
      if (base !== undefined) throw new Refusal("wrong-kind", `the list contains only the changes since list ${base}`);
      if (known === undefined || thisUpdate >= known.thisUpdate) return;
      const seen = `that of ${when(known.thisUpdate)}, which was seen before`;
      throw new Refusal("head-rollback", `the revocation list of ${when(thisUpdate)} is older than ${seen}`);
    };
    const encoded = await this.#lists.newest(issuer.number, known?.encoded, verify, signal);
    if (encoded === known?.encoded) return known;
    const found = decodeCrlTwin(encoded);
    // Keep the first CRL of a head. Another one may lack the revocation of a single certificate, or differ only in its
    // signature, and each changed file makes servers reload.
    const isSameHead = known?.thisUpdate === found.thisUpdate && decodeCrlTwin(known.encoded).number === found.number;
    if (!isSameHead) return { ...found, encoded };
    try {
      if (!equalBytes(known.encoded, encoded)) verify(known.encoded);
      return known;
    } catch (error) {
      if (error instanceof Refusal) return { ...found, encoded };
      throw error;
    }
  }

  /** Reads the objects of a stored PEM file. A damaged file is replaced like a missing one. */
  async #stored<T>(name: string, read: (objects: readonly Uint8Array[]) => T): Promise<T | undefined> {
    const content = await readIfPresent(this.#context.store.folder.file(name), MAXIMUM_FILE_LENGTH);
    try {
      return content && read(parsePem(decodeText(content)).map(({ der }) => der));
    } catch (error) {
      if (error instanceof SwarmkeepError) return undefined;
      throw error;
    }
  }

  #store(name: string, content: string): Promise<void> {
    return writeAtomically(this.#context.store.folder.file(name), content);
  }
}

async function filesOf(
  { store, clock }: IssuanceContext,
  { twin, issuer }: StoredTwin,
  chain: IssuerChain,
  usable: readonly CertifiedIssuer[],
  crls: readonly StoredCrl[] | undefined,
  encode: typeof crlsPem,
): Promise<TwinFiles> {
  const now = Math.max(seconds(clock), twin.notBefore);
  const sent = issuerToSend(issuer, chain.overlap, twin.notAfter);
  const roots = rootsAt(chain, now);
  const hasCrl = ({ certificate }: CertifiedIssuer): boolean =>
    crls === undefined || crlOf(crls, certificate) !== undefined;
  return {
    key: twin.key,
    chain: certificatesPem([twin.encoded, sent]) + (await pemAbove(store, sent, now)),
    ca: certificatesPem([...usable.filter(hasCrl).map((each) => each.certificate.encoded), ...roots]),
    root: certificatesPem(roots),
    crl: crls === undefined ? "" : encode([...crls, ...rootCrlsAt(chain, now)]),
    crlEnds: (crls ?? []).map(({ nextUpdate }) => nextUpdate),
  };
}

function crlOf(crls: readonly StoredCrl[], { subject }: X509Certificate): StoredCrl | undefined {
  return crls.find(({ issuer }) => equalBytes(issuer, subject));
}

const WHILE_NO_TWINS =
  "Try again; a running device does so itself. If it lasts, the operators find the reason in the validators' /health.";

function ed25519Key(): SwarmkeepError {
  return new SwarmkeepError(
    "this device's key is Ed25519: mbed TLS, BearSSL, NSS (Firefox) and Chromium refuse its certificate under any issuer",
    {
      kind: "usage",
      code: "ed25519-key",
      advice: "Run `swarmkeep device renew --new-key p256`. OpenSSL, GnuTLS, wolfSSL, Go and Java accept either key.",
    },
  );
}
