/** One pass of `swarmkeep device run`, for a timer or a boot script, which learns the result from the exit code. */
import { X509Certificate } from "node:crypto";

import { equalBytes } from "../base/crypto/bytes.js";
import { parsePem } from "../base/encoding/pem.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { CLOCK_SKEW_SECONDS } from "../base/statements/cose.js";
import { when } from "../base/statements/time.js";
import type { Certificate } from "../ca/core/certificate.js";
import { splitList } from "../ca/core/x509/list-changes.js";
import { type MeshAuthority, meshAuthority } from "../ca/core/x509/x509-authority.js";
import { readCrlFrame } from "../ca/core/x509/x509-crl.js";
import { decodeDeviceCertificate } from "../ca/core/x509/x509-leaf.js";
import { isInTransition } from "../committee/core/succession.js";
import { derOfPem, isAuthorityOf } from "./certificates/x509-files.js";
import {
  type TlsFileName,
  type TlsFolderOptions,
  listedWarning,
  newestMaterial,
  restoreTlsFolder,
  runHook,
  warnOfUnkeptCrl,
  withdrawRetiredAnchor,
  writeMaterial,
} from "./tls/tls-folder.js";
import { type IssuerFolders, issuerFolders } from "./tls/issuer-folders.js";
import type { PartialTlsMaterial } from "./tls/tls-material.js";
import { warnOfEndingFiles } from "./tls/ending-files.js";

const NO_AUTHORITY = "ca.crt has no CA certificate of the new group keys";

export interface RunOptions extends TlsFolderOptions, IssuerFolders {
  readonly onCertified?: (certificate: Certificate) => void;
  /** Writes the voucher for this machine's custodian. Called whenever the device may have a new attestation record. */
  readonly vouch?: (() => Promise<void>) | undefined;
  /** Whether the data folder is open without its lock, which a renewal needs. */
  readonly isReadOnly?: boolean;
}

/**
 * Renews if that is due, writes the files, and runs the hook. A failed renewal is only a warning while the files are valid.
 * @throws SwarmkeepError `tls-files-invalid`, `revoked`, `mesh-dissolved`, and those of an enrolment, `writeTlsFolder`
 * and `runHook`
 */
export async function runOnce(options: RunOptions, signal: AbortSignal): Promise<void> {
  const { agent, hook, onWarning = () => undefined } = options;
  const restored = new Map<RunOptions, TlsFileName[]>();
  for (const one of issuerFolders(options)) {
    warnOfUnkeptCrl(one);
    restored.set(one, await restoreTlsFolder(one));
  }
  let dissolution: SwarmkeepError | undefined;
  try {
    const certificate = options.isReadOnly === true ? undefined : await agent.renewIfDue(signal);
    if (certificate !== undefined) options.onCertified?.(certificate);
  } catch (error) {
    if (signal.aborted || !(error instanceof SwarmkeepError) || (await agent.certificate()) === undefined) throw error;
    if (error.code === "mesh-dissolved") dissolution = error;
    else onWarning(error);
  }
  await options.vouch?.();
  // Write all folders before the first hook, which may load them all. A failure in one folder must not stop the other.
  const updates: Update[] = [];
  const errors: unknown[] = [];
  const note = (error: unknown): void => void errors.push(error);
  for (const [one, files] of restored) await update(one, files, signal).then((done) => updates.push(done), note);
  for (const {
    options: { folder },
    files,
    material,
    error,
  } of updates) {
    if (hook !== undefined && (material !== undefined || files.length > 0))
      await runHook(hook, folder, files, signal).catch(note);
    if (material === undefined) note(error);
  }
  if (errors.length > 0) throw errors[0];
  for (const { options: one, material } of updates) if (material) await checkFiles(one, material, dissolution);
}

interface Update {
  readonly options: RunOptions;
  readonly files: readonly TlsFileName[];
  /** Undefined after `error`. `files` are then those from which a retired trust anchor was withdrawn. */
  readonly material?: PartialTlsMaterial;
  readonly error?: unknown;
}

