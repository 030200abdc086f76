/** The output folders of `device run`: one, or one for each issuer. */
import { readlinkSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { MOST_LINKS } from "../../base/runtime/linked-folder.js";
import type { TlsFolderOptions } from "./tls-folder.js";

export interface IssuerFolders extends Pick<TlsFolderOptions, "folder" | "issuer" | "custodyClient" | "onEvent"> {
  /** Folder for the files of the P-256 issuer. `folder` then has those of `ed25519`, whatever the fleet's default. */
  readonly p256Folder?: string | undefined;
  /** Takes the place of `onEvent` for that folder. */
  readonly onP256Event?: TlsFolderOptions["onEvent"];
}

/** Returns the options of each folder. Only the first folder gets a custody grant. */
export function issuerFolders<Options extends IssuerFolders>(options: Options): Options[] {
  const { p256Folder: folder, onP256Event: onEvent = options.onEvent } = options;
  if (folder === undefined) return [options];
  return [
    { ...options, issuer: "ed25519" },
    { ...options, issuer: "p256", folder, onEvent, custodyClient: undefined },
  ];
}

/** @throws SwarmkeepError `issuer-folders` if the two issuers would have the same folder, or both folders one issuer */
export function checkIssuerFolders({ folder, issuer, p256Folder }: IssuerFolders): void {
  if (p256Folder === undefined) return;
  if (issuer !== "p256" && p256Folder !== "" && realPath(folder) !== realPath(p256Folder)) return;
  const given = issuer === "p256" ? "--issuer p256" : `--p256-out ${JSON.stringify(p256Folder)}`;
  throw new SwarmkeepError(`with ${given}, the two issuers do not each have a folder`, {
    kind: "usage",
    code: "issuer-folders",
    advice: "For both issuers, give --out and --p256-out different folders, and omit --issuer.",
    details: { folder, p256Folder },
  });
}

/** Resolves the symbolic links in a path whose last parts, or their targets, may not exist yet. */
export function realPath(given: string): string {
  let links = 0;
  function real(path: string): string {
    try {
      return realpathSync.native(path);
    } catch {
      if (dirname(path) === path) return path;
    }
    const parent = real(dirname(path));
    const own = join(parent, basename(path));
    try {
      return ++links > MOST_LINKS ? own : real(resolve(parent, readlinkSync(own)));
    } catch {
      return own;
    }
  }
  return real(resolve(given));
}
