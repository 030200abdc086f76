/** The result of TPM2_Quote ("Trusted Platform Module Library", part 3, section 18.4), with the values of the registers in it. */
import { createHash } from "node:crypto";

import { concatBytes, equalBytes } from "../../../base/crypto/bytes.js";
import { EvidenceError } from "../errors.js";
import { isSignedBy } from "../keys.js";
import { BANKS, BANK_BYTES, type Bank, PREFERRED_BANKS, REGISTERS } from "./banks.js";
import { type TpmKey, known, parsePublicArea, parseTpmSignature, readAttest } from "./structures.js";

export interface SignedQuote {
  /** TPMS_ATTEST. */
  readonly quote: Uint8Array;
  /** TPMT_SIGNATURE. */
  readonly signature: Uint8Array;
  /** TPM2B_PUBLIC of the attestation key. */
  readonly key: Uint8Array;
  /** Values of the quoted registers: bank by bank as in the quote, each in ascending order. */
  readonly registers: readonly Uint8Array[];
}

export interface Quote {
  readonly nonce: Uint8Array;
  /** The quoted registers, in the order of `SignedQuote.registers`. */
  readonly selected: readonly { readonly bank: Bank; readonly number: number }[];
  readonly digest: Uint8Array;
}

/** Parses TPMS_ATTEST of a quote. @throws Refusal `malformed`; EvidenceError `evidence-unsupported` */
export function parseQuote(encoded: Uint8Array): Quote {
  const field = "evidence.quote";
  const { nonce, reader } = readAttest(encoded, "a quote", field);
  const banks = reader.u32("the number of banks");
  if (banks > BANKS.size) throw reader.problem(`is over ${banks} banks of registers, above the limit of ${BANKS.size}`);
  const seen = new Set<Bank>();
  const selected = Array.from({ length: banks }, () => {
    const bank = known(BANKS, reader.u16("the bank"), field, "bank of registers");
    if (seen.has(bank)) throw reader.problem(`selects the bank of ${bank} twice`);
    seen.add(bank);
    const bits = reader.bytes(reader.u8("the length of the selection"), "the selection of registers");
    return Array.from({ length: 8 * bits.length }, (_, number) => ({ bank, number })).filter(
      ({ number }) => (((bits[number >> 3] as number) >> (number % 8)) & 1) === 1,
    );
  }).flat();
  const digest = reader.sized(64, "the digest of the registers");
  reader.end();
  if (selected.length === 0 || selected.some(({ number }) => number >= REGISTERS)) {
    throw reader.problem(`must select registers from 0 to ${REGISTERS - 1}`);
  }
  return { nonce, selected, digest };
}

export interface VerifiedQuote {
  readonly nonce: Uint8Array;
  readonly attestationKey: TpmKey;
  /** The PCR bank that is appraised. If the quote covers several banks, only the preferred bank is used. */
  readonly bank: Bank;
  /** Values in that bank, by ascending number. */
  readonly registers: ReadonlyMap<number, Uint8Array>;
  /** Whether the registers or the signature depend on SHA-1, which has collisions. */
  readonly usesSha1: boolean;
}

/**
 * Verifies a quote's signature, and that the supplied PCR values match the quoted digest.
 * @throws Refusal `malformed`; EvidenceError `evidence-forged` or `evidence-unsupported`
 */
export function verifyQuote({ quote, signature, key, registers }: SignedQuote): VerifiedQuote {
  const { nonce, selected, digest } = parseQuote(quote);
  const attestationKey = parsePublicArea(key, "attestation key", "evidence.key");
  const signed = parseTpmSignature(signature, "evidence.signature");
  if (!isSignedBy(attestationKey.key, signed, quote, signed.signature)) {
    throw new EvidenceError("evidence-forged", "evidence.quote", "is not signed by the attestation key");
  }
  // Check each length: otherwise the same hashed bytes could be split into different register values.
  const areWhole =
    registers.length === selected.length &&
    selected.every(({ bank }, at) => registers[at]?.length === BANK_BYTES[bank]);
  const found = createHash(signed.hash)
    .update(concatBytes(...registers))
    .digest();
  if (!areWhole || !equalBytes(found, digest)) {
    const numbers = [...new Set(selected.map(({ number }) => number))].join(", ");
    throw new EvidenceError("evidence-forged", "evidence.registers", `are not the quoted values of PCR ${numbers}`);
  }
  const bank = PREFERRED_BANKS.find((one) => selected.some((register) => register.bank === one)) as Bank;
  const values = selected.flatMap((one, at) =>
    one.bank === bank ? [[one.number, registers[at] as Uint8Array] as const] : [],
  );
  const usesSha1 = bank === "sha1" || signed.hash === "sha1";
  return {
    nonce,
    attestationKey,
    bank,
    registers: new Map(values),
    usesSha1,
  };
}
