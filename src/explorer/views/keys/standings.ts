/**
 * Reads how a customer's client rates the custodians of a key. It needs neither the lock nor the passphrase of the
 * client's folder, and keeps nothing.
 */
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { readClientSettings } from "../../../custody/client/client-settings.js";
import { storedPlans, trustFile } from "../../../custody/client/key-folder.js";
import { ReputationStore } from "../../../custody/client/reputation-store.js";
import { signersOf } from "../../../custody/core/plan.js";
import { type Standing, isAboveFloor, selectCustodians } from "../../../custody/core/selection.js";
import { shownText } from "../../decoding.js";
import type { CurrentKey, KeyStandings } from "./view.js";

/** Length of the request for which custodians are selected: that of a digest. */
const REQUEST_BYTES = 32;

/**
 * Rates the custodians of the version that the ledger lists, which may be newer than the client's own record.
 * @param folder data folder of the client
 * @throws SwarmkeepError `key-damaged`, `client-damaged`
 */
export async function standingsIn(folder: string, key: CurrentKey): Promise<KeyStandings> {
  const [name, plan] =
    [...(await storedPlans(folder))].find(
      ([, { keyId, customer }]) => toHex0x(keyId) === key.keyId && toHex0x(customer) === key.customer,
    ) ?? [];
  if (name === undefined || plan === undefined) return { unknown: "not-in-folder" };
  const targets = [...plan.custodians, ...(plan.mandate?.standby ?? [])];
  const up = key.custodians.filter(({ pin }) => !key.down.includes(pin));
  const custodians = [...up, ...key.custodians.filter((one) => !up.includes(one))].map(({ pin, shares }) => ({
    pin: fromHex0x(pin),
    shares,
    endpoint: targets.find((target) => toHex0x(target.pin) === pin)?.endpoint ?? "",
  }));
  // The client's own pin is sealed. The customer's can stand in, since it only marks observations as the client's own.
  const trust = new ReputationStore(trustFile(folder), plan.customer);
  const standings = await trust.standings(custodians.map(({ pin }) => pin));
  const selection = selectCustodians({ ...key, custodians: custodians.slice(0, up.length) }, standings, REQUEST_BYTES);
  const order = [...selection.order, ...[...custodians.keys()].slice(up.length)];
  const needed = signersOf(key);
  const chosen = up.reduce((sum, { shares }) => sum + shares, 0) < needed ? 0 : selection.chosen;
  return {
    name: shownText(name),
    needed,
    isDelegated: (await readClientSettings(folder)).coordinator === "custodian",
    custodians: order.map((position, rank) => {
      const { pin, endpoint } = custodians[position] as (typeof custodians)[number];
      const standing = standings[position] as Standing;
      return {
        pin: toHex0x(pin),
        ...(endpoint !== "" && { endpoint: shownText(endpoint) }),
        trust: standing.trust,
        latency: standing.latency,
        bandwidth: standing.bandwidth,
        isChosen: rank < chosen,
        isAboveFloor: isAboveFloor(standing),
      };
    }),
  };
}
