/**
 * ACME on a validator (docs/protocol/acme.md): its proofs and signatures for members, and its own
 * directory.
 */
import { setMaxListeners } from "node:events";

import { keyIdentifier } from "../../base/encoding/x509/x509.js";
import { HttpError } from "../../base/net/error-body.js";
import type { Route } from "../../base/net/server.js";
import { capsuleIdentity, decodeAcmeOpening } from "../core/credential.js";
import { decodeServerCertificate } from "../../ca/core/x509/server-certificate.js";
import type { PartialAnswer } from "../../committee/core/api.js";
import type { Clock } from "../../base/runtime/clock.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import {
  type Caller,
  type FrostTopic,
  type InOfficeParts,
  type MemberChannel,
  expectMember,
  registeredPeers,
} from "../../committee/node/published.js";
import { authorityEnd, neededAuthority } from "../../ca/node/issuing/authority.js";
import type { IssuingOptions } from "../../ca/node/issuing/issuing.js";
import type { IssuerName } from "../../ca/core/issuer-name.js";
import { TWIN_PATH } from "../../issuer/core/twin-api.js";
import { asX509Issuer } from "../../issuer/core/twin-frame.js";
import { certificatesAbove } from "../../ca/core/company/company-chain.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { type TwinOffer, type TwinSource, patientTwinOf } from "../../issuer/node/twins/twin-source.js";
import { Accounts } from "./accounts.js";
import { Bindings } from "./bindings.js";
import { OrderingServer } from "./place.js";
import { ChallengeVerifier } from "./challenges.js";
import { Ordering } from "./ordering.js";
import { type ProofOptions, Proofs } from "./proofs.js";
import type { AcmeRecords } from "./records/index.js";
import { Renewals } from "./renewals.js";
import { type ServerRevokingOptions, revocationTopic, revokeServer } from "./revoking.js";
import { type AcmeIssuer, type AcmeOptions, acmeRoutes } from "./routes.js";
import { type AcmeSettings, parseAcmeSettings } from "./settings.js";
import type { RootStore } from "../../ca/node/issuing/root-store.js";

export interface AcmeServiceOptions extends IssuingOptions, Pick<ProofOptions, "naming"> {
  readonly settings: AcmeSettings;
  readonly roots?: RootStore;
  readonly revoking: Omit<ServerRevokingOptions, "controls">;
  readonly office: () => InOfficeParts;
  readonly clock: Clock;
  readonly channel: MemberChannel;
  readonly records: AcmeRecords;
}

export class AcmeService {
  readonly proofs: Proofs;
  readonly #options: AcmeServiceOptions;
  readonly #stop = new AbortController();
  readonly #bases = new Map<IssuerName, () => string>();
  /** Shared by the directories of both issuers, with their limits. */
  #shared: Pick<AcmeOptions, "accounts" | "ordering" | "renewals"> | undefined;

  #offer: TwinOffer | undefined;

