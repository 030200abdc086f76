/** ACME on a validator (docs/protocol.md, section 23): its proofs and signatures for members, and its own directory. */
import { setMaxListeners } from "node:events";

import type { Bls } from "../../../base/crypto/bls.js";
import { keyIdentifier } from "../../../base/encoding/x509/x509.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { Route } from "../../../base/net/server.js";
import { capsuleIdentity, decodeAcmeOpening } from "../../core/acme/credential.js";
import type { PartialAnswer } from "../../../committee/core/api.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import type { SwarmkeepError } from "../../../base/statements/errors.js";
import {
  type Caller,
  type InOfficeParts,
  type MemberChannel,
  expectMember,
  registeredPeers,
} from "../../../committee/node/published.js";
import { neededAuthority } from "../issuing/authority.js";
import type { IssuingOptions } from "../issuing/issuing.js";
import type { RevokingOptions } from "../revocation/revoking.js";
import { Bindings } from "./bindings.js";
import { OrderingPlace } from "./place.js";
import { ChallengeVerifier } from "./challenges.js";
import { Ordering } from "./ordering.js";
import { Proofs } from "./proofs.js";
import { revokeServer } from "./revoking.js";
import { acmeRoutes } from "./routes.js";
import { type AcmeSettings, parseAcmeSettings } from "./settings.js";

export interface AcmeServiceOptions extends IssuingOptions {
  readonly settings: AcmeSettings;
  readonly revoking: RevokingOptions & { readonly bls: Bls };
  readonly office: () => InOfficeParts;
  readonly clock: Clock;
  readonly channel: MemberChannel;
}

export class AcmeService {
  readonly proofs: Proofs;
  readonly #options: AcmeServiceOptions;
  readonly #stop = new AbortController();
  #base: (() => string) | undefined;

  constructor(options: AcmeServiceOptions) {
    const verifier = new ChallengeVerifier(parseAcmeSettings(options.settings));
    this.proofs = new Proofs({ ...options, verifier });
    this.#options = options;
    // Every order that waits listens to it.
    setMaxListeners(0, this.#stop.signal);
  }

  /** `https://host:port` of the port with these routes. @throws HttpError `acme-off` (404) */
  get place(): string {
    if (this.#base !== undefined) return this.#base();
    throw new HttpError("this validator does not serve ACME", {
      status: 404,
      kind: "usage",
      code: "acme-off",
      advice: "Ask another validator, or have its operator set --est-listen.",
    });
  }

  /**
   * Returns this member's part of the signature that opens the capsule of a credential. Only members get it: any account can be a candidate.
   * @throws Refusal `malformed`; SwarmkeepError as `expectMember`
   */
  openCapsule(body: Uint8Array, caller: Caller): PartialAnswer {
    const { signingStatus } = this.#options;
    const { seat, capsule } = decodeAcmeOpening(body);
    expectMember(caller, signingStatus, seat);
    return signingStatus.inOffice().signer.partial(capsuleIdentity(capsule));
  }

  /** @param base `https://host:port` of the port with these routes */
  routes(base: () => string, explain: (error: unknown) => SwarmkeepError | undefined): Route[] {
    const { context, signingStatus, channel, nowSeconds, office, revoking } = this.#options;
    const checks = () => this.proofs.checks;
    const place = new OrderingPlace({
      isInOffice: () => signingStatus.signer !== undefined,
      members: () =>
        registeredPeers(signingStatus.projection, signingStatus.committee?.accounts ?? new Map(), undefined, channel),
      nowSeconds,
    });
    this.#base = base;
    return acmeRoutes({
      meshId: context.meshId,
      base,
      orderingAt: () => place.find(base()),
      checks,
      bindings: new Bindings({ checks, office, bls: revoking.bls, signal: this.#stop.signal }),
      ordering: new Ordering({ ...this.#options, proofs: this.proofs }),
      chain: () => {
        const { committee, projection } = signingStatus.inOffice();
        return [neededAuthority(projection, committee.generation).crossCertificate];
      },
      revoke: (request, signal) => revokeServer(this.#options.revoking, this.#options.office(), request, signal),
      keyId: () => keyIdentifier({ type: KEY_TYPE.ed25519, bytes: signingStatus.inOffice().committee.keys.ed25519 }),
      explain,
      signal: this.#stop.signal,
    });
  }

  close(): void {
    this.#stop.abort(new Error("the validator stops"));
  }
}
