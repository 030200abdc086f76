/**
 * The join token: a device's provisioning file and its one-time code in one line (docs/protocol/agent.md). It has all
 * pins of a delivery, so the device fetches only a trust bundle, and needs no registrar.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, nullable, text, tuple, uint, uint64 } from "../../../base/encoding/reader.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { isScope } from "../../../base/statements/scope.js";
import type { GenerationTrust } from "../../../committee/core/succession.js";
import { indexInCode } from "../../core/first-boot.js";
import { checkManifest } from "../../core/manifest.js";
import { enrolmentValue, readEnrolment } from "../../core/request.js";
import type { Provisioning } from "./provisioning.js";

/** Lets scanners for leaked secrets recognise a token. The digit is the format. */
export const PREFIX = "skjoin1_";
const TOKENS = /skjoin1_[\w.]*/g;
export const CHECK_DIGITS = 8;
export const TOKEN_LIMITS = { characters: 12_000, addresses: 24, serialNumber: 256 } as const;

export interface JoinToken {
  readonly serialNumber: string;
  /** Seconds since 1970. */
  readonly issued: number;
  /** Null for a device whose public key is in the manifest: that key is its proof. */
  readonly code: { readonly characters: string; readonly expires: number } | null;
  /** With a code, `enrolment` has the batch's first leaf, as in first-boot.json. */
  readonly provisioning: Provisioning & { readonly groupKeys: GenerationTrust };
}

export function isTokenSerial(serial: string): boolean {
  return serial !== "" && serial.length <= TOKEN_LIMITS.serialNumber && !/[\r\n]/.test(serial);
}

const checkDigits = (body: string): string => bytesToHex(sha256(utf8ToBytes(body))).slice(0, CHECK_DIGITS);

/** Without hyphens, a search for a serial number such as `SN-1` never matches another device's token. */
export const toTokenText = (content: Uint8Array): string =>
  Buffer.from(content).toString("base64url").replaceAll("-", ".");
export const fromTokenText = (written: string): Uint8Array => Buffer.from(written.replaceAll(".", "-"), "base64url");

export function encodeJoinToken({ serialNumber, issued, code, provisioning: own }: JoinToken): string {
  const { generation, keys, former } = own.groupKeys;
  // token-outline.ts reads some of these fields by their position.
  const content = encodeCbor([
    serialNumber,
    issued,
    code && [code.characters, code.expires],
    own.index,
    enrolmentValue(own.enrolment),
    own.scope,
    own.lifetimeSeconds,
    own.periodSeconds,
    // Lasting names come last, and must stay.
    own.validators.slice(-TOKEN_LIMITS.addresses),
    own.meshId,
    own.chainId,
    own.anchor,
    own.registry ?? null,
    own.revocationList ?? null,
    own.rootFingerprint,
    own.laterRoot ?? null,
    generation,
    [keys.bls, keys.ed25519],
    former ? [[former.keys.bls, former.keys.ed25519], former.since] : null,
  ]);
  const body = PREFIX + toTokenText(content);
  return body + checkDigits(body);
}

const readTime = uint(2 ** 40);
const readKeys = tuple({ bls: bytes(48), ed25519: bytes(32) });
const readFields = tuple({
  serialNumber: text("a serial number", isTokenSerial),
  issued: readTime,
  code: nullable(tuple({ characters: text("a code", (one) => indexInCode(one) !== undefined), expires: readTime })),
  index: uint(),
  enrolment: readEnrolment,
  scope: text("a scope", isScope),
  lifetimeSeconds: uint(0xffff_ffff),
  periodSeconds: uint(0xffff_ffff),
  validators: list(
    text("an address", (one) => one !== ""),
    0,
    TOKEN_LIMITS.addresses,
  ),
  meshId: bytes(32),
  chainId: uint64,
  anchor: bytes(20),
  registry: nullable(bytes(20)),
  revocationList: nullable(bytes(20)),
  rootFingerprint: bytes(32),
  laterRoot: nullable(bytes(32)),
  generation: uint(),
  keys: readKeys,
  former: nullable(tuple({ keys: readKeys, since: readTime })),
});

/** Decodes the CBOR within a token. @throws Refusal `malformed`, `not-listed` */
export function decodeTokenContent(content: Uint8Array): JoinToken {
  const fields = readFields(decodeCbor(content, "token"), "token");
  const { serialNumber, issued, code, generation, keys, former, registry, revocationList, laterRoot, ...rest } = fields;
  const { index, enrolment, lifetimeSeconds, periodSeconds } = rest;
  if (lifetimeSeconds === 0 || periodSeconds === 0) throw malformed("token", "has a lifetime or a period of 0 s");
  checkManifest({ ...enrolment, index: code === null ? index : enrolment.base }, enrolment);
  const provisioning: JoinToken["provisioning"] = {
    ...rest,
    ...(registry && { registry }),
    ...(revocationList && { revocationList }),
    ...(laterRoot && { laterRoot }),
    ...(code && { firstBoot: true }),
    joinMethod: "identity-key",
    groupKeys: { generation, keys, ...(former && { former: { ...former, generation: generation - 1 } }) },
  };
  return { serialNumber, issued, code, provisioning };
}

/**
 * Decodes the only token in a text, such as a cell or a row of tokens.csv. Errors never quote the text, which is secret.
 * @throws SwarmkeepError `bad-join-token`, `join-token-cut`
 */
export function decodeJoinToken(given: string): JoinToken {
  if (typeof given !== "string") throw badToken("it is not a text");
  const [token, ...others] = given.match(TOKENS) ?? [];
  if (token === undefined) throw badToken(given.trim() === "" ? "it is empty" : `it does not begin with ${PREFIX}`);
  if (others.length > 0) throw badToken(`it has the tokens of ${others.length + 1} devices`);
  if (token.length > TOKEN_LIMITS.characters) throw badToken(`it has more than ${TOKEN_LIMITS.characters} characters`);
  const body = token.slice(0, -CHECK_DIGITS);
  if (body + checkDigits(body) !== token) {
    throw new SwarmkeepError(`the join token is cut or mistyped: its ${token.length} characters fail the checksum`, {
      kind: "usage",
      code: "join-token-cut",
      advice: "Copy the whole token again, as one line.",
    });
  }
  try {
    return decodeTokenContent(new Uint8Array(fromTokenText(body.slice(PREFIX.length))));
  } catch (error) {
    throw error instanceof Refusal ? badToken("its content is malformed") : error;
  }
}

function badToken(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the input is not a valid join token: ${problem}`, {
    kind: "usage",
    code: "bad-join-token",
    advice: "Give this device's token, from the file that `swarmkeep fleet add` wrote.",
  });
}
