/** Steps of time, of the committee and of the contracts. */
import { DEVICE_STEPS, ask } from "./devices.js";
import { QUORUM } from "./issuing-mesh.js";
import { DAY } from "./ledger.js";
import { addFleet, setStanding } from "./registrars.js";
import { forgeUses, tryCodes } from "./replays.js";
import type { Run, Step } from "./state.js";

export async function wait(run: Run, seconds: number): Promise<void> {
  await run.mesh.advance(Math.ceil(seconds));
  run.note(seconds < DAY / 10 ? `${seconds} s have passed` : `${(seconds / DAY).toFixed(1)} days have passed`);
}

export const MESH_STEPS = {
  seconds: (run) => wait(run, run.one([1, 20, 45, 600])),
  days: (run, { fleet }) =>
    wait(run, run.one([DAY, 3 * DAY, ...[0.15, 0.3, 0.55, 0.7].map((part) => part * fleet.lifetime)])),
  /** Replaces some members or all. The dishonest ones use the handover to try the codes that they know. */
  async rotate(run, device) {
    const { mesh } = run;
    // A code for any key is most at risk just after its use.
    if (device.enrolsBy === "first-boot code" && device.standing === "good") await DEVICE_STEPS.reset(run, device);
    if (run.chance(0.7)) await forgeUses(run);
    const leaving = run.draws.pick(mesh.committee, run.one([1, 2, QUORUM.t, QUORUM.t, QUORUM.n]));
    let highest = Math.max(...mesh.committee);
    await mesh.rotate(mesh.committee.map((number) => (leaving.includes(number) ? ++highest : number)));
    run.note(`members ${mesh.committee.join()} take office`);
    await tryCodes(run, device, highest);
  },
  async restart(run) {
    const member = run.one(run.mesh.committee);
    await run.mesh.stop(member);
    await run.mesh.follow(member);
    run.note(`member ${member} restarts`);
  },
  /** Begins a move, during which a tenant registers a fleet at the old contracts; or completes that move. */
  async move(run, { fleet: { tenant, lifetime, quota } }) {
    run.isMoving = !run.isMoving;
    run.note(run.isMoving ? "a move begins" : "the move is complete");
    if (run.isMoving) {
      const device = run.one(addFleet(run, tenant, { count: 300, lifetime, quota }));
      await ask(run, device);
      if (run.chance(0.5)) setStanding(run, device, "revoked", false);
      return;
    }
    const late = run.devices.map(({ fleet }) => fleet).filter(({ standing }) => standing === "late");
    run.mesh.ledger.move(late.map(({ fleetId }) => fleetId));
    for (const fleet of late) fleet.standing = "dropped";
  },
} satisfies Record<string, Step>;
