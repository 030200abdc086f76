/**
 * Verifies X.509 objects of a mesh: certificates of devices, servers, members, the mesh and its root, and revocation lists. The
 * type of a certificate is determined by its extensions; of those without Swarmkeep's extensions, only the root's can be checked.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { toHex0x } from "../../base/encoding/hex.js";
import { checkValidity } from "../../ca/core/certificate.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { derOid } from "../../base/encoding/der.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { nobleSignatures } from "../../base/encoding/signatures.js";
import { type X509Certificate, decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { checkSignedBySwarm, meshAuthority, verifyAuthority } from "../../ca/core/x509/x509-authority.js";
import { decodeCrl, verifyCrl } from "../../ca/core/x509/x509-crl.js";
import {
  type DeviceCertificate,
  type MemberCertificate,
  decodeDeviceCertificate,
  decodeMemberCertificate,
} from "../../ca/core/x509/x509-leaf.js";
import { type MeshLeaf, decodeOriginal, isTwin, originalOf } from "../../ca/core/x509/twin-original.js";
import { addressText } from "../../base/encoding/ip-address.js";
import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { GROUP_KEYS, readMeshFacts, verifyRootCertificate } from "../../base/encoding/x509/x509-root.js";
import { when } from "../../base/statements/time.js";
import { X509_OID } from "../../base/statements/x509.js";
import { type Evidence, type Gather, proofFor } from "./judge-evidence.js";
import { expectRoot, tryDevice, tryGeneration, tryNewestChange, tryProof } from "./judge-trust.js";
import { type Facts, Trial } from "./trial.js";
import { type Verdict, undecided } from "./verdict.js";

export async function judgeX509(given: Uint8Array, gather: Gather): Promise<Verdict> {
  const x509 = decodeX509Certificate(given, "certificate");
  const hasIssuer = isTwin(x509);
  const encoded = hasIssuer ? originalOf(x509) : given;
  const has = (oid: Uint8Array): boolean => x509.extensions.has(bytesToHex(oid));
  if (has(derOid(X509_OID.device))) return judgeDevice(decodeDeviceCertificate(encoded), hasIssuer, gather);
  if (has(derOid(X509_OID.member))) return judgeMember(decodeMemberCertificate(encoded), hasIssuer, await gather());
  if (has(derOid(X509_OID.server))) return judgeServer(decodeOriginal(encoded), hasIssuer, gather);
  if (has(GROUP_KEYS)) return judgeAuthority(given, await gather());
  if (equalBytes(x509.issuer, x509.subject)) return judgeRoot(given, await gather());
  return undecided(
    "Not checked. The ledger has no record of this certificate: it may be the P-256 issuer's, or of another authority.",
  );
}

function x509Facts({ encoded, notBefore, notAfter }: X509Certificate): Facts {
  return [
    ["Valid from", String(notBefore)],
    ["Expires", String(notAfter)],
    ["SHA-256", bytesToHex(sha256(encoded))],
  ];
}

/**
 * Begins with the checks that are common to certificates of devices, servers and members: mesh, keys, signature and
 * validity.
 * @param hasIssuer whether `leaf` is the original that a certificate of the P-256 issuer contains
 */
function trialOfLeaf(
  leaf: Pick<DeviceCertificate, "x509" | "authority" | "generation" | "notBefore" | "expires">,
  hasIssuer: boolean,
  evidence: Evidence,
): Trial {
  const { standing, mesh, time } = evidence;
  const label = meshLabel(mesh.meshId);
  const trial = new Trial(standing);
  trial.pass("Encoding", "the encoding that the protocol requires");
  trial.try("Mesh", `${label}, this one`, () => {
    if (leaf.authority.label === label) return;
    throw new Refusal("wrong-mesh", `the certificate belongs to mesh ${leaf.authority.label}, not to ${label}`);
  });
  const keys = tryGeneration(trial, leaf.generation, evidence);
  trial.try("Signature", "by the Ed25519 group key", () =>
    checkSignedBySwarm(leaf.x509, keys.ed25519, nobleSignatures, "certificate"),
  );
  trial.try("Time", "within the validity period", () => checkValidity(leaf, time));
  if (hasIssuer) trial.open("P-256 signature", "the ledger does not have the issuer's certificate");
  return trial;
}

async function judgeDevice(device: DeviceCertificate, hasIssuer: boolean, gather: Gather): Promise<Verdict> {
  const { index, scope, generation, names, x509 } = device;
  const [evidence, proof] = await Promise.all([gather(index), proofFor(index)]);
  const trial = trialOfLeaf(device, hasIssuer, evidence);
  tryDevice(trial, index);
  tryProof(trial, proof, index, evidence);
  const facts: Facts = [
    ["Device", String(index)],
    ["Scope", scope],
    ["Names", names.join(", ")],
    ["Generation of the keys", String(generation)],
    ...x509Facts(x509),
  ];
  const words = `Valid: signed by the committee, and device ${index} is not revoked. A file does not prove who sent it.`;
  return trial.verdict("X.509 certificate of a device", words, facts, index);
}

