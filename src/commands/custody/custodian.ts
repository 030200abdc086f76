/**
 * `swarmkeep custodian init | run`: runs the same daemon as `swarmkeep holder`, in the same data folder, to hold shares
 * of keys in custody.
 */
import { join } from "node:path";

import type { Command } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { isCustodian } from "../../custody/node/settings.js";
import { registerHolder } from "../shards/holder.js";

export function register(group: Command): void {
  registerHolder(group, {
    name: "custodian",
    serves: "hold shares of customers' keys",
    expect(path, settings) {
      if (isCustodian({ file: (...names) => join(path, ...names) }, settings)) return;
      throw new SwarmkeepError(`the custodian in ${path} would have no customer`, {
        kind: "usage",
        code: "no-customer",
        advice: "Run `swarmkeep custodian init` with --customer and the pin that the customer's `keys init` prints.",
        details: { path },
      });
    },
  });
}
