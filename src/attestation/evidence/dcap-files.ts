/**
 * Reads Intel's collateral from the files that users supply: one JSON file of a verification library, or the answers of
 * the Provisioning Certification Service (PCS) or of a caching service (PCCS):
 * https://api.portal.trustedservices.intel.com/content/documentation.html
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { readHex } from "../../base/encoding/hex.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText } from "../../base/statements/text.js";
import { type Collateral, platformOf } from "./dcap-collateral.js";
import type { Tee } from "./dcap-quote.js";
import { chainAbove, unlessRefused } from "./vendor-certificate.js";
import { newestList } from "./vendor-crl.js";
import { type VendorObjects, derObjectsIn, notEvidence } from "./vendor-objects.js";
import { isSelfIssued, readVendorCertificate } from "./vendor-x509.js";

export interface SignedJson {
  /** The bytes that Intel signed. */
  readonly json: Uint8Array;
  readonly signature: Uint8Array;
}

const fieldsOf = (text: string): Readonly<Record<string, unknown>> =>
  parseJsonObject(text, (problem) => notEvidence(`the collateral cannot be read: ${problem}`)).fields;

/** Returns the text of an object's field whose value is an object, without the white space between its tokens. */
function textOfField(text: string, name: string): string {
  let [depth, key, found] = [0, "", ""];
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|[^\s"]/g)) {
    if (token === "{") depth++;
    if (depth === 1 && token.startsWith('"')) key = token;
    if (depth > 1 && key === `"${name}"`) found += token;
    if (token === "}") depth--;
  }
  return found;
}

/**
 * Splits an answer such as `{"tcbInfo":{...},"signature":"..."}`. Intel signs the inner object as it is written, without white
 * space. Returns undefined for other JSON.
 * @throws SwarmkeepError `evidence-files`
 */
export function parseSignedAnswer(text: string, name: "tcbInfo" | "enclaveIdentity"): SignedJson | undefined {
  const fields = fieldsOf(text);
  if (fields[name] === undefined) return undefined;
  const signature = readHex(fields["signature"], 64);
  if (signature === undefined) throw notEvidence(`the signature of ${name} is not 128 hexadecimal digits`);
  return { json: new TextEncoder().encode(textOfField(text, name)), signature };
}

/**
 * Reads a verification library's collateral file, which has certificates in PEM, CRLs in PEM or hex, and Intel's signed
 * JSON as strings.
 */
export function parseCollateral(content: Uint8Array): Collateral {
  const fields = fieldsOf(decodeText(content));
  const text = (name: string): string => {
    const value = fields[name];
    if (typeof value === "string") return value.replace(/\0$/, "");
    throw notEvidence(`the collateral has no text ${name}`);
  };
  const objects = (name: string): readonly [Uint8Array, ...Uint8Array[]] => {
    const [first, ...others] = derObjectsIn(new TextEncoder().encode(text(name)));
    if (first === undefined) throw notEvidence(`${name} of the collateral is neither PEM nor hexadecimal DER`);
    return [first, ...others];
  };
  const signed = (name: string, inner: "tcbInfo" | "enclaveIdentity"): SignedJson => {
    const signature = readHex(fields[`${name}_signature`], 64);
    if (signature !== undefined) return { json: new TextEncoder().encode(text(name)), signature };
    const whole = parseSignedAnswer(text(name), inner);
    if (whole === undefined) throw notEvidence(`${name}_signature of the collateral is not 128 hexadecimal digits`);
    return whole;
  };
  return collateralOf(signed("tcb_info", "tcbInfo"), signed("qe_identity", "enclaveIdentity"), {
    signers: objects("tcb_info_issuer_chain"),
    rootCrl: objects("root_ca_crl")[0],
    platformCrl: objects("pck_crl")[0],
  });
}

function collateralOf(
  info: SignedJson,
  identity: SignedJson,
  rest: Pick<Collateral, "signers" | "rootCrl" | "platformCrl">,
): Collateral {
  return {
    tcbInfo: info.json,
    tcbInfoSignature: info.signature,
    enclaveIdentity: identity.json,
    enclaveIdentitySignature: identity.signature,
    ...rest,
  };
}

function present<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw notEvidence(`${what} is missing beside the quote`);
  return value;
}

/**
 * Returns the most recently issued candidate whose signed JSON has the wanted fields. If none has them, it returns the first
 * candidate, so that the verification names the mismatch.
 */
function newestWith<T>(
  wanted: Readonly<Record<string, string>>,
  candidates: readonly T[],
  jsonOf: (one: T) => Uint8Array,
): T | undefined {
  const matching = candidates.flatMap((candidate) => {
    const fields = unlessRefused(() => fieldsOf(decodeText(jsonOf(candidate)))) ?? {};
    const text = (name: string): string => (typeof fields[name] === "string" ? fields[name].toLowerCase() : "");
    const matches = Object.entries(wanted).every(([name, value]) => text(name) === value);
    return matches ? [{ candidate, issued: text("issueDate") }] : [];
  });
  return matching.sort((one, other) => other.issued.localeCompare(one.issued))[0]?.candidate ?? candidates[0];
}

/**
 * Finds the collateral of a quote among the files, which may include that of other platforms.
 * @param chain the quote's own certificates, which name its platform and the issuers of the CRLs
 * @throws SwarmkeepError `evidence-files`; Refusal `malformed`
 */
export function collateralAmong(
  { json, certificates, lists }: VendorObjects,
  chain: readonly Uint8Array[],
  tee: Tee,
): Collateral {
  const own = chain.map((encoded, at) => readVendorCertificate(encoded, `quote.certificates[${at}]`));
  const [platform, root] = [own[0], own.find(isSelfIssued)];
  const fmspc = platform && unlessRefused(() => bytesToHex(platformOf(platform, "quote.certificates[0]").fmspc));
  const wholes = json
    .filter((text) => fieldsOf(text)["tcb_info"] !== undefined)
    .map((text) => parseCollateral(new TextEncoder().encode(text)));
  const answers = (name: "tcbInfo" | "enclaveIdentity"): SignedJson[] =>
    json.flatMap((text) => parseSignedAnswer(text, name) ?? []);
  const info = present(
    newestWith({ id: tee, fmspc: fmspc ?? "" }, [...wholes, ...answers("tcbInfo")], (one) =>
      "json" in one ? one.json : one.tcbInfo,
    ),
    "the collateral in JSON, or the TCB info of Intel's PCS,",
  );
  if (!("json" in info)) return info;
  const identity = present(
    newestWith({ id: tee === "tdx" ? "td_qe" : "qe" }, answers("enclaveIdentity"), (one) => one.json),
    "the identity of the quoting enclave",
  );
  const isOfRoot = (issuer: Uint8Array): boolean => root !== undefined && equalBytes(issuer, root.subject);
  const signer = certificates.find(({ isAuthority, issuer }) => !isAuthority && isOfRoot(issuer));
  const ofPlatforms = platform && newestList(lists, platform.issuer);
  const ofRoot = root && newestList(lists, root.subject);
  return collateralOf(info, identity, {
    signers: chainAbove(present(signer, "the header TCB-Info-Issuer-Chain, or its certificates,"), own),
    rootCrl: present(ofRoot, "the revocation list of Intel's root"),
    platformCrl: present(ofPlatforms, "the revocation list of the authority that certified this platform (PCK CRL)"),
  });
}