  constructor(options: AcmeServiceOptions) {
    const verifier = new ChallengeVerifier(parseAcmeSettings(options.settings));
    this.proofs = new Proofs({ ...options, verifier });
    this.#options = options;
    // Every waiting order adds a listener to this signal.
    setMaxListeners(0, this.#stop.signal);
  }

  /** `https://host:port` of an issuer's directory. @throws HttpError `acme-off` (404) */
  placeOf(issuer: IssuerName): string {
    const base = this.#bases.get(issuer);
    if (base !== undefined) return base();
    throw new HttpError("this validator does not serve ACME for this issuer", {
      status: 404,
      kind: "usage",
      code: "acme-off",
      advice: "Ask another validator, or have its operator set --est-listen, or --p256-listen for the P-256 issuer.",
    });
  }

  /**
   * Returns this member's partial signature for decrypting a credential's secret. Only members may request it, since
   * any account can become a candidate.
   * @throws Refusal `malformed`; SwarmkeepError as `expectMember`
   */
  openCapsule(body: Uint8Array, caller: Caller): PartialAnswer {
    const { signingStatus } = this.#options;
    const { seat, capsule } = decodeAcmeOpening(body);
    expectMember(caller, signingStatus, seat);
    return signingStatus.inOffice().signer.partial(capsuleIdentity(capsule));
  }

  /**
   * Returns the routes of one issuer's ACME directory.
   * @param base `https://host:port` of the port with these routes
   * @param twins for the directory of the P-256 issuer
   */
  routes(base: () => string, twins?: TwinSource): Route[] {
    const { signingStatus, channel, nowSeconds, office, revoking, records } = this.#options;
    const checks = () => this.proofs.checks;
    const place = new OrderingServer({
      path: (twins === undefined ? CA_PATH : TWIN_PATH).acmePlace,
      isInOffice: () => signingStatus.signer !== undefined,
      members: () =>
        registeredPeers(signingStatus.projection, signingStatus.committee?.accounts ?? new Map(), undefined, channel),
      nowSeconds,
    });
    this.#bases.set(twins === undefined ? "ed25519" : "p256", base);
    this.#shared ??= {
      accounts: new Accounts(records, new Bindings({ checks, office, bls: revoking.bls, signal: this.#stop.signal })),
      renewals: new Renewals({
        records,
        isRevoked: (serial) => revoking.revoked.has(serial),
        generation: () => signingStatus.committee?.generation,
        company: () => this.#options.roots?.companyHistory?.(),
      }),
      ordering: new Ordering({ ...this.#options, proofs: this.proofs }),
    };
    const issuer = twins === undefined ? this.#fleetsIssuer : twinIssuer(twins);
    return acmeRoutes({
      base,
      orderingAt: () => place.find(base()),
      nowSeconds,
      ...this.#shared,
      issuer: { ...issuer, chainOf: async (...given) => this.#toCompany(await issuer.chainOf(...given)) },
      revoke: (request, signal) => revokeServer(this.#revoking, this.#options.office(), request, signal),
      signal: this.#stop.signal,
    });
  }

  /** Extends a chain towards the company's root, if the mesh is under one. */
  #toCompany(chain: readonly Uint8Array[]): Uint8Array[] {
    const { roots, nowSeconds, checks } = this.#options;
    const issuer = chain.at(-1) as Uint8Array;
    return [...chain, ...certificatesAbove(roots?.company?.current(), issuer, nowSeconds(), checks.device)];
  }

  /** Signs the record of a revoked certificate on another member's request. */
  get revocationTopic(): FrostTopic {
    return revocationTopic(this.#revoking);
  }

  get #revoking(): ServerRevokingOptions {
    return { ...this.#options.revoking, controls: (account, names) => this.proofs.controls(account, names) };
  }

  /** Makes the main ACME directory issue from each fleet's default issuer. */
  offerTwins(offer: TwinOffer): void {
    this.#offer = offer;
  }

  get #fleetsIssuer(): AcmeIssuer {
    const group = this.#groupIssuer;
    const of = (index: number): AcmeIssuer =>
      this.#offer?.isDefault(index) === true ? twinIssuer(this.#offer.source) : group;
    return {
      keyId: (index) => (index === undefined ? group : of(index)).keyId(index),
      expires: (index) => of(index).expires(index),
      expectReady: (index) => of(index).expectReady?.(index),
      chainOf: (certificate, signal) => of(decodeServerCertificate(certificate).index).chainOf(certificate, signal),
    };
  }

  get #groupIssuer(): AcmeIssuer {
    const { signingStatus } = this.#options;
    return {
      keyId() {
        const { keys } = signingStatus.committee ?? signingStatus.inOffice().committee;
        return keyIdentifier({ type: KEY_TYPE.ed25519, bytes: keys.ed25519 });
      },
      expires: () => authorityEnd(signingStatus),
      chainOf: (certificate) => {
        const { committee, projection } = signingStatus.inOffice();
        const known = neededAuthority(projection, committee.generation);
        return [
          certificate,
          this.#options.roots?.crossFor(decodeServerCertificate(certificate).x509.notAfter, known) ??
            known.crossCertificate,
        ];
      },
    };
  }

  close(): void {
    this.#stop.abort(new Error("the validator stops"));
  }
}

function twinIssuer(twins: TwinSource): AcmeIssuer {
  return {
    keyId: () => asX509Issuer(twins.expectIssuer().issuer, undefined).keyId,
    expires: () => twins.expires(),
    expectReady: () => twins.expectReady(),
    chainOf: async (certificate, signal) => twins.chainOf(await patientTwinOf(twins, certificate, signal)),
  };
}
