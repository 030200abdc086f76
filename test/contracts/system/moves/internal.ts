/** Calls that only a contract of the mesh may send. No party can, which the adversary tries all the same. */
import { ZeroHash, id } from "ethers";

import { FAR, SCOPES, blsPublicKey } from "../../mesh.js";
import type { Actor, Moves } from "../actor.js";
import { BATCH, anyDevice } from "./registrar.js";

const ownMembers = (a: Actor) => a.party.validators.map((account) => ({ account, operator: id(account) }));

export const INTERNAL_MOVES = {
  async "groupKeys.setOffice"(a) {
    const { generation, epoch, ceremony } = await a.place.groupKeys.office();
    const keys = { blsKey: blsPublicKey(a.dice.secret()), edKey: a.dice.word(), verificationRoot: ZeroHash };
    const next = { generation: generation + 1n, epoch: epoch + 1n, ceremony, ...keys, committee: a.party.validators };
    return a.place.groupKeys.setOffice.populateTransaction(next);
  },
  "registry.acceptGenesis": (a) => a.place.registry.acceptGenesis.populateTransaction(ownMembers(a)),
  "registry.acceptRecovery": (a) => a.place.registry.acceptRecovery.populateTransaction(ownMembers(a)),
  "registry.slash": async (a) => a.place.registry.slash.populateTransaction(await a.anyAccount(), 0),
  "registry.closeAdoption": (a) => a.place.registry.closeAdoption.populateTransaction(),
  "registry.undoChanges": (a) => a.place.registry.undoChanges.populateTransaction(0, 1),
  "rotation.markStale": (a) => a.place.rotation.markStale.populateTransaction(0, 1),
  "rotation.restore": (a) => a.place.rotation.restore.populateTransaction(32, a.from),
  "anchor.cancelPendingChanges": (a) => a.place.anchor.cancelPendingChanges.populateTransaction(),
  "groupKeys.disableKeys": (a) => a.place.groupKeys.disableKeys.populateTransaction(),
  "groupKeys.recordWitness": (a) => a.place.groupKeys.recordWitness.populateTransaction(),
  "anchor.closeAdoption": (a) => a.place.anchor.closeAdoption.populateTransaction(),
  "rotation.closeAdoption": (a) => a.place.rotation.closeAdoption.populateTransaction(),
  "rewards.closeAdoption": (a) => a.place.rewards.closeAdoption.populateTransaction(),
  "reputation.adopt": (a) => a.place.reputation.adopt.populateTransaction(a.world.accounts, []),
  "ceremony.startRekey": (a) => a.place.ceremony.startRekey.populateTransaction(true),
  "generations.startRecovery": (a) => a.place.generations.startRecovery.populateTransaction(a.party.validators),
  "fleets.acceptGenesis": (a) =>
    a.place.fleets.acceptGenesis.populateTransaction([
      { account: a.from, scopes: SCOPES, indexes: 1, candidates: 1, expiry: FAR },
    ]),
  "fleets.takeCandidate": (a) => a.place.fleets.takeCandidate.populateTransaction(BATCH, anyDevice(a)),
  "fleets.closeAdoption": (a) => a.place.fleets.closeAdoption.populateTransaction(),
  "revocations.closeAdoption": (a) => a.place.revocations.closeAdoption.populateTransaction(),
} satisfies Moves;
