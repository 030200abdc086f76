/** Ends the certificate of an EST client with its issuer (docs/protocol/est.md, section 4). */
import { refused } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { certificateSerial } from "../../ca/core/certificate.js";
import type { TwinSource } from "../../issuer/node/twins/twin-source.js";
import { authorityEnd } from "../../ca/node/issuing/authority.js";
import type { CertificateSlot } from "../../ca/node/issuing/certificate-slot.js";
import type { IssuingOptions } from "../../ca/node/issuing/issuing.js";
import { certificateOf, hexOf } from "../../ca/record/entries.js";

type Options = Pick<IssuingOptions, "signingStatus" | "issued" | "context">;

/** An end is the first second after the validity of an issuer's certificate. */
export class IssuerEnds {
  /** Set once the validator has opened the P-256 issuer. */
  twins: Pick<TwinSource, "issuerEnds"> | undefined;
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  /** The end of the Ed25519 issuer. */
  get ofAuthority(): number {
    return authorityEnd(this.#options.signingStatus);
  }

  /** Keeps the contacted member from choosing a lifetime. @throws SwarmkeepError `statement-unknown` */
  expectKnown(end: number | undefined): void {
    if (end === undefined || this.#isKnown(end)) return;
    throw refused(
      "statement-unknown",
      `this member knows no issuer that ends at ${when(end)}`,
      "Try again in a moment.",
    );
  }

  /** Returns the end for a slot. A recorded certificate keeps its own, so that a repeat for the other issuer matches it. */
  at(index: number, { period, k, notBefore }: CertificateSlot, wanted: number | undefined): number | undefined {
    const { issued, context } = this.#options;
    const begun = issued.certificates
      .ofDevice(index)
      .map(certificateOf)
      .filter((one) => one.notBefore === notBefore);
    const earlier = begun.find(
      ({ serial }) => serial === hexOf(certificateSerial({ meshId: context.meshId, index, period, k })),
    );
    if (earlier === undefined) return wanted;
    return this.#isKnown(earlier.expires) ? earlier.expires : undefined;
  }

  #isKnown(end: number): boolean {
    return end === this.ofAuthority || this.twins?.issuerEnds().includes(end) === true;
  }
}
