/**
 * Verifies X.509 objects of a mesh: certificates of devices, servers, members, the mesh and its root, and revocation lists. The
 * type of a certificate is determined by its extensions; one without Swarmkeep's extensions can only be the root's.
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
import { type MeshLeaf, decodeOriginal } from "../../ca/core/x509/twin-original.js";
import { addressText } from "../../base/encoding/ip-address.js";
import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { GROUP_KEYS, readMeshFacts, verifyRootCertificate } from "../../base/encoding/x509/x509-root.js";
import { when } from "../../base/statements/time.js";
import { X509_OID } from "../../base/statements/x509.js";
import type { Trust } from "../views/certificates/view.js";
import { type Mesh, expectRoot, proofFor, tryGeneration, tryRevocation } from "./judge-trust.js";
import { type Facts, Trial } from "./trial.js";
import type { Verdict } from "./verdict.js";

export async function judgeX509(encoded: Uint8Array, trust: Trust, mesh: Mesh, time: number): Promise<Verdict> {
  const { extensions } = decodeX509Certificate(encoded, "certificate");
  const has = (oid: Uint8Array): boolean => extensions.has(bytesToHex(oid));
  if (has(derOid(X509_OID.device))) return judgeDevice(decodeDeviceCertificate(encoded), mesh, time);
  if (has(derOid(X509_OID.member))) return judgeMember(decodeMemberCertificate(encoded), mesh, time);
  if (has(derOid(X509_OID.server))) return judgeServer(decodeOriginal(encoded), mesh, time);
  return has(GROUP_KEYS) ? judgeAuthority(encoded, trust, time) : judgeRoot(encoded, trust, time);
}

function x509Facts({ encoded, notBefore, notAfter }: X509Certificate): Facts {
  return [
    ["Valid from", String(notBefore)],
    ["Expires", String(notAfter)],
    ["SHA-256", bytesToHex(sha256(encoded))],
  ];
}

/**
 * Runs the checks that are common to certificates of devices, servers and members: mesh, keys, signature and validity.
 */
function tryLeaf(
  trial: Trial,
  leaf: Pick<DeviceCertificate, "x509" | "authority" | "generation" | "notBefore" | "expires">,
  mesh: Mesh,
  time: number,
): void {
  const label = meshLabel(mesh.meshId);
  trial.try("Encoding", "the encoding that the protocol requires", () => undefined);
  trial.try("Mesh", `${label}, this one`, () => {
    if (leaf.authority.label === label) return;
    throw new Refusal("wrong-mesh", `the certificate belongs to mesh ${leaf.authority.label}, not to ${label}`);
  });
  const keys = tryGeneration(trial, leaf.generation, mesh, time);
  trial.try("Signature", "by the Ed25519 group key", () =>
    checkSignedBySwarm(leaf.x509, keys.ed25519, nobleSignatures, "certificate"),
  );
  trial.try("Time", "within the validity period", () => checkValidity(leaf, time));
}

async function judgeDevice(device: DeviceCertificate, mesh: Mesh, time: number): Promise<Verdict> {
  const { index, scope, generation, names, x509 } = device;
  const trial = new Trial();
  tryLeaf(trial, device, mesh, time);
  tryRevocation(trial, await proofFor(index), index, mesh, time);
  trial.open("Possession", "not proven by a file; a TLS handshake proves possession of the key");
  const facts: Facts = [
    ["Device", String(index)],
    ["Scope", scope],
    ["Names", names.join(", ")],
    ["Generation of the keys", String(generation)],
    ...x509Facts(x509),
  ];
  const words = `Valid: signed by the committee, and device ${index} is not revoked.`;
  return trial.verdict("X.509 certificate of a device", words, facts, index);
}

