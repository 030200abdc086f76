/** The P-256 issuer in a validator (experimental; docs/protocol.md, section 27). */
import type { ValidatorHost, ValidatorModule } from "../../../committee/node/published.js";
import { openKeys } from "./key/open-keys.js";
import { openRootDocuments } from "./root-documents.js";

export async function openIssuer(host: ValidatorHost): Promise<ValidatorModule> {
  const member = await host.connect();
  const documents = await openRootDocuments(host, member);
  const keys = openKeys(host, member, documents.chain);
  return {
    routes: [...documents.routes, ...keys.routes],
    onFinalised: () => documents.onFinalised(),
  };
}
