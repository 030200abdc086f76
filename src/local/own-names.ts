/** Own names of the local mesh: both roots permit them, and its registrar gets them. */
import { checkedNameSpace, covers } from "../base/encoding/x509/name-spaces.js";
import { MAXIMUM_SHARED_NAMES } from "../base/encoding/x509/x509-own-names.js";
import { meshNames } from "../ca/client/names/mesh-names.js";
import { changeOwnNames } from "../ca/client/names/permitting.js";
import { scopeOfNameSpace } from "../ca/core/names/name-grants.js";
import type { Progress } from "../cli/shared/progress.js";
import { withSender } from "../committee/client/ledger.js";
import { MAXIMUM_SCOPES } from "../committee/client/proposals/kinds/grant.js";
import { type LocalMesh, patiently, untilRead } from "./local-mesh.js";
import { LOCALHOST } from "./validator-folders.js";
import { giveLocalGrant } from "./local-grant.js";

/** Certificates end with their grant, and nothing renews it while the mesh runs. */
const GRANT_SECONDS = 10 * 365 * 86_400;

/**
 * Permits domains and ranges, and grants them to a registrar, unless an earlier start has.
 * @returns all names of the registrar, also those of earlier starts. @throws SwarmkeepError `bad-domain`
 */
export async function provideOwnNames(
  local: LocalMesh,
  registrar: string,
  domains: readonly string[],
  progress: Progress,
): Promise<readonly string[]> {
  const { ledger, operator } = local;
  const permit = [...new Set(domains.map(checkedNameSpace))];
  const { permitted, shared, grants } = await meshNames(ledger);
  const granted = grants.filter((grant) => grant.registrar === registrar).map(({ space }) => space);
  const missing = permit.filter((space) => !granted.some((outer) => covers(outer, space)));
  const usable = granted.filter((space) => [...permitted, ...permit].some((outer) => covers(outer, space)));
  const names = [...new Set([...usable, ...missing])];
  // Meshes of an earlier version lack it.
  const lacksLocalhost = !shared.includes(LOCALHOST) && shared.length < MAXIMUM_SHARED_NAMES;
  if (permit.length === 0 && !lacksLocalhost) return names;
  const change = { permit, shared: lacksLocalhost ? [...shared, LOCALHOST] : undefined };
  return progress.step("own names", async () => {
    await patiently(() =>
      withSender(ledger.endpoint, operator.wallet, (sender) => changeOwnNames(ledger, operator, sender, change)),
    );
    for (let first = 0; first < missing.length; first += MAXIMUM_SCOPES) {
      const scopes = missing.slice(first, first + MAXIMUM_SCOPES).map(scopeOfNameSpace);
      await giveLocalGrant(local, { registrar, scopes, indexes: 1n, candidates: 0n }, GRANT_SECONDS);
    }
    await untilRead(local);
    const forRegistrar = `the roots permit ${permit.join(", ")}, and the committee grants it to the registrar`;
    return { detail: permit.length > 0 ? forRegistrar : `the validators get the name ${LOCALHOST}`, value: names };
  });
}
