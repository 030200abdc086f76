/** Own names of the local mesh: both roots permit them, and its registrar gets them. */
import { checkedNameSpace, covers } from "../base/encoding/x509/name-spaces.js";
import { documentHolders } from "../ca/client/issuer/document-holders.js";
import { meshNames } from "../ca/client/names/mesh-names.js";
import { changeOwnNames } from "../ca/client/names/permitting.js";
import { scopeOfNameSpace } from "../ca/core/names/name-grants.js";
import type { Progress } from "../cli/shared/progress.js";
import { withSender } from "../committee/client/ledger.js";
import { MAXIMUM_SCOPES } from "../committee/client/proposals/kinds/grant.js";
import { PATH, decodeStatus } from "../committee/core/api.js";
import { type LocalMesh, patiently, until } from "./local-mesh.js";
import { giveLocalGrant } from "./registrar.js";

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
  const { permitted, grants } = await meshNames(ledger);
  const granted = grants.filter((grant) => grant.registrar === registrar).map(({ space }) => space);
  const missing = permit.filter((space) => !granted.some((outer) => covers(outer, space)));
  const usable = granted.filter((space) => [...permitted, ...permit].some((outer) => covers(outer, space)));
  const names = [...new Set([...usable, ...missing])];
  if (permit.length === 0) return names;
  return progress.step("own names", async () => {
    await patiently(() =>
      withSender(ledger.endpoint, operator.wallet, (sender) => changeOwnNames(ledger, operator, sender, { permit })),
    );
    for (let first = 0; first < missing.length; first += MAXIMUM_SCOPES) {
      const scopes = missing.slice(first, first + MAXIMUM_SCOPES).map(scopeOfNameSpace);
      await giveLocalGrant(local, { registrar, scopes, indexes: 1n, candidates: 0n }, GRANT_SECONDS);
    }
    await untilRead(local);
    return { detail: `the roots permit ${permit.join(", ")}, and the swarm grants it to the tenant`, value: names };
  });
}

/** Waits until the members have read the newest block, since a client may order at once. */
async function untilRead({ ledger, running }: LocalMesh): Promise<void> {
  const block = await ledger.endpoint.provider.getBlockNumber();
  const members = await documentHolders(ledger, "committee");
  await until(running, "the validators read the grant of names", 60, async () => {
    const answers = await Promise.allSettled(members.map((member) => member.request(PATH.status)));
    return answers.every((one) => one.status === "rejected" || decodeStatus(one.value).finalisedBlock >= block);
  });
}
