/** The IPC messages between a local mesh and the process that its validators share. */
import type { OwnerMessage, ShareRequest } from "../base/runtime/owner.js";

/** Has the process start a validator. */
export interface HostOrder extends OwnerMessage {
  readonly dataFolder: string;
  readonly meshFile: string;
  readonly passphraseFile: string;
  readonly logFile: string;
}

/** Reports that the validator of a folder listens, or why it has ended. */
export type HostReport = { readonly dataFolder: string } & (
  | { readonly ready: Readonly<Record<string, unknown>> }
  | { readonly error: { readonly code: string; readonly message: string } }
);

export type HostMessage = HostReport | ShareRequest;
