/** `swarmkeep device run` as a service: renews the certificate and updates the TLS files side by side. */
import { type Clock, pause } from "../base/runtime/clock.js";
import { hasCode, isUnwritable } from "../base/runtime/errors.js";
import type { RunOptions } from "./run-once.js";
import { CHECK_SECONDS } from "./schedule.js";
import { openDeviceStore } from "./store.js";
import { issuerFolders } from "./tls/issuer-folders.js";
import { keepTlsFolders } from "./tls/tls-folder.js";
import { watchEndingFiles } from "./tls/ending-files.js";

/** Longest wait for the renewal of an expired certificate. Without a quorum it takes minutes, and must not delay the CRL. */
const RENEWAL_MILLISECONDS = 30_000;

/** Runs until the signal is aborted. */
export async function keepRunning(options: RunOptions, signal: AbortSignal): Promise<void> {
  const { agent, clock, onCertified, onEvent, vouch } = options;
  const renews = options.isReadOnly !== true;
  const isExpired = renews && ((await agent.certificate())?.expires ?? 0) < agent.now();
  const folders = issuerFolders(options);
  const attempted = new AbortController();
  async function keepFiles(): Promise<void> {
    // The hook would otherwise start programs with the expired certificate while its renewal is under way.
    if (isExpired) await pause(RENEWAL_MILLISECONDS, AbortSignal.any([signal, attempted.signal]), clock);
    await keepTlsFolders(folders, signal);
  }
  const vouchAgain = (): void => void vouch?.().catch((error: unknown) => onEvent?.({ event: "failed", error }));
  const ended = new AbortController();
  const end = AbortSignal.any([signal, ended.signal]);
  /** An attestation that needs no new certificate causes no event. */
  async function keepVouching(): Promise<void> {
    while (!end.aborted) {
      vouchAgain();
      await pause(1_000 * CHECK_SECONDS.list, end, clock);
    }
  }
  await Promise.all([
    vouch && keepVouching(),
    keepFiles(),
    ...folders.map((folder) => watchEndingFiles(folder, end)),
    renews &&
      agent.keepCertified(signal, (event) => {
        attempted.abort();
        vouchAgain();
        if (event.event === "certified") onCertified?.(event.certificate);
        else onEvent?.({ event: "failed", error: event.error });
      }),
  ]).finally(() => ended.abort());
}

/** Time between two attempts to lock a data folder on a full disk. */
const LOCK_MILLISECONDS = 10_000;

/** Resolves once a device's folder can be locked again, or the signal is aborted. */
export async function untilWritable(path: string, signal: AbortSignal, clock?: Clock): Promise<void> {
  for (;;) {
    await pause(LOCK_MILLISECONDS, signal, clock);
    if (signal.aborted) return;
    try {
      return await (await openDeviceStore(path)).close();
    } catch (error) {
      if (!isUnwritable(error) && !hasCode(error, "folder-locked")) throw error;
    }
  }
}
