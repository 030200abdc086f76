/** A custody client of a local mesh, its custodians, and the commands for a shell that create a first key. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { toHex0x } from "../base/encoding/hex.js";
import { openAccess } from "../custody/client/access.js";
import { KEYS_ROLE, initialiseKeys } from "../custody/client/key-folder.js";
import { fundLocally } from "../committee/client/dev-account.js";
import { readOffers } from "../committee/client/offers.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { openDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { shellWord } from "../base/statements/shell.js";
import { DEFAULT_QUOTA_BYTES, HOLDER_ROLE, initialiseHolder } from "../daemon/holder-folder.js";
import type { Progress } from "../terminal/progress.js";
import { startDaemon } from "./daemon-process.js";
import { type LocalMesh, type Running } from "./local-mesh.js";
import { programWords } from "./program-words.js";
import { provideRecoveryKey } from "./recovery-key.js";
import type { Workspace } from "./workspace.js";

/** Keys and scripts from earlier versions need five candidates. */
const CANDIDATES = 5;
const CUSTOMER = "customer";
/** Written last into the client's folder, so its presence shows that the setup is complete. */
const CANDIDATES_FILE = "candidates";

export interface Customer {
  /** The client's TLS pin, in hex. */
  readonly pin: string;
  /** The names of the customer's keys. */
  readonly keys: readonly string[];
  /** Whether it still lacks the mesh file and funds. */
  readonly isNew: boolean;
}

export interface FirstKey {
  /** Data folder of the client. */
  readonly folder: string;
  readonly candidatesFile: string;
  /** The command that selects the client, and the one that creates the key. */
  readonly next: readonly [string, string];
}

export function customerFolder({ folder }: Workspace): string {
  return folder.file(CUSTOMER);
}

/**
 * Creates the customer's client, and returns the pin by which custodians know it.
 * @param mesh the mesh file; undefined before the mesh is founded
 */
export async function createCustomer(workspace: Workspace, mesh?: MeshFile): Promise<string> {
  const folder = await openDataFolder(customerFolder(workspace), KEYS_ROLE);
  try {
    const { pin, account } = await initialiseKeys(folder, workspace.passphrase, LIGHT_KDF, mesh);
    await provideRecoveryKey(workspace, folder.path);
    if (mesh !== undefined && account !== undefined) await fundLocally(mesh, account);
    return bytesToHex(pin);
  } finally {
    await folder.close();
  }
}

/** Creates the client, or reads that of an earlier start without its lock, which a command or an agent may hold. */
export async function localCustomer(workspace: Workspace): Promise<Customer> {
  const isNew = (await readIfPresent(workspace.folder.file(CUSTOMER, CANDIDATES_FILE))) === undefined;
  if (isNew) return { pin: await createCustomer(workspace), keys: [], isNew };
  const access = await openAccess(customerFolder(workspace), workspace.passphrase);
  try {
    const { folder } = access;
    if (folder.settings.recoveryRecipient === undefined)
      await folder.alone(() => provideRecoveryKey(workspace, folder.path));
    const keys = (await folder.all()).map(({ name }) => name);
    return { pin: bytesToHex(folder.identity.pin), keys, isNew };
  } finally {
    await access.close();
  }
}

/** Starts a further custodian if the validators are too few candidates. The mesh also runs without it. */
export async function startCustodian(
  workspace: Workspace,
  running: Running,
  customer: Customer,
  progress: Progress,
): Promise<void> {
  if (workspace.validatorPorts.length >= CANDIDATES) return;
  const { folder, passphrase, passphraseFile } = workspace;
  const path = folder.file("custodian");
  const listen = `127.0.0.1:${workspace.gatewayPort}`;
  const settings = { listen, endpoint: listen, quotaBytes: DEFAULT_QUOTA_BYTES, customers: [customer.pin] };
  const mesh = folder.file("operator", "mesh.json");
  try {
    const own = await openDataFolder(path, HOLDER_ROLE);
    await initialiseHolder(own, passphrase, settings, LIGHT_KDF).finally(() => own.close());
    running.custodian = await startDaemon({
      name: "the fifth custodian",
      words: ["custodian", "run", "--data", path, "--mesh", mesh, "--passphrase-file", passphraseFile],
      logFile: folder.file("logs", "custodian.log"),
      endCode: "custodian-ended",
      signal: running.stop.signal,
    });
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || running.stop.signal.aborted) throw error;
    progress.say(`Only the validators are custodians: ${error.message}`);
  }
}

/** Gives a new client its mesh file and funds, and returns the commands that create a key under an unused name. */
export async function firstKeySteps(
  { workspace, mesh, ledger, running }: LocalMesh,
  customer: Customer,
): Promise<FirstKey> {
  // An earlier version may have founded the mesh without a directory of keys.
  if (customer.isNew && mesh.keyDirectory !== undefined) await createCustomer(workspace, mesh);
  const candidates = (await readOffers(ledger))
    .filter(({ device }) => device === undefined)
    .map(({ tlsPin, endpoint, operator }) => `${toHex0x(tlsPin)}@${endpoint} ${operator}`);
  const further = running.custodian?.ready;
  if (further !== undefined) {
    candidates.push(`${String(further["pin"])}@${String(further["listening"])} further custodian`);
  }
  const candidatesFile = workspace.folder.file(CUSTOMER, CANDIDATES_FILE);
  await writeAtomically(candidatesFile, `${candidates.join("\n")}\n`);

  // With three custodians, even four validators leave a standby, without which the key could not be repaired.
  let name = "deploy";
  for (let number = 2; customer.keys.includes(name); number++) name = `deploy-${number}`;
  const folder = customerFolder(workspace);
  const variables = [
    `SWARMKEEP_DATA=${shellWord(folder)}`,
    `SWARMKEEP_PASSPHRASE_FILE=${shellWord(workspace.passphraseFile)}`,
    `SWARMKEEP_CANDIDATES=${shellWord(candidatesFile)}`,
  ];
  return {
    folder,
    candidatesFile,
    next: [
      `export ${variables.join(" ")}`,
      `${programWords()} keys create ${name} --kind ed25519 --threshold 2 --custodians 3`,
    ],
  };
}
