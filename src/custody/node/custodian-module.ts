/** The custodian as a module of a daemon. Only processes that are custodians load this file. */
import type { Sealer } from "../../base/runtime/sealed-file.js";
import type { DaemonHost, DaemonModule } from "../../committee/node/published.js";
import { custodyRoutes } from "./custody-routes.js";
import { openCustodian } from "./open-custodian.js";
import type { CustodianSettings } from "./settings.js";
import { WithoutLedger } from "./without-ledger.js";

export async function openCustodianModule(
  host: DaemonHost,
  settings: CustodianSettings,
  sealer: Sealer,
): Promise<DaemonModule> {
  const custodian = await openCustodian({ ...host, settings, sealer });
  const withoutLedger = new WithoutLedger({ ...host, custodian });
  host.atEnd(() => withoutLedger.close());
  const { calling } = await host.connect(() => withoutLedger.serve());
  return { routes: custodyRoutes(custodian, calling), beforeListening: () => withoutLedger.close() };
}
