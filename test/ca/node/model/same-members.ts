/** Steps of a committee whose members stay. The faulty one loses rows, and changes when a weekly check has made it whole. */
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { CHECK_SECONDS } from "../../../../src/ca/node/issuing/same-members.js";
import { hexOf, serialOf } from "../../../../src/ca/record/entries.js";
import { decodeHandoverRequest } from "../../../../src/ca/record/pages.js";
import type { Call } from "../replication/record-mesh.js";
import { wait } from "./mesh-steps.js";
import { REPLAY_STEPS } from "./replays.js";
import type { Run, Step } from "./state.js";

const tableOf = ({ path, body }: Call) => (path === CA_PATH.records ? decodeHandoverRequest(body!).table : undefined);

async function forget(run: Run, tables: readonly string[]): Promise<void> {
  const { store } = run.mesh.at(run.dishonest).issued;
  await store.write(() => tables.forEach((table) => store.statement(`DELETE FROM ${table}`).run()));
  run.note(`member ${run.dishonest} silently loses its ${tables.join(", ")}`);
}

/** Returns the claims of a member that can still prevent a signature. */
const claimsAt = (run: Run, member: number): string[] =>
  run.devices.flatMap(({ index }) => {
    const serials = run.mesh.at(member).issued.claimedSerials(index);
    return serials.flatMap(({ period, k }) => (period === run.mesh.ledger.periodOf(index) ? `${index}/${k}` : []));
  });

/** Hands over to the same members. @param copies whether the faulty member has to get its claims back */
async function stay(run: Run, copies = false): Promise<void> {
  const { mesh, dishonest, now } = run;
  const claims = run.honest.flatMap((member) => claimsAt(run, member));
  const { network } = mesh;
  const copiers = new Set<number>();
  mesh.network = (call) => (tableOf(call) === "claims" && copiers.add(call.from), network(call));
  await mesh.rotate(mesh.committee).finally(() => (mesh.network = network));
  for (const member of mesh.committee.filter((one) => !copies && mesh.at(one).issued.state.checked !== now))
    run.check("truthful", !copiers.has(member), `member ${member} copies the claims without a reason`);
  const { issued } = mesh.at(dishonest);
  const isChecked = issued.state.checked === now && issued.state.through === now;
  run.note(`members ${mesh.committee.join()} stay in office${isChecked ? ", with the weekly check" : ""}`);
  if (!copies && !isChecked) return;
  const [own, current] = [claimsAt(run, dishonest), run.honest.flatMap((member) => claimsAt(run, member))];
  const signed = claims.filter((claim, i) => claims.indexOf(claim) < i && current.includes(claim));
  run.check(
    "truthful",
    signed.every((claim) => own.includes(claim)),
    `member ${dishonest} lacks a used serial`,
  );
  if (!isChecked) return;
  for (const { index, certificates } of run.devices) {
    const recorded = issued.certificates.ofDevice(index).map(serialOf);
    const isLacking = certificates.some(
      ({ serial, expires }) => expires > run.now && !recorded.includes(hexOf(serial).padStart(32, "0")),
    );
    run.check("listed", !isLacking, `member ${dishonest} lacks a certificate of device ${index}`);
  }
  run.liars.delete(dishonest);
  await mesh.rotate([dishonest, ...run.honest]);
  run.note(`member ${run.dishonest} is the faulty one now`);
}

export const SAME_MEMBER_STEPS = {
  stay: (run) => stay(run),
  async week(run) {
    await wait(run, CHECK_SECONDS);
    const { dishonest } = run;
    await stay(run);
    run.check("listed", run.dishonest !== dishonest, "a week has passed without the check");
  },
  lose: (run) => forget(run, run.one([["claims"], ["certificates", "recent"], ["claims", "certificates", "recent"]])),
  /** The faulty member would sign each used serial again. */
  async double(run, device) {
    await forget(run, ["claims"]);
    await REPLAY_STEPS.forward(run, device);
  },
  /** Leaves the state that a restore or a gap leaves. */
  async restore(run) {
    await wait(run, 1);
    await forget(run, ["claims", "certificates", "recent"]);
    const { issued } = run.mesh.at(run.dishonest);
    await issued.remember(run.chance(0.5) ? { begins: run.now } : { gaps: [[0, issued.state.through]] });
    await stay(run, true);
  },
} satisfies Record<string, Step>;