async function update(options: RunOptions, restored: readonly TlsFileName[], signal: AbortSignal): Promise<Update> {
  let material: PartialTlsMaterial;
  try {
    material = await newestMaterial(options, signal, (warning) => options.onWarning?.(warning));
  } catch (error) {
    return { options, files: await withdrawRetiredAnchor(options), error };
  }
  const files = [...new Set([...restored, ...(await writeMaterial(options, material))])];
  options.onEvent?.({ event: "written", files });
  return { options, files, material };
}

async function checkFiles(
  options: RunOptions,
  material: PartialTlsMaterial,
  dissolution: SwarmkeepError | undefined,
): Promise<void> {
  const { agent, folder } = options;
  if (material.isListed) throw listedWarning(options);
  if (dissolution !== undefined) throw dissolution;
  const problem =
    (await problemOfKeys(options)) ??
    problemOf(material, agent.now(), options.crl !== false) ??
    problemOfAnchor(options, material);
  if (problem === undefined) return void (await warnOfEndingFiles(options));
  throw new SwarmkeepError(`the files in ${folder} are not valid: ${problem}`, {
    kind: "network",
    code: "tls-files-invalid",
    advice: "Correct the problem that the warnings describe, and run the command again.",
    details: { folder },
  });
}

async function problemOfKeys({ agent }: RunOptions): Promise<string | undefined> {
  const [{ trust }, current] = [agent, await agent.certificate()];
  if (trust === undefined || current === undefined || current.generation >= trust.generation) return undefined;
  const isAccepted = trust.former?.generation === current.generation && isInTransition(trust.former, agent.now());
  return isAccepted ? undefined : "the mesh has replaced the keys that signed tls.crt";
}

/** After a re-key, a device gets its certificate, the mesh certificate and the list of the new keys one by one. */
function problemOfAnchor(
  { agent: { trust } }: RunOptions,
  { chain, ca, crl, root }: PartialTlsMaterial,
): string | undefined {
  if (trust?.former === undefined || root !== undefined) return undefined;
  const isNew = ({ authority }: { authority: MeshAuthority }): boolean =>
    equalBytes(authority.keyId, meshAuthority(trust).keyId);
  const lists = parsePem(crl).map(({ der }) => readCrlFrame(der));
  if (isAuthorityOf(Buffer.from(ca), trust.keys))
    return lists.every(isNew) ? undefined : "crl.pem has no list of the new group keys";
  const own = decodeDeviceCertificate(derOfPem(Buffer.from(chain)) as Uint8Array);
  return [own, ...lists].some(isNew) ? NO_AUTHORITY : undefined;
}

function problemOf(
  { chain, ca, crl, crlEnds }: PartialTlsMaterial,
  now: number,
  needsCrl: boolean,
): string | undefined {
  const { validFrom, validTo } = new X509Certificate(chain);
  const [start, end] = [Date.parse(validFrom) / 1000, Date.parse(validTo) / 1000];
  if (now > end) return `tls.crt expired at ${when(end)}`;
  if (now < start) return `tls.crt begins at ${when(start)}, but the clock shows ${when(now)}`;
  if (!new X509Certificate(ca).ca) return NO_AUTHORITY;
  if (!needsCrl) return undefined;
  if (crlEnds.length === 0) return "this device has stored no revocation list yet";
  const { issued } = splitList(parsePem(crl)[0]?.der as Uint8Array);
  if (now < issued - CLOCK_SKEW_SECONDS) return `crl.pem is dated ${when(issued)}, but the clock shows ${when(now)}`;
  // Use the latest expiry, since crl.pem may also contain the expired CRL of a retired issuer.
  const listEnd = Math.max(...crlEnds);
  return now < listEnd ? undefined : `crl.pem expired at ${when(listEnd)}`;
}