async function judgeServer({ holder, leaf, ...decoded }: MeshLeaf, mesh: Mesh, time: number): Promise<Verdict> {
  if (holder.kind !== "server") throw new Refusal("wrong-kind", "the certificate is not that of a server");
  const trial = new Trial();
  tryLeaf(trial, { ...leaf, ...decoded }, mesh, time);
  tryRevocation(trial, await proofFor(holder.index), holder.index, mesh, time);
  trial.open("This serial", "not checked: only the revocation list for TLS software has single certificates");
  const facts: Facts = [
    ["Device", String(holder.index)],
    ["Names", [...leaf.names.dns, ...leaf.names.ip.map(addressText)].join(", ")],
    ["Serial", bytesToHex(leaf.serial)],
    ["Generation of the keys", String(decoded.generation)],
    ...x509Facts(decoded.x509),
  ];
  const words = "Signed by the committee. Check a validator's revocation list for its serial.";
  return trial.verdict("X.509 certificate of a server", words, facts, holder.index);
}

function judgeMember(member: MemberCertificate, mesh: Mesh, time: number): Verdict {
  const { account, scope, generation, hosts, x509 } = member;
  const trial = new Trial();
  tryLeaf(trial, member, mesh, time);
  trial.open("Office", "it was a member when the certificate was signed; see the overview for the current committee");
  const facts: Facts = [
    ["Validator", toHex0x(account)],
    ["Scope", scope === "" ? "none" : scope],
    ["Names", hosts.dns.join(", ") || "its own only"],
    ["Generation of the keys", String(generation)],
    ...x509Facts(x509),
  ];
  return trial.verdict("X.509 certificate of a validator", "Valid: signed by the committee.", facts);
}

/**
 * Verifies the root's certificate for the group keys, and the mesh's own certificate, which has the same content and is
 * signed by the committee.
 */
function judgeAuthority(encoded: Uint8Array, trust: Trust, time: number): Verdict {
  const x509 = decodeX509Certificate(encoded, "certificate");
  const { generation } = readMeshFacts(x509, "certificate");
  const trial = new Trial();
  const isSelfIssued = equalBytes(x509.issuer, x509.subject);
  const known = trust.generations.find((one) => one.generation === generation)?.crossCertificate?.der;
  const kind = isSelfIssued ? "X.509 certificate of the mesh" : "X.509 certificate of the group keys";
  trial.try("Group keys", `generation ${generation}, certified by the root CA on the ledger`, () => {
    if (known === undefined)
      throw new Refusal("generation-unknown", `the ledger has no certificate for the keys of generation ${generation}`);
  });
  if (isSelfIssued)
    trial.try("Signature", "by the committee, with the content of the root's certificate", () => {
      verifyAuthority(encoded, hexToBytes(known ?? ""), nobleSignatures);
    });
  else
    trial.try("Ledger", "identical to the one published by the root CA", () => {
      if (known === bytesToHex(encoded)) return;
      throw new Refusal("bad-signature", "it differs from the certificate on the ledger for this generation");
    });
  tryTime(trial, x509, time);
  return trial.verdict(kind, "Valid, and belongs to this mesh.", x509Facts(x509));
}

function judgeRoot(encoded: Uint8Array, trust: Trust, time: number): Verdict {
  const x509 = decodeX509Certificate(encoded, "certificate");
  const trial = new Trial();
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
    if (time > notAfter)
      throw new Refusal("expired", `the certificate expired at ${when(notAfter)}, and the current time is ${now}`);
  });
}

export function judgeCrl(encoded: Uint8Array, mesh: Mesh, time: number): Verdict {
  const { number, base, thisUpdate, nextUpdate, entries } = decodeCrl(encoded);
  const trial = new Trial();
  trial.try("Signature and time", "by the Ed25519 group key, and current", () => {
    const authority = meshAuthority({ meshId: mesh.meshId, keys: mesh.keys, crlUrl: undefined });
    verifyCrl(encoded, { authority, groupKey: mesh.keys.ed25519 }, time, nobleSignatures);
  });
  const facts: Facts = [
    ["Number", String(number)],
    ["Kind", base === undefined ? "complete" : `changes since list ${base}`],
    ["Serials listed", String(entries.length)],
    ["Issued", String(thisUpdate)],
    ["Next update", String(nextUpdate)],
  ];
  return trial.verdict("X.509 revocation list", "Valid and current.", facts);
}
