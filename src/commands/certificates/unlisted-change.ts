/** Warns that a change on the ledger reaches no verifier while the committee cannot sign a list. */
import { ZeroAddress } from "ethers";

import { uplink } from "../../base/net/link-speed.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { quorumOf } from "../../base/statements/quorum.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { QUORUM_ADVICE } from "../../committee/core/lost-quorum.js";
import { type NamedMember, memberNamed } from "../../committee/core/operator-name.js";
import { missingForQuorum } from "../../operator/mesh/signing-check.js";
import type { RegistrarSession } from "../../registrar/session.js";
import { type CommandContext, warnAfterSuccess } from "../../terminal/command.js";

export async function warnIfUnlisted(context: CommandContext, session: RegistrarSession): Promise<void> {
  // The change has succeeded, so a failure of this check must not fail the command.
  const missing = await session.connected(({ ledger }) => missingMembers(ledger)).catch(() => []);
  if (missing.length === 0) return;
  const which = missing.map(memberNamed).join(", ");
  warnAfterSuccess(
    context,
    new SwarmkeepError(
      `no new revocation list shows this to verifiers until the mesh has a quorum; not ready: ${which}`,
      {
        kind: "network",
        code: "cannot-sign",
        advice: QUORUM_ADVICE,
      },
    ),
  );
}

async function missingMembers({ contracts }: MeshLedger): Promise<NamedMember[]> {
  const seats = [...(await contracts.groupKeys.committee())];
  const members = await Promise.all(
    seats
      .filter((account) => account !== ZeroAddress)
      .map(async (account) => {
        const { endpoint, tlsPin, operator } = await contracts.registry.validator(account);
        return { account, endpoint, tlsPin, operator };
      }),
  );
  return uplink.promptly(() => missingForQuorum(members, quorumOf(seats.length).t));
}
