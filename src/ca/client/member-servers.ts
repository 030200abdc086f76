/**
 * Verifies that a server is the expected member (docs/protocol/http.md, section 1). Its TLS key must match the pin in
 * the registry or the committee list, and its certificate must be issued by the committee for its account; a
 * self-issued certificate is accepted only until the member first had one from the committee.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { isReplaced } from "../../committee/core/succession.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { type MemberCertificate, type X509Trust, decodeMemberCertificate, trusted } from "../core/x509/x509-leaf.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

/** Code of the error about a member that shows a self-issued certificate instead of the committee's. */
export const NOT_CERTIFIED = "not-certified";

/**
 * Checks the certificate (DER) that a server shows for its pinned key. @throws Refusal; SwarmkeepError `not-certified`,
 * `wrong-member`
 */
export type ServerJudge = (certificate: Uint8Array) => void;

export interface MemberServersOptions {
  /** Undefined before there are group keys: then no member can have a certificate, and the pin alone decides. */
  readonly trust: () => X509Trust | undefined;
  readonly nowSeconds: () => number;
  readonly signatures: DeviceSignatures;
  /**
   * Whether a member may use a self-issued certificate again after its certificate expired or was signed by replaced
   * keys. Members must allow this among themselves, or a committee that could not sign for a day, or that recovered,
   * could not certify itself again. Other clients wait until it has.
   */
  readonly bareAfterEnd: boolean;
  /** Accounts, in hexadecimal digits, that showed a certificate to an earlier process. */
  readonly certified?: Iterable<string>;
  /** Called when an account shows a certificate for the first time. */
  readonly onCertified?: (account: string) => void;
}

/** A certificate that a member has shown. */
interface Seen {
  /** Generation of the keys that signed it: after their replacement, a self-issued certificate is accepted again. */
  readonly generation: number;
  /** Seconds since 1970, after which a self-issued certificate is accepted again. */
  readonly until: number;
}

/** A self-issued certificate is never accepted again. */
const FOR_EVER: Seen = { generation: Infinity, until: Infinity };

/** A certificate of the committee whose signature was verified. */
interface Verified {
  readonly encoded: Uint8Array;
  readonly certificate: MemberCertificate;
  readonly groupKey: Uint8Array;
}

/** Cache size: enough for the members of two committees of the maximum size. */
const REMEMBERED = 64;

export class MemberServers {
  readonly #options: MemberServersOptions;
  /** The members that have presented a committee-issued certificate, by account. */
  readonly #certified: Map<string, Seen>;
  /** The last certificate of each account, which it shows on many connections. */
  readonly #verified = new BoundedMap<string, Verified>(REMEMBERED);

  constructor(options: MemberServersOptions) {
    this.#options = options;
    this.#certified = new Map([...(options.certified ?? [])].map((account) => [account, FOR_EVER]));
  }

  /** @param account expected account of the server, 20 bytes */
  judgeOf(account: Uint8Array): ServerJudge {
    return (certificate) => this.#judge(account, certificate);
  }

  #judge(account: Uint8Array, encoded: Uint8Array): void {
    const { trust, nowSeconds, bareAfterEnd, onCertified } = this.#options;
    const keys = trust();
    if (keys === undefined) return;
    const name = bytesToHex(account);
    const now = nowSeconds();
    const last = this.#verified.get(name);
    const known = last !== undefined && equalBytes(last.encoded, encoded) ? last : undefined;
    const { issuer, subject } = known?.certificate.x509 ?? decodeX509Certificate(encoded, "server");
    if (equalBytes(issuer, subject)) {
      const seen = this.#certified.get(name);
      if (seen === undefined || now >= seen.until || isReplaced(seen.generation, keys, now)) return;
      throw refused(
        NOT_CERTIFIED,
        `0x${name} shows a self-issued certificate, although it has had one from the committee`,
        name,
      );
    }
    const shown = this.#verify(name, known ?? { encoded: Uint8Array.from(encoded) }, keys, now);
    if (!equalBytes(shown.account, account)) {
      const found = bytesToHex(shown.account);
      throw refused("wrong-member", `the server shows the certificate of 0x${found} instead of 0x${name}`, name);
    }
    const isFirst = !this.#certified.has(name);
    const { generation, expires } = shown;
    // Allow a margin: a member falls back to its self-issued certificate shortly before the expiry, by its own clock.
    this.#certified.set(name, bareAfterEnd ? { generation, until: expires - 2 * CLOCK_SKEW_SECONDS } : FOR_EVER);
    if (isFirst) onCertified?.(name);
  }

  /**
   * Verifies a member's certificate. For a cached one, skips decoding and, under the same key, the signature check.
   * @throws Refusal
   */
  #verify(
    name: string,
    known: Partial<Verified> & Pick<Verified, "encoded">,
    keys: X509Trust,
    now: number,
  ): MemberCertificate {
    const { signatures } = this.#options;
    const { encoded, certificate = decodeMemberCertificate(encoded) } = known;
    return trusted(certificate, keys, now, {
      ...signatures,
      verifyEd25519: (groupKey, message, signature) => {
        if (known.groupKey !== undefined && equalBytes(known.groupKey, groupKey)) return true;
        const isValid = signatures.verifyEd25519(groupKey, message, signature);
        if (isValid) this.#verified.set(name, { encoded, certificate, groupKey: Uint8Array.from(groupKey) });
        return isValid;
      },
    });
  }
}

function refused(code: string, message: string, account: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "refused",
    code,
    advice: "Ask another member, or try again when this one has renewed its certificate.",
    details: { account: `0x${account}` },
  });
}
