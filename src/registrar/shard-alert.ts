/** The steps of `rotateShards`. */
import { refused } from "../base/statements/errors.js";
import { blockTime } from "../committee/client/ledger.js";
import { withFleetLock } from "../shards/client/registrar/fleet-lock.js";
import {
  expectStillJoint,
  foreignSettings,
  readJointFleet,
  renewJoint,
} from "../shards/client/registrar/joint/rotation.js";
import { endShards, liftedLimits, usableVersionsBefore } from "../shards/client/registrar/map-changes.js";
import { noteWithdrawal } from "../shards/client/registrar/withdrawals.js";
import { authorOf, rotationNotes } from "./audit/orders.js";
import type { PartRunner } from "./operations/changes.js";
import { ownFleet } from "./own-fleet.js";
import { type Confined, expectWhole } from "./requests.js";
import type { RegistrarSession } from "./session.js";

/** @param versionToEnd gets the newest version, and returns the one that was the newest at the request's first attempt */
export async function rotateOnAlert(
  session: RegistrarSession,
  request: Confined & { readonly fleet: number },
  versionToEnd: (newest: number) => Promise<number>,
  run: PartRunner = (_part, send) => send(),
) {
  const fleetId = expectWhole(request.fleet, "fleet", undefined, 1);
  const beforePosting = rotationNotes(session.registrar.folder, authorOf(request));
  const folder = session.registrar.folder.file("shards");
  return session.connected(async ({ ledger }) => {
    await ownFleet(session, ledger, request, fleetId);
    const readFleet = async () => (await readJointFleet({ ledger, folder }, fleetId)) ?? notJoint(fleetId);
    // A fleet of the registrar's way can be locked for hours.
    await readFleet();
    return withFleetLock(folder, fleetId, () =>
      session.sending({ ledger }, async (sender) => {
        const [on, fleet] = [{ ledger, sender, folder, beforePosting }, await readFleet()];
        const newest = expectStillJoint(fleet);
        const endedVersion = await versionToEnd(newest.version);
        const renew = async () => {
          const limits = await liftedLimits(
            ledger,
            { fleetId, version: newest.version },
            await blockTime(ledger.endpoint),
          );
          return run({ number: 1, parts: 1 + limits.length, devices: [] }, () => renewJoint(on, fleet));
        };
        // The new version comes first, so that a failure never leaves the fleet without one.
        const { version, validUntil } = newest.version > endedVersion ? newest : await renew();
        // The keys of an earlier version in its grace period are as much at risk.
        const earlier = await usableVersionsBefore(ledger, fleetId, endedVersion);
        for (const one of [endedVersion, ...earlier].filter((number) => number < version)) {
          const ended = { fleetId, subject: 0, version: one };
          await endShards(on, ended);
          await noteWithdrawal(ledger, folder, ended);
        }
        return { fleet: fleetId, version, validUntil, endedVersion, warnings: [foreignSettings(fleet) ?? []].flat() };
      }),
    );
  });
}

function notJoint(fleetId: number): never {
  throw refused(
    "not-joint",
    `fleet ${fleetId} has no joint shards`,
    `Run \`swarmkeep shards generate --fleet ${fleetId}\`, which rotates shards of the registrar's way. For rotations on an alert, add --joint and --owner.`,
  );
}
