/**
 * The client of a connection (docs/reference/routes.md). `ROUTE_TABLE` decides which clients reach a handler; handlers
 * use the functions here only to read the identity of their caller.
 */
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import type { GroupKeys } from "../../../base/crypto/outcome.js";
import type { Exchange, Peer, Route } from "../../../base/net/server.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { MeshContext } from "../mesh-context.js";
import type { SigningStatus } from "../signing-status.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";

export type Caller =
  | { readonly kind: "anyone" }
  | { readonly kind: "device"; readonly index: number; readonly by: "pre-shared-key" }
  /** `scope` is that of the certificate. */
  | { readonly kind: "device"; readonly index: number; readonly by: "certificate"; readonly scope: string }
  | {
      readonly kind: "validator";
      readonly account: string;
      /** The validator's registered TLS key as a DER SubjectPublicKeyInfo, 91 bytes. */
      readonly tlsKey: Uint8Array;
      /**
       * How the validator authenticated: with a committee-issued certificate or, until it has one, a self-signed one.
       */
      readonly by: "certificate" | "identity-key";
    };

/** Inputs for checking callers. */
export interface ObservedLedger extends Pick<SigningStatus, "projection" | "finalised"> {
  /** The keys in office; undefined until they were read. */
  committee: { readonly generation: number; readonly keys: Pick<GroupKeys, "bls" | "ed25519"> } | undefined;
}

export interface CallerOptions {
  readonly context: MeshContext;
  readonly ledger: ObservedLedger;
  readonly signatures: DeviceSignatures;
  readonly nowSeconds: () => number;
}

/** A route whose handler gets the caller. */
export interface CalledRoute extends Omit<Route, "handle" | "admit"> {
  readonly admit?: (peer: Peer, caller: Caller) => void;
  /** Called instead of `handle` if the client's certificate is refused. */
  readonly onRefused?: (error: unknown, exchange: Exchange) => void;
  handle(exchange: Exchange, caller: Caller): ReturnType<Route["handle"]>;
}

type ValidatorCaller = Extract<Caller, { kind: "validator" }>;
export type CertifiedDevice = Extract<Caller, { kind: "device"; by: "certificate" }>;

/** Returns the caller if it authenticated as a validator. @throws SwarmkeepError `not-a-validator` */
export function expectValidator(caller: Caller): ValidatorCaller {
  if (caller.kind === "validator") return caller;
  throw new SwarmkeepError(
    "this request is for validators only, but the client's TLS key does not belong to a current validator",
    {
      kind: "refused",
      code: "not-a-validator",
      advice: "Connect with the TLS key in the registry, as a validator that has a seat or can be drawn.",
    },
  );
}

/**
 * Checks that the seat in a request is that of its caller.
 * @throws SwarmkeepError `not-a-validator`, `not-a-member`, and errors of `SigningStatus.inOffice`
 */
export function expectMember(caller: Caller, signingStatus: SigningStatus, seat: number): ValidatorCaller {
  const validator = expectValidator(caller);
  const account = signingStatus.inOffice().committee.accounts.get(seat);
  if (account?.toLowerCase() === validator.account.toLowerCase()) return validator;
  throw new SwarmkeepError(`seat ${seat} does not belong to the requesting validator ${validator.account}`, {
    kind: "refused",
    code: "not-a-member",
    advice: "Send the request as a member of the committee in office, for your own seat.",
    details: { seat, account: validator.account },
  });
}

/** Returns the caller if it authenticated with a device certificate. @throws SwarmkeepError `certificate-needed` */
export function expectCertifiedDevice(caller: Caller): CertifiedDevice {
  if (caller.kind === "device" && caller.by === "certificate") return caller;
  throw new SwarmkeepError("this request requires a device certificate in the TLS handshake", {
    kind: "refused",
    code: "certificate-needed",
    advice: "Enrol the device with an X.509 certificate, and connect with it.",
  });
}

/**
 * Checks that the revocation list by which devices are identified is within the freshness limit. Call it before a device
 * gets a secret, or the use of a key, from a process that goes on serving while it cannot read the ledger.
 * @throws SwarmkeepError `ledger-away`
 */
export function expectRecentRevocations({ ledger: { finalised, projection }, nowSeconds }: CallerOptions): void {
  const limit = (projection.genesis ? freshnessSeconds(projection.genesis.parameters) : Infinity) + CLOCK_SKEW_SECONDS;
  const age = nowSeconds() - (finalised?.timestamp ?? 0);
  if (age <= limit) return;
  throw new SwarmkeepError(`this server's revocation list is ${age} s old, but the limit is ${limit} s`, {
    kind: "network",
    code: "ledger-away",
    advice: "Use another server, or try again when this one has a correct clock and can read the ledger.",
  });
}

/** Returns the client's TLS certificate, which is required. @throws SwarmkeepError `client-key-needed` */
export function expectClientKey(certificate: Uint8Array | undefined): Uint8Array {
  if (certificate !== undefined) return certificate;
  throw new SwarmkeepError("a custodian requires a client certificate in the TLS handshake", {
    kind: "refused",
    code: "client-key-needed",
    advice: "Connect with a client certificate; a self-signed one will do.",
  });
}

/** Returns how the caller has proven its identity, for metrics. */
export function waysOf(caller: Caller): string {
  return caller.kind === "anyone" ? "anyone" : `${caller.kind}-by-${caller.by}`;
}
