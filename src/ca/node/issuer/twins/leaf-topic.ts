/**
 * The checks of each member before it signs the twin of a certificate (docs/protocol.md, section 27.5). It judges the
 * original itself and takes nothing from the owner but whether a member's twin keeps its IP addresses.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../../base/collections/bounded-map.js";
import { fromHex0x, toHex0x } from "../../../../base/encoding/hex.js";
import { addressText } from "../../../../base/encoding/ip-address.js";
import { isPermittedBy } from "../../../../base/encoding/x509/x509-root-use.js";
import { equalBytes } from "../../../../base/crypto/bytes.js";
import { subjectPublicKeyInfo } from "../../../../base/encoding/public-key-info.js";
import { expectToken } from "../../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../../base/net/token-buckets.js";
import { CLOCK_SKEW_SECONDS } from "../../../../base/statements/cose.js";
import { refused } from "../../../../base/statements/errors.js";
import { when } from "../../../../base/statements/time.js";
import { checkGeneration } from "../../../../committee/core/succession.js";
import { checkValidity } from "../../../core/certificate.js";
import { expectDevice } from "../../../core/issuance-rules.js";
import { type CertifiedIssuer, leafIssuer } from "../../../core/issuer/chain.js";
import { nameRefused } from "../../../core/names/name-grants.js";
import { decodeLeafOrder } from "../../../core/issuer/twin-api.js";
import { type MeshLeaf, decodeOriginal, twinToSign } from "../../../core/issuer/twin.js";
import { checkSignedBySwarm } from "../../../core/x509/x509-authority.js";
import { type IssuingOptions, issuanceLedger } from "../../issuing/issuing.js";
import type { ChainStore } from "../chain-store.js";
import type { FleetIssuers } from "../fleet-issuers.js";
import type { IssuerTopic } from "../signing.js";

/**
 * Rate limit of orders for one serial, for each owner: a common one would let a member use up that of a device. The
 * burst allows the f + 1 attempts of a signature in the largest committee, twice.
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
  /** By generation and content. */
  readonly #verified = new BoundedMap<string, MeshLeaf>(VERIFIED);
  readonly #orders: TokenBuckets;

  constructor(options: OriginalsOptions) {
    this.#options = options;
    this.#orders = new TokenBuckets({ ...ORDERS, now: () => 1000 * options.nowSeconds() });
  }

  /**
   * Returns a certificate that may have a twin now. Replaced group keys have no time of grace here: a twin would carry
   * their signature beyond it.
   * @throws Refusal `malformed`, `wrong-kind`, `generation-old`, `generation-unknown`, `bad-signature`, `not-yet-valid` or
   * `expired`; SwarmkeepError `unknown-device`, `revoked`, `on-hold`, `not-a-validator`, and those of `inOffice`
   */
  async judge(encoded: Uint8Array): Promise<MeshLeaf> {
    const { signingStatus, prover, checks, nowSeconds } = this.#options;
    const { committee, projection, finalised } = signingStatus.inOffice();
    const original = this.#verified.remember(`${committee.generation} ${bytesToHex(sha256(encoded))}`, () => {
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
    // Members are on no CRL: the registry ends their certificates.
    const account = toHex0x(holder.account);
    const { state, contact } = projection.member(account) ?? {};
    const pin = sha256(subjectPublicKeyInfo(leaf.key));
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
    const { certificate, ...names } = decodeLeafOrder(request);
    const now = nowSeconds();
    const inCharge = leafIssuer(chain.current() ?? { issuers: [] }, issuer.generation, now);
    if (issuer.number !== inCharge?.number && issuer.leavesFrom > now + CLOCK_SKEW_SECONDS) {
      throw refused(
        "issuer-not-begun",
        `P-256 issuer ${issuer.number} signs only revocation lists until ${when(issuer.leavesFrom)}`,
        "Order the twin under the previous issuer.",
      );
    }
    const original = await this.judge(certificate);
    expectPermittedNames(original, issuer);
    const serial = bytesToHex(original.leaf.serial);
    expectToken(this.#orders.take(`${owner} ${serial}`), `of seat ${owner} for a twin of serial ${serial}`);
    if (names.uriName === this.keepsUriName(original)) {
      const { holder, leaf } = original;
      const tbs = twinToSign(original, issuer, names);
      if (holder.kind !== "member") issued.certificates.mark(holder.index, { ...leaf, way: "twin" });
      return tbs;
    }
    void replication.refresh();
    throw refused(
      "uri-name-differs",
      `the order of a twin for serial ${serial} differs in the URI name from the fleet's choice that this member has`,
      "Try again in a moment: members now compare the choices that they have.",
    );
  };
}

/** The second root signs own names after the first, perhaps days later. Until then TLS software would refuse the twin. */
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
