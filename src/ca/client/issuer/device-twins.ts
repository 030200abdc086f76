/**
 * A device's files of the P-256 issuer (docs/protocol.md, section 27.5). The newest valid ones are stored, and stay in
 * use while the committee signs no twins.
 *
 * ```
 * issuer-chain.cbor   the issuer chain, verified under the pinned root
 * twin.pem            the twin of the device's certificate, and the certificate of its issuer
 * twin-crls.pem       the twin of the revocation list by each issuer
 * ```
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { parsePem, pem } from "../../../base/encoding/pem.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { seconds } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { decodeText } from "../../../base/statements/text.js";
import { when } from "../../../base/statements/time.js";
import { GatherError } from "../../../committee/core/gather.js";
import {
  type CertifiedIssuer,
  type IssuerChain,
  MAXIMUM_ISSUERS,
  leafIssuer,
  usableIssuers,
} from "../../core/issuer/chain.js";
import { MAXIMUM_CRL_TWIN_LENGTH, decodeCrlTwin, verifyCrlTwin } from "../../core/issuer/crl-twin.js";
import { originalOf, verifyTwin } from "../../core/issuer/twin.js";
import { TWIN_PATH, crlTwinPath, decodeTwinAnswer, encodeTwinRequest } from "../../core/issuer/twin-api.js";
import { meshAuthority } from "../../core/x509/x509-authority.js";
import type { IssuanceContext } from "../device/issuance.js";
import { CRL_LIMITS } from "../device/revocation-data.js";
import { type ChainAsking, DeviceChain } from "./device-chain.js";

/** Files of the P-256 chain, in PEM. */
export interface TwinFiles {
  /** The key of the twin. It is that of an earlier certificate if the current one has no twin yet. */
  readonly key: CertifiedKey;
  /** The twin, and the certificate of its issuer. */
  readonly chain: string;
  /** The issuers in service, and the root, without which OpenSSL accepts none of them. */
  readonly ca: string;
  readonly root: string;
  /** The list of each issuer, and that of the root. */
  readonly crl: string;
  /** The nextUpdate of each issuer's list, in seconds since 1970. */
  readonly crlEnds: readonly number[];
}

export interface TwinFilesOptions {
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
  /** Name, DER. */
  readonly issuer: Uint8Array;
  readonly thisUpdate: number;
  readonly nextUpdate: number;
}

const TWIN_FILE = "twin.pem";
const CRLS_FILE = "twin-crls.pem";
/** Base64 and its line breaks add less than a half. */
const MAXIMUM_FILE_LENGTH = 1.5 * MAXIMUM_ISSUERS * MAXIMUM_CRL_TWIN_LENGTH;
const CRL_TWIN_LIMITS = { ...CRL_LIMITS, maximumAnswerBytes: MAXIMUM_CRL_TWIN_LENGTH };

const certificatesPem = (all: readonly Uint8Array[]): string => all.map((one) => pem("CERTIFICATE", one)).join("");
const crlsPem = (all: readonly { encoded: Uint8Array }[]): string =>
  all.map(({ encoded }) => pem("X509 CRL", encoded)).join("");

export class DeviceTwins {
  readonly #context: IssuanceContext;
  readonly #chain: DeviceChain;
  /** Calls are sequential, so that one certificate gets one twin, and an older file is never written last. */
  readonly #calls = new WorkQueue();
  #isWarnedOfKey = false;

  constructor(context: IssuanceContext) {
    this.#context = context;
    this.#chain = new DeviceChain(context);
  }

