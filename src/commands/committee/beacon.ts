/** `swarmkeep beacon ...`: verifies the mesh's random beacons. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { nobleBls } from "../../base/crypto/bls.js";
import {
  type BeaconChain,
  expectBeaconKeys,
  formatBeaconChain,
  parseBeaconChain,
  verifyBeaconChain,
} from "../../committee/core/beacon-chain.js";
import { beaconChainOf, readRotationHistory } from "../../operator/mesh/rotation-history.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { writeOutput } from "../../base/runtime/output.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { withLedger } from "../../committee/client/ledger.js";
import { type CommandContext, action, parseHex, readInput } from "../../terminal/command.js";
import { meshFileOf, text } from "../shared/sessions.js";

/** Largest accepted beacon file, in bytes. */
const MAXIMUM_FILE = 1 << 26;

interface VerifyOptions {
  readonly mesh?: string;
  readonly file?: string;
  readonly groupKey?: readonly string[];
  readonly out?: string;
}

export function register(group: Command): void {
  group
    .command("verify")
    .description("verify the whole chain of beacons, from the ledger or, offline, from a file")
    .option("--mesh <file>", "mesh.json, to read the ledger; by default the one in the founder's folder")
    .option("--file <file>", "a chain written by an earlier run; - is the standard input")
    .option(
      "--group-key <hex...>",
      "expected group keys, 48 bytes each, in the order of their generations; required with --file",
    )
    .option("--out <file>", "write the chain to this file, to verify it without the ledger")
    .action(action<VerifyOptions>(verify));
}

async function verify(context: CommandContext, options: VerifyOptions): Promise<void> {
  // Checked before any connection is made.
  const expected = options.groupKey?.map((key) => parseHex(key, "--group-key", 48));
  const chain = options.file === undefined ? await fromLedger(context, options) : await fromFile(options.file, options);
  if (expected !== undefined) expectBeaconKeys(chain, expected);
  verifyBeaconChain(chain, nobleBls);
  if (options.out !== undefined) await writeOutput(options.out, formatBeaconChain(chain), PUBLIC_FILE);

  const { links, keys, meshId } = chain;
  const last = links.at(-1);
  const facts = {
    verified: links.length,
    meshId,
    firstEpoch: links[0]?.epoch ?? null,
    lastEpoch: last?.epoch ?? null,
    lastBeacon: last?.value ?? null,
    keys: keys.map(({ fromEpoch, blsKey }) => ({ fromEpoch, blsKey })),
  };
  context.print(
    facts,
    last === undefined
      ? "No beacon yet: the first one is made when the first epoch ends."
      : [
          `${links.length} beacons, of epochs ${links[0]?.epoch} to ${last.epoch}: each is linked to the previous one and signed by the committee`,
          `last beacon  ${bytesToHex(last.value)}`,
          ...keys.map(({ fromEpoch, blsKey }) => `group key    ${bytesToHex(blsKey)} from epoch ${fromEpoch} on`),
        ].join("\n"),
  );
}

async function fromLedger(context: CommandContext, { mesh }: VerifyOptions): Promise<BeaconChain> {
  const file = await meshFileOf(context, mesh);
  return withLedger(file, async (ledger) => beaconChainOf(ledger, await readRotationHistory(ledger)));
}

async function fromFile(path: string, { mesh, groupKey }: VerifyOptions): Promise<BeaconChain> {
  if (mesh !== undefined) {
    throw new SwarmkeepError("--file and --mesh exclude each other", {
      kind: "usage",
      code: "conflicting-options",
      advice: "Give one of them; with --file, --group-key gives the expected group keys.",
    });
  }
  const chain = parseBeaconChain(text(await readInput(path, MAXIMUM_FILE)));
  if (chain.links.length === 0) {
    throw new SwarmkeepError("the file contains no beacon", {
      kind: "refused",
      code: "no-beacon",
      advice: "Write it again with --out after the first epoch has ended.",
    });
  }
  if (groupKey !== undefined) return chain;
  throw new SwarmkeepError("--file needs --group-key, since anyone can write a file that is signed by its own keys", {
    kind: "usage",
    code: "option-missing",
    advice: "Give the group keys of a trust bundle, in order of generation: swarmkeep cert show <bundle>.",
  });
}
