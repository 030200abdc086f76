/** Persistent state of the CA in a validator: the records of its certificates, and copies of signed objects. */
import type { Projection } from "../../base/ledger/projection.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { IssuedBook } from "./issuing/issued-book.js";
import { PskStore } from "./issuing/psk-store.js";
import type { MeshContext } from "../../committee/node/published.js";
import { HeadStore } from "./revocation/head-store.js";
import { X509Files } from "./revocation/x509-files.js";

export interface StoresOptions {
  readonly folder: DataFolder;
  readonly sealer: Sealer;
  readonly context: MeshContext;
  readonly projection: Projection;
  /** Registers a step for the validator's shutdown, also if a later store cannot be opened. */
  readonly atEnd: (step: () => Promise<void> | void) => void;
}

export interface Stores {
  /** Certificates that it helped to issue. */
  readonly issued: IssuedBook;
  /** Pre-shared keys of devices. */
  readonly psk: PskStore;
  /** The newest head of the revocation list. */
  readonly heads: HeadStore;
  /** Files for TLS software: authorities and revocation lists. */
  readonly files: X509Files;
  /** File of the signed committee list. */
  readonly listPath: string;
}

/** @throws SwarmkeepError naming the damaged file */
export async function openStores(options: StoresOptions): Promise<Stores> {
  const { folder, sealer, context, projection, atEnd } = options;
  const issued = await IssuedBook.open(await folder.folder("issued"));
  atEnd(() => issued.close());
  const psk = await PskStore.open(await folder.folder("psk"), sealer, context, projection);
  atEnd(() => psk.wipe());
  return {
    issued,
    psk,
    heads: await HeadStore.open(folder.file("head.cbor"), projection),
    files: await X509Files.open(folder),
    listPath: folder.file("committee-list.cbor"),
  };
}
