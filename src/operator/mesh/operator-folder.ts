/**
 * The data folder of a mesh's operator:
 *
 * ```
 * root.pem, root-key.sealed   the root CA (root-ca.ts); without the key if that is elsewhere
 * root-token.json             the place of its key in a PKCS#11 token
 * root-custody.json           or in custody (custody-link.ts)
 * later-roots/                the same files for each later key; root.pem selects the one in force
 * cross-certificates.pem      the certificates for the group keys that this folder has signed (own-certificates.ts)
 * spare-root/                 the spare key, under a passphrase of its own (../roots/spare-folder.ts)
 * spare-naming.sig            in the folder of a spare key: the signature of the root that named it
 * p256/                       the P-256 root, with the same files
 * issuer-chain.cbor           the newest issuer chain
 * root-crl.der                the newest CRL of the root CA
 * company-chain.cbor          the newest chain to a company's root
 * drafts/                     times of documents that wait for a root's signature
 * to-sign/                    requests for a root whose key is elsewhere
 * account.json                the account for transactions, a Web3 keystore
 * account-custody.json        or: the place of its key in custody
 * mesh-parameters.json        parameters of the genesis, which can be edited before the deployment
 * deployment.json             the mesh's nonce, and the state before its deployment
 * ignition/                   the deployment's journal
 * move.json, ignition-.../    parameters, contracts and journal of a move to other contracts
 * genesis.json                the document signed by the root
 * payments.json               nonces of the payments to its validators and registrars
 * mesh.json                   the public mesh file, after the genesis
 * invitations/, chain/        the guests of `mesh create`, and its reading node
 * ```
 */
import { chmod } from "node:fs/promises";

import { Wallet } from "ethers";

