/**
 * The checks that each member makes before it signs the twin of a certificate (docs/protocol/issuer.md, section 5).
 * Each member verifies the Ed25519 original itself. The coordinating member ("owner") decides only whether the twin of
 * a member's or a device's certificate keeps its IP addresses.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { addressText } from "../../../base/encoding/ip-address.js";
import { isPermittedBy } from "../../../base/encoding/x509/x509-root-use.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { subjectPublicKeyInfo } from "../../../base/encoding/public-key-info.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import { checkGeneration } from "../../../committee/core/succession.js";
import { checkValidity } from "../../../ca/core/certificate.js";
import { expectDevice } from "../../../ca/core/issuance-rules.js";
import { type CertifiedIssuer, leafIssuer } from "../../core/chain.js";
import { nameRefused } from "../../../ca/core/names/name-grants.js";
import { decodeLeafTwinRequest } from "../../core/twin-api.js";
import { outlasts, twinToSign } from "../../core/twin.js";
import { type MeshLeaf, decodeOriginal } from "../../../ca/core/x509/twin-original.js";
import { checkSignedBySwarm } from "../../../ca/core/x509/x509-authority.js";
import { type IssuingOptions, issuanceLedger } from "../../../ca/node/issuing/issuing.js";
import type { ChainStore } from "../chain-store.js";
import type { FleetIssuers } from "../fleet-issuers.js";
import type { IssuerTopic } from "../signing.js";

/**
 * Rate limit of signing requests for each serial and owner. With a limit shared by all owners, one member could block a
 * device. The burst allows twice the f + 1 attempts that a signature may need in the largest committee.
 */
const ORDERS = { perSecond: 0.2, burst: 24, maximumKeys: 100_000 } as const;
/** Number of verified originals that are kept for further attempts and repeated requests. */
const VERIFIED = 1_024;

export interface OriginalsOptions extends Pick<
  IssuingOptions,
  "signingStatus" | "replication" | "issued" | "prover" | "checks" | "nowSeconds"
> {
  readonly chain: Pick<ChainStore, "current">;
  readonly fleets: Pick<FleetIssuers, "ofDevice">;
}

export class Originals {
  readonly #options: OriginalsOptions;
  /** Originals with a verified signature, by key generation and certificate hash. */
  readonly #verified = new BoundedMap<string, MeshLeaf>(VERIFIED);
  /**
   * The issuer of whose twin the record already has a mark, by original. This saves repeated writes: the owner runs
   * these checks twice, and every signer runs them again for a retry.
   */
  readonly #marked = new WeakMap<MeshLeaf, number>();
  readonly #orders: TokenBuckets;

  constructor(options: OriginalsOptions) {
    this.#options = options;
    this.#orders = new TokenBuckets({ ...ORDERS, now: () => 1000 * options.nowSeconds() });
  }

  /**
   * Verifies that a certificate may receive a twin now, and returns it decoded. Certificates under replaced group keys
   * are rejected even during their grace period, because the twin would remain valid after that period.
   * @throws Refusal `malformed`, `wrong-kind`, `generation-old`, `generation-unknown`, `bad-signature`, `not-yet-valid`
   *   or `expired`; SwarmkeepError `unknown-device`, `revoked`, `on-hold`, `not-a-validator`, and the errors of
   *   `inOffice`
   */
  async judge(encoded: Uint8Array): Promise<MeshLeaf> {
    const { signingStatus, prover, checks, nowSeconds } = this.#options;
    const { committee, projection, finalised } = signingStatus.inOffice();
    const original = this.#verified.remember(`${committee.generation} ${bytesToHex(nativeSha256(encoded))}`, () => {
      const decoded = decodeOriginal(encoded);
      checkGeneration(decoded.generation, committee.generation);
      checkSignedBySwarm(decoded.x509, committee.keys.ed25519, checks.device, "certificate");
      return decoded;
    });
    const { holder, leaf } = original;
    checkValidity(leaf, nowSeconds());
    if (holder.kind !== "member") {
      expectDevice(issuanceLedger(projection, finalised), holder.index);
      await prover.prove(holder.index, finalised);
      return original;
    }
    // CRLs do not list members' certificates, so the validator registry decides whether this one is still valid.
    const account = toHex0x(holder.account);
    const { state, contact } = projection.member(account) ?? {};
    const pin = nativeSha256(subjectPublicKeyInfo(leaf.key));
    if (state === "active" && contact !== undefined && equalBytes(fromHex0x(contact.tlsPin), pin)) return original;
    throw refused(
      "not-a-validator",
      `the registry has no active validator ${account} with the key of this certificate`,
      "Send a certificate for the registered TLS key.",
      { account },
    );
  }

  /** Returns whether a certificate's twin keeps the URI name, by this member's view of the fleet's choice. */
  keepsUriName({ holder }: MeshLeaf): boolean {
    return holder.kind === "device" && this.#options.fleets.ofDevice(holder.index)?.uriName === true;
  }

  readonly topic: IssuerTopic = async (request, issuer, owner) => {
    const { chain, replication, issued, nowSeconds } = this.#options;
    const { certificate, ...names } = decodeLeafTwinRequest(request);
    const now = nowSeconds();
    const inCharge = leafIssuer(chain.current() ?? { issuers: [] }, issuer.generation, now);
    if (issuer.number !== inCharge?.number && issuer.leavesFrom > now + CLOCK_SKEW_SECONDS) {
      throw refused(
        "issuer-not-begun",
        `P-256 issuer ${issuer.number} signs only revocation lists until ${when(issuer.leavesFrom)}`,
        "Request the twin (the P-256 certificate) from the previous issuer.",
      );
    }
    const original = await this.judge(certificate);
    expectPermittedNames(original, issuer);
    const serial = bytesToHex(original.leaf.serial);
    expectToken(this.#orders.take(`${owner} ${serial}`), `of seat ${owner} for a twin of serial ${serial}`);
    if (names.uriName === this.keepsUriName(original)) {
      const { holder, leaf } = original;
      const tbs = twinToSign(original, issuer, names);
      if (holder.kind !== "member" && this.#marked.get(original) !== issuer.number) {
        this.#marked.set(original, issuer.number);
        // Reports need the end of an issuer that the original outlasts, and that of each later one.
        const needsEnd = outlasts(original, issuer) || issuer.leavesFrom > leaf.notBefore;
        issued.certificates.mark(
          holder.index,
          { ...leaf, way: "twin" },
          needsEnd ? issuer.certificate.notAfter + 1 : undefined,
        );
      }
      return tbs;
    }
    void replication.refresh();
    throw refused(
      "uri-name-differs",
      `the signing request for the P-256 twin of serial ${serial} differs in the URI name from this member's copy of the fleet's settings`,
      "Try again in a moment: the members are synchronising the fleet's settings.",
    );
  };
}

/**
 * Rejects names outside the issuer's name constraints, since TLS software would reject such a twin. The P-256 root may
 * permit a fleet's own names days after the mesh's first root has done so.
 */
function expectPermittedNames({ holder, leaf }: MeshLeaf, { number, certificate }: CertifiedIssuer): void {
  if (holder.kind === "member") return;
  const name = [...leaf.names.dns, ...leaf.names.ip.map(addressText)].find((one) => !isPermittedBy(certificate, one));
  if (name === undefined) return;
  throw nameRefused(
    name,
    `it is outside the name constraints of P-256 issuer ${number}`,
    "The founder can repeat `swarmkeep mesh names permit`, which certifies that issuer again.",
  );
}
