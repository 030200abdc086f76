/**
 * Time from a wrong part of a signature to a version of the key without the custodian that has signed it: the client reports the part, and
 * the others deal the shares anew. All custodians share one thread and one disk.
 */
import { join } from "node:path";

import { createKey } from "../../src/custody/client/custody-keys.js";
import {
  type CustodianServer,
  keysClient,
  newKey,
  startCustodians,
} from "../../test/custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../test/base/runtime/scratch.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";

const TURNS = 3;
const MESSAGE = new Uint8Array(32);

export const custodyRepairSeconds: OffchainFigure = {
  operation: "custodyRepairSeconds",
  unit: "s (3 of 5 shares)",
  goal: undefined,
  best: undefined,
  source: "HashiCorp Vault, AWS CloudHSM: an operator replaces a module",

  async measure() {
    const path = await scratchFolder();
    const client = await keysClient(join(path, "client"));
    const servers = await startCustodians(path, 5 + TURNS, [client.pin]);
    try {
      const standby = servers.slice(5).map(({ identity, endpoint }) => ({ pin: identity.pin, endpoint }));
      const key = newKey(servers.slice(0, 5), 3, client.folder.identity.pin);
      let record = await createKey(client, "key", { ...key, mandate: { standby, silence: 86_400, refresh: 0 } });
      const times: number[] = [];
      // The first one in the plan coordinates.
      const first = servers[0] as CustodianServer;
      for (let turn = 0; turn < TURNS; turn++) {
        servers[1 + turn]?.lie();
        const accusations: number[] = [];
        first.onAccused = () => void accusations.push(turn);
        let begun = 0;
        while (accusations.length === 0) {
          begun = performance.now();
          await client.custodians.sign(record, MESSAGE);
          await new Promise((resolve) => setTimeout(resolve, 50));
        }
        await first.caretaker?.look();
        times.push((performance.now() - begun) / 1_000);
        const next = await client.custodians.successor(record);
        if (next === undefined) throw new Error("the custodian was not replaced");
        record = next.record;
      }
      return median(times);
    } finally {
      client.close();
      for (const one of servers) await one.stop();
      await removeScratchFolders();
    }
  },
};
