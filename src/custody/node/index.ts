/** Custody in a daemon: the custodian, if the process is one, and a validator's signatures for directories of keys. */
import { DIRECTORY_BODY_BYTES } from "../core/directory.js";
import { encodePartialAnswer } from "../../committee/core/api.js";
import { CUSTODY_PATH } from "../core/paths.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import type { CalledRoute, DaemonHost, DaemonModule, ValidatorHost } from "../../committee/node/published.js";
import { coSignDirectory, ofAnchors, ofRecords } from "./directory-signing.js";
import { type CustodianSettings, isCustodian } from "./settings.js";

/**
 * Opens the custodian, if configured. It must be the daemon's first module, because it serves before the ledger is
 * reachable.
 */
export async function openCustody(
  host: DaemonHost,
  settings: CustodianSettings,
  sealer: Sealer | undefined,
): Promise<DaemonModule> {
  if (sealer === undefined || !isCustodian(host.folder, settings)) return { routes: [] };
  const { openCustodianModule } = await import("./custodian-module.js");
  return openCustodianModule(host, settings, sealer);
}

export async function openDirectorySigning(host: ValidatorHost): Promise<DaemonModule> {
  const { context, signingStatus, calling, limited } = await host.connect();
  const route = (path: string, digestOf: Parameters<typeof coSignDirectory>[4]): CalledRoute => ({
    method: "POST",
    path,
    bodyBytes: DIRECTORY_BODY_BYTES,
    handle: (exchange) => {
      limited(exchange);
      const answer = coSignDirectory(context, signingStatus, calling.signatures, exchange.body, digestOf);
      return { body: encodePartialAnswer(answer) };
    },
  });
  return { routes: [route(CUSTODY_PATH.directory, ofRecords), route(CUSTODY_PATH.anchor, ofAnchors)] };
}
