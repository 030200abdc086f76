/** Checks for signs that the root key is lost, or that somebody else uses it. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { RECIPIENT_FILE } from "../../base/runtime/backup-recipient.js";
import { when } from "../../base/statements/time.js";
import { hasSameKey } from "../../ca/core/roots/root-steps.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { describeNames, namesOf } from "../../operator/mesh/certified-names.js";
import { IF_FOREIGN, authorshipOf, generationOf } from "../../operator/mesh/own-certificates.js";
import {
  hasRoot,
  namedSpareFile,
  reachesRootKey,
  readRootCertificate,
  requestFolder,
} from "../../operator/mesh/root-ca.js";
import { IF_STOLEN, readLeftOut, readRoots } from "../../operator/mesh/root-state.js";
import { hasUnnamedSpare, spareFolder } from "../../operator/roots/spare-folder.js";
import { type Finding, ok, warning } from "./finding.js";

export async function checkLeftOut(ledger: MeshLedger): Promise<Finding[]> {
  return (await readLeftOut(ledger)).map((message) => warning("certificate", message, IF_STOLEN));
}

/** Compares the root's certificates in service with those that a founder's folder has signed. */
export async function checkAuthorship(ledger: MeshLedger, folder: string): Promise<Finding[]> {
  const [root, { current }] = [await readRootCertificate(folder), await readRoots(ledger)];
  // The folder of a spare key signs nothing.
  if (!hasSameKey(root, current)) return [];
  const { inService, own, foreign } = await authorshipOf(ledger, folder);
  const findings = foreign.map((cross) => {
    const what = `the certificate for the group keys of generation ${generationOf(cross)}`;
    return warning("certificate", `this folder did not sign ${what}: ${describeNames(namesOf(cross))}`, IF_FOREIGN);
  });
  if (!equalBytes(root.encoded, current.encoded) && current.notAfter > root.notAfter) {
    const message = `this folder did not sign the renewal of the root until ${when(current.notAfter)}`;
    findings.push(warning("certificate", message, IF_FOREIGN));
  }
  if (findings.length > 0 || inService.length === 0) return findings;
  if (own !== undefined)
    return [ok("certificate", "this folder has signed the root's certificates that are in service")];
  const message = "this folder has no record of the certificates that it signed, so it cannot recognise a thief's";
  return [warning("certificate", message, "Check the names in service, and record them: `swarmkeep mesh root adopt`.")];
}

/** Checks that a founder's folder can sign with the root key, and has named a spare for it. */
export async function checkRootKey(ledger: MeshLedger, folder: string): Promise<Finding[]> {
  const [root, { current }] = [await readRootCertificate(folder), await readRoots(ledger)];
  if (!hasSameKey(root, current)) return [];
  if (!(await reachesRootKey(folder, root.encoded))) {
    const remedy =
      "Unless the key is held externally, restore a backup, or run `swarmkeep mesh root replace --spare FOLDER`.";
    return [warning("root-key", "this folder has neither the root key nor a link to it", remedy)];
  }
  if (!existsSync(namedSpareFile(folder, root.encoded))) return [missingSpare(folder)];
  if (existsSync(spareFolder(folder))) return [ok("root-key", "the root key has named a spare key")];
  // Up to 0.7.0, a spare key was kept elsewhere, under the founder's passphrase.
  return [missingSpare(folder, "backups lack the spare key, so it may not open after the loss of this machine")];
}

/** Checks that a founder whose mesh is not deployed yet has a spare key, unless its root is external. */
export async function checkFirstSpare(folder: string): Promise<Finding[]> {
  // `mesh create` makes both keys only when its guests have arrived.
  if (!(await hasRoot(folder)) || existsSync(requestFolder(folder))) return [];
  return [hasUnnamedSpare(folder) ? ok("root-key", "a spare key waits for the founding") : missingSpare(folder)];
}

function missingSpare(
  folder: string,
  message = "this folder has no record of a spare key, without which a lost root key cannot be replaced",
): Finding {
  const option = existsSync(join(folder, RECIPIENT_FILE)) ? "" : " --recipient age1...";
  return warning("root-key", message, `Create one, and then a backup: \`swarmkeep mesh root spare${option}\`.`);
}
