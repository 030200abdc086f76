/** Persistent state of the CA in a validator: the records of its certificates, and copies of signed objects. */
import type { Projection } from "../../ledger/projection.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import type { Logger } from "../../base/runtime/log.js";
import { openOrReplaceStore } from "./issuing/damaged-store.js";
import type { IssuedStore } from "./issuing/issued-store.js";
import { PskStore } from "./issuing/psk-store.js";
import type { MeshContext } from "../../committee/node/published.js";
import { HeadStore } from "./revocation/head-store.js";
import { X509Files } from "./revocation/x509-files.js";
import { RootStore } from "./issuing/root-store.js";
import { RECORD_PATHS } from "./replication/carrying.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";

export interface StoresOptions {
  readonly folder: DataFolder;
  readonly sealer: Sealer;
  readonly log: Logger;
  readonly context: MeshContext;
  readonly mesh: MeshFile;
  readonly projection: Projection;
  /** Registers a step for the validator's shutdown, also if a later store cannot be opened. */
  readonly atEnd: (step: () => Promise<void> | void) => void;
}

export interface Stores {
  /** The certificates that this validator helped to issue. */
  readonly issued: IssuedStore;
  /** Pre-shared keys of devices. */
  readonly psk: PskStore;
  /** The newest head of the revocation list. */
  readonly heads: HeadStore;
  /** Files for TLS software: authorities and revocation lists. */
  readonly files: X509Files;
  readonly roots: RootStore;
  /** File of the signed committee list. */
  readonly listPath: string;
}

/** Opens the CA's stores in the validator's data folder. @throws SwarmkeepError naming the damaged file */
export async function openStores(options: StoresOptions): Promise<Stores> {
  const { folder, sealer, context, projection, atEnd } = options;
  const issued = await openOrReplaceStore(folder.path, options.log);
  atEnd(() => issued.close());
  const psk = await PskStore.open(await folder.folder("psk"), sealer, context, projection);
  atEnd(() => psk.wipe());
  return {
    issued,
    psk,
    heads: await HeadStore.open(folder.file("head.cbor"), projection),
    files: await X509Files.open(folder),
    roots: await RootStore.open(folder.file(RECORD_PATHS.rootHistory), projection, options.mesh),
    listPath: folder.file("committee-list.cbor"),
  };
}