async function judgeServer(
  { holder, leaf, ...decoded }: MeshLeaf,
  hasIssuer: boolean,
  gather: Gather,
): Promise<Verdict> {
  if (holder.kind !== "server") throw new Refusal("wrong-kind", "the certificate is not that of a server");
  const [evidence, proof] = await Promise.all([gather(holder.index), proofFor(holder.index)]);
  const trial = trialOfLeaf({ ...leaf, ...decoded }, hasIssuer, evidence);
  tryDevice(trial, holder.index);
  tryProof(trial, proof, holder.index, evidence);
  trial.open("This serial", "only a validator's CRL shows whether this single certificate is revoked");
  const facts: Facts = [
    ["Device", String(holder.index)],
    ["Names", [...leaf.names.dns, ...leaf.names.ip.map(addressText)].join(", ")],
    ["Serial", bytesToHex(leaf.serial)],
    ["Generation of the keys", String(decoded.generation)],
    ...x509Facts(decoded.x509),
  ];
  return trial.verdict("X.509 certificate of a server", "Valid.", facts, holder.index);
}

function judgeMember(member: MemberCertificate, hasIssuer: boolean, evidence: Evidence): Verdict {
  const { account, scope, generation, hosts, x509 } = member;
  const trial = trialOfLeaf(member, hasIssuer, evidence);
  trial.onLedger("Office", ({ committee, epoch }) => {
    if (committee.includes(toHex0x(account))) trial.pass("Office", `a member in epoch ${epoch}`);
    else
      trial.fail("Office", { code: "outdated", message: `the validator has no seat in the current epoch, ${epoch}` });
  });
  const facts: Facts = [
    ["Validator", toHex0x(account)],
    ["Scope", scope === "" ? "none" : scope],
    ["Names", hosts.dns.join(", ") || "its own only"],
    ["Generation of the keys", String(generation)],
    ...x509Facts(x509),
  ];
  return trial.verdict(
    "X.509 certificate of a validator",
    "Valid: signed by the committee, of which it is a member.",
    facts,
  );
}

/**
 * Verifies the root's certificate for the group keys, and the mesh's own certificate, which has the same content and is
 * signed by the committee.
 */
function judgeAuthority(encoded: Uint8Array, evidence: Evidence): Verdict {
  const { standing, trust, time } = evidence;
  const x509 = decodeX509Certificate(encoded, "certificate");
  const { generation } = readMeshFacts(x509, "certificate");
  const trial = new Trial(standing);
  const isSelfIssued = equalBytes(x509.issuer, x509.subject);
  const known = trust.generations.find((one) => one.generation === generation)?.crossCertificate?.der;
  const kind = isSelfIssued ? "X.509 certificate of the mesh" : "X.509 certificate of the group keys";
  tryGeneration(trial, generation, evidence);
  trial.try("Root", "has certified these keys on the ledger", () => {
    if (known === undefined)
      throw new Refusal("generation-unknown", `the ledger has no certificate for the keys of generation ${generation}`);
  });
  if (known === undefined) trial.open("Content", "not checked");
  else if (isSelfIssued)
    trial.try("Signature", "by the committee, with the content of the root's certificate", () => {
      verifyAuthority(encoded, hexToBytes(known), nobleSignatures);
    });
  else
    trial.try("Content", "identical to the one published by the root CA", () => {
      if (known === bytesToHex(encoded)) return;
      throw new Refusal("bad-signature", "it differs from the certificate on the ledger for this generation");
    });
  tryTime(trial, x509, time);
  return trial.verdict(kind, "Valid, and belongs to this mesh.", x509Facts(x509));
}

function judgeRoot(encoded: Uint8Array, { standing, trust, time }: Evidence): Verdict {
  const x509 = decodeX509Certificate(encoded, "certificate");
  const trial = new Trial(standing, false);
  trial.try("Signature", "self-signed", () => void verifyRootCertificate(encoded, nobleSignatures));
  trial.try("Root", "its key matches this mesh's anchor", () => expectRoot(x509.key.bytes, trust));
  tryTime(trial, x509, time);
  return trial.verdict("X.509 root certificate", "Valid: the root CA of this mesh.", x509Facts(x509));
}

function tryTime(trial: Trial, { notBefore, notAfter }: X509Certificate, time: number): void {
  trial.try("Time", "within the validity period", () => {
    const now = when(Math.floor(time));
    if (time < notBefore)
      throw new Refusal(
        "not-yet-valid",
        `the certificate is not valid before ${when(notBefore)}, and the current time is ${now}`,
      );
    // This form of the comparison also refuses NaN.
    if (!(time <= notAfter))
      throw new Refusal("expired", `the certificate expired at ${when(notAfter)}, and the current time is ${now}`);
  });
}

export function judgeCrl(encoded: Uint8Array, { standing, mesh, time }: Evidence): Verdict {
  const { number, base, thisUpdate, nextUpdate, entries } = decodeCrl(encoded);
  const trial = new Trial(standing);
  trial.try("Signature and time", "by the Ed25519 group key, and not expired", () => {
    const authority = meshAuthority({ meshId: mesh.meshId, keys: mesh.keys, crlUrl: undefined });
    verifyCrl(encoded, { authority, groupKey: mesh.keys.ed25519 }, time, nobleSignatures);
  });
  tryNewestChange(trial, { number, issued: thisUpdate });
  const facts: Facts = [
    ["Number", String(number)],
    ["Kind", base === undefined ? "complete" : `changes since list ${base}`],
    ["Serials listed", String(entries.length)],
    ["Issued", String(thisUpdate)],
    ["Next update", String(nextUpdate)],
  ];
  return trial.verdict("X.509 revocation list", "Valid and current.", facts);
}