  /**
   * Renews what it can, and returns the files.
   * @param original the device's Ed25519 certificate, DER
   * @throws SwarmkeepError `no-p256-issuer`, `no-twin` or `no-crl-twin` if there is no earlier file either
   */
  files(original: Uint8Array, { signal, onWarning = () => undefined }: TwinFilesOptions = {}): Promise<TwinFiles> {
    return this.#calls.run(async () => {
      const { mesh, clock } = this.#context;
      await mesh.ensureCurrent([], signal);
      const asking = { signal, onWarning };
      const { twin, issuer } = await this.#twin(original, asking);
      const chain = await this.#chain.newest(asking);
      const usable = usableIssuers(chain, mesh.trust.generation, seconds(clock));
      const crls = await this.#crls(chain, usable, asking);
      const hasCrl = ({ certificate }: CertifiedIssuer): boolean => crlOf(crls, certificate) !== undefined;
      if (twin.key.type === KEY_TYPE.ed25519 && !this.#isWarnedOfKey) onWarning(ed25519Key());
      this.#isWarnedOfKey = twin.key.type === KEY_TYPE.ed25519;
      return {
        key: twin.key,
        chain: certificatesPem([twin.encoded, issuer]),
        ca: certificatesPem([...usable.filter(hasCrl).map((each) => each.certificate.encoded), chain.root.encoded]),
        root: certificatesPem([chain.root.encoded]),
        crl: crlsPem([...crls, chain.rootCrl]),
        crlEnds: crls.map(({ nextUpdate }) => nextUpdate),
      };
    });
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
    const chain = await this.#chain.newest(asking, stored?.isCurrent !== true);
    if (stored !== undefined && isBy(wantedIn(chain))) return stored;
    try {
      const { x509: twin, issuer } = await this.#requestTwin(original, chain, asking.signal);
      // A member whose clock is behind still signs under the previous issuer.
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
      path: TWIN_PATH.twin,
      body: encodeTwinRequest({ certificate: original }),
    } as const;
    // Without a spare member, since each one that is asked has the committee sign.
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

  /** Keeps an expired list while its issuer is in the chain: mbed TLS accepts any certificate for which it has none. */
  async #crls(chain: IssuerChain, usable: readonly CertifiedIssuer[], asking: ChainAsking): Promise<StoredCrl[]> {
    const read = (all: readonly Uint8Array[]): StoredCrl[] =>
      all.map((encoded) => ({ ...decodeCrlTwin(encoded), encoded }));
    const stored = (await this.#stored(CRLS_FILE, read)) ?? [];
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
    if (crls.length === 0 && stored.length === 0 && failures.length > 0) throw failures[0] as SwarmkeepError;
    for (const failure of failures) asking.onWarning(failure);
    const isStored = (crl: StoredCrl): boolean => stored.some(({ encoded }) => equalBytes(encoded, crl.encoded));
    if (!crls.every(isStored)) await this.#store(CRLS_FILE, crlsPem(crls));
    return crls;
  }

  #requestCrl(
    issuer: CertifiedIssuer,
    known: StoredCrl | undefined,
    signal: AbortSignal | undefined,
  ): Promise<StoredCrl> {
    const { mesh, clock, checks } = this.#context;
    const read = (encoded: Uint8Array): StoredCrl => {
      const trust = { issuers: [issuer], authority: meshAuthority(mesh.trust), groupKey: mesh.trust.keys.ed25519 };
      const { thisUpdate, nextUpdate, base } = verifyCrlTwin(encoded, trust, seconds(clock), checks.device).original;
      if (base !== undefined) throw new Refusal("wrong-kind", `the list contains only the changes since list ${base}`);
      if (known === undefined || thisUpdate >= known.thisUpdate) {
        const isKnown = known !== undefined && equalBytes(decodeCrlTwin(known.encoded).tbs, decodeCrlTwin(encoded).tbs);
        // Members may have different signatures of the same list, and each change makes servers reload.
        return isKnown ? known : { encoded, issuer: issuer.certificate.subject, thisUpdate, nextUpdate };
      }
      const seen = `that of ${when(known.thisUpdate)}, which was seen before`;
      throw new Refusal("head-rollback", `the revocation list of ${when(thisUpdate)} is older than ${seen}`);
    };
    return mesh.fetchFromMembers(crlTwinPath(issuer.number), read, signal, CRL_TWIN_LIMITS);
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