import type { Account } from "../../ledger/account.js";
import { DigestSigner } from "../../ledger/digest-signer.js";
import { readAccountKeystore, writeAccountKeystore } from "../../base/runtime/account-keystore.js";
import { readIfPresent, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type DataFolder, hasDataFolder, openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { type KdfCost, STRONG_KDF, type Sealer, openSealer } from "../../base/runtime/sealed-file.js";
import { decodeText } from "../../base/statements/text.js";
import {
  type Custody,
  type CustodyKeyLocation,
  linkToCustody,
  readCustodyLink,
} from "../../committee/client/custody-link.js";
import { type MeshParameters, formatParameters, parseParameters } from "../../committee/client/parameters.js";
import {
  type RootAuthority,
  adoptRoot,
  createRoot,
  createRootInCustody,
  keepPreviousRoot,
  openRoot,
  requestFolder,
} from "./root-ca.js";

export const OPERATOR_ROLE = "operator";
const FILE = {
  seal: "seal.json",
  account: "account.json",
  accountInCustody: "account-custody.json",
  parameters: "mesh-parameters.json",
  mesh: "mesh.json",
} as const;

export interface OperatorFolder {
  readonly folder: DataFolder;
  readonly root: RootAuthority;
  /** Seals keys in this folder, until it is closed. */
  readonly sealer: Sealer;
  /** The account for transactions. */
  readonly wallet: Account;
  readonly address: string;
  /** Opens keys in custody; undefined if the command did not supply custody support. */
  readonly custody?: Custody | undefined;
  parameters(): Promise<MeshParameters>;
  /**
   * Reads the folder's `mesh.json`.
   * @throws SwarmkeepError `no-mesh-file` before the deployment is complete
   */
  meshFile(): Promise<MeshFile>;
  close(): Promise<void>;
}

export interface OperatorOptions {
  /** Common name of the root CA. */
  readonly rootName: string;
  /** In seconds; 20 years by default. */
  readonly rootLifetime?: number | undefined;
  /** The PEM certificate of an external root, whose key Swarmkeep cannot access. */
  readonly externalRoot?: string | undefined;
  readonly parameters: MeshParameters;
  /** Seconds since 1970. */
  readonly now: number;
  readonly cost?: KdfCost;
  /** Existing keys in custody to use instead of generating new keys. */
  readonly inCustody?: {
    readonly custody: Custody;
    readonly root: CustodyKeyLocation | undefined;
    readonly account: CustodyKeyLocation | undefined;
  };
}

/** Returns the path of the genesis parameters, for messages. */
export function parametersPath({ folder }: { readonly folder: Pick<DataFolder, "file"> }): string {
  return folder.file(FILE.parameters);
}

/** Creates the folder. @throws SwarmkeepError `operator-exists`, `bad-root`, and data folder errors */
export async function createOperatorFolder(
  path: string,
  passphrase: string,
  options: OperatorOptions,
): Promise<OperatorFolder> {
  const { cost = STRONG_KDF, now, parameters, rootName, rootLifetime, externalRoot, inCustody } = options;
  const folder = await openDataFolder(path, OPERATOR_ROLE);
  try {
    if (await hasAccount(folder)) {
      throw new SwarmkeepError(`${folder.path} already contains a root CA and an account`, {
        kind: "usage",
        code: "operator-exists",
        advice: "Choose another folder with --data; keys are never overwritten.",
        details: { path: folder.path },
      });
    }
    const sealer = await openSealer(folder.file(FILE.seal), passphrase, cost);
    const account = inCustody?.account && (await inCustody.custody(inCustody.account, "secp256k1"));
    await keepPreviousRoot(folder.path);
    if (inCustody?.root !== undefined) {
      const root = { name: rootName, now, lifetime: rootLifetime, external: externalRoot };
      await createRootInCustody(folder.path, { custody: inCustody.custody, place: inCustody.root }, root);
    } else if (externalRoot === undefined) await createRoot(folder.path, sealer, rootName, now, rootLifetime);
    else {
      await adoptRoot(folder.path, externalRoot);
      // Make the folder readable, since another OS user may carry the signing requests to the external key.
      await folder.folder("to-sign");
      await chmod(requestFolder(folder.path), 0o755);
    }
    await writeAtomically(folder.file(FILE.parameters), formatParameters(parameters));
    if (inCustody?.account && account)
      await linkToCustody(folder.file(FILE.accountInCustody), inCustody.account, account);
    else await writeAccountKeystore(folder.file(FILE.account), passphrase, Wallet.createRandom(), cost);
    return await opened(folder, passphrase, sealer, inCustody?.custody);
  } catch (error) {
    await folder.close();
    throw error;
  }
}

/**
 * Locks and opens the founder's folder.
 * @throws SwarmkeepError `no-operator`, `wrong-passphrase`, `folder-locked`, and data folder errors.
 */
export async function openOperatorFolder(path: string, passphrase: string, custody?: Custody): Promise<OperatorFolder> {
  await expectOperatorFolder(path);
  const folder = await openDataFolder(path, OPERATOR_ROLE);
  try {
    if (!(await hasAccount(folder))) throw noOperator(path);
    return await opened(folder, passphrase, await openSealer(folder.file(FILE.seal), passphrase), custody);
  } catch (error) {
    await folder.close();
    throw error;
  }
}

/** Checks that the founder's folder exists, which needs no passphrase. @throws SwarmkeepError `no-operator` */
export async function expectOperatorFolder(path: string): Promise<void> {
  if (!(await hasDataFolder(path))) throw noOperator(path);
}

async function hasAccount(folder: DataFolder): Promise<boolean> {
  const files = [FILE.account, FILE.accountInCustody].map((name) => readIfPresent(folder.file(name)));
  return (await Promise.all(files)).some((content) => content !== undefined);
}

function noOperator(path: string): SwarmkeepError {
  return new SwarmkeepError(`there is no root CA and no founder's account in ${path}`, {
    kind: "usage",
    code: "no-operator",
    advice:
      "Select the founder's folder with --data: only the holder of the root key can run this command. If no mesh exists yet, `swarmkeep mesh next` shows how to begin.",
    details: { path },
  });
}

async function opened(
  folder: DataFolder,
  passphrase: string,
  sealer: Sealer,
  custody: Custody | undefined,
): Promise<OperatorFolder> {
  const root = await openRoot(folder.path, sealer, custody);
  const inCustody = await readCustodyLink(folder.file(FILE.accountInCustody), "secp256k1", custody);
  const wallet = inCustody
    ? new DigestSigner(inCustody)
    : new Wallet((await readAccountKeystore(folder.file(FILE.account), passphrase)).privateKey);
  return {
    folder,
    root,
    sealer,
    custody,
    address: wallet.address,
    wallet,
    async parameters() {
      const path = folder.file(FILE.parameters);
      return parseParameters(decodeText(await readLimited(path, 65_536)), path);
    },
    async meshFile() {
      if ((await readIfPresent(folder.file(FILE.mesh))) !== undefined) return readMeshFile(folder.file(FILE.mesh));
      throw new SwarmkeepError(`${folder.path} contains no mesh yet`, {
        kind: "usage",
        code: "no-mesh-file",
        advice: "Found the mesh with `swarmkeep mesh found` first; `swarmkeep mesh next` shows the next step.",
        details: { path: folder.path },
      });
    },
    close() {
      sealer.wipe();
      return folder.close();
    },
  };
}
