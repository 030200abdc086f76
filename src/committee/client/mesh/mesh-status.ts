/** Current state of a mesh on the ledger, for information only: nothing here is verified. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { ZeroAddress } from "ethers";

import { toHex0x } from "../../../base/encoding/hex.js";
import { newestCeremony } from "../../../base/ledger/newest-ceremony.js";
import { paysRewards } from "../../../base/ledger/reward-projection.js";
import { formatEther } from "../../../base/statements/ether.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import { type MeshLedger, VALIDATOR_STATES, blockTime } from "../ledger.js";
import { type MeshParameters, PUBLIC_PARAMETERS } from "./parameters.js";

const PHASES = ["none", "accept", "deal", "complain", "acknowledge", "active", "abandoned"] as const;

export async function meshStatus(ledger: MeshLedger) {
  const { contracts, mesh, endpoint, addresses, places } = ledger;
  const { anchor, groupKeys, ceremony, registry, revocations, fleets, rotation, measurement, reputation } = contracts;
  const [time, start, parameters, office, running, candidates, head, checkpoint, counts, pool] = await Promise.all([
    blockTime(endpoint),
    anchor.start(),
    anchor.parameters(),
    groupKeys.office(),
    newestCeremony(ceremony),
    registry.candidates(),
    revocations.latestHead(),
    revocations.latestCheckpoint(),
    Promise.all([fleets.grantCount(), fleets.fleetCount(), fleets.nextIndex()]),
    Promise.all([contracts.rewards.unallotted(), contracts.rewards.totalOwed()]),
  ]);
  const [grants, fleetCount, nextIndex] = counts.map(Number) as [number, number, number];
  const certificateHash = office.generation === 0n ? undefined : await anchor.certificateHash(office.generation);
  const seats = quorumOf(Number(parameters.committeeSize));
  return {
    meshId: toHex0x(mesh.meshId),
    chainId: mesh.chainId,
    rootFingerprint: mesh.rootFingerprint,
    started: Number(start),
    time,
    contracts: { ...addresses },
    release: await ledger.release(),
    /** Number of moves to other contracts, and the trust anchor of a move in progress. */
    moves: places.all.length - 1,
    movingTo: places.next?.anchor,
    parameters: Object.fromEntries(
      (Object.keys(PUBLIC_PARAMETERS) as (keyof MeshParameters)[]).map((name) => [name, parameters[name]]),
    ) as Record<keyof MeshParameters, bigint>,
    quorum: { seats: seats.n, faulty: seats.f, signatures: seats.t },
    office:
      office.generation === 0n
        ? undefined
        : {
            generation: Number(office.generation),
            epoch: Number(office.epoch),
            committee: office.committee.filter((account) => account !== ZeroAddress),
            certified: certificateHash !== undefined && !/^0x0{64}$/.test(certificateHash),
          },
    ceremony:
      running === undefined
        ? undefined
        : {
            number: Number(running.number),
            phase: PHASES[Number(running.status.phase)] ?? "unknown",
            attempt: Number(running.status.attempt),
            accepted: running.status.accepted.toString(2).replaceAll("0", "").length,
            deadline: Number(running.status.deadline),
          },
    members: await Promise.all(
      candidates.map(async (account, rank) => {
        const [{ state, stake, endpoint: address, scope }, quality, score, weight] = await Promise.all([
          registry.validator(account),
          measurement.qualityOf(rank),
          reputation.scoreOf(account),
          rotation.weightOf(rank),
        ]);
        return {
          account,
          /** From 1; undefined for a candidate that is not in office. */
          seat: seatOf(office.committee, account),
          state: VALIDATOR_STATES[Number(state)] ?? "unknown",
          stake,
          endpoint: address,
          scope,
          quality: Number(quality),
          reputation: Number(score),
          weight: Number(weight),
        };
      }),
    ),
    head:
      head.number === 0n
        ? undefined
        : { number: Number(head.number), issued: Number(head.issued), expires: Number(head.expires) },
    checkpoint:
      checkpoint.number === 0n
        ? undefined
        : { number: Number(checkpoint.number), block: Number(checkpoint.blockNumber) },
    /** Wei. */
    rewards: { unallotted: pool[0], owed: pool[1] },
    grants,
    fleets: fleetCount,
    devices: nextIndex,
  };
}

function seatOf(committee: readonly string[], account: string): number | undefined {
  const index = committee.indexOf(account);
  return index < 0 ? undefined : index + 1;
}

export type MeshStatus = Awaited<ReturnType<typeof meshStatus>>;

/** Formats the status as text, with a line or two on each subject. @param issuer lines that the ledger does not have */
export function describeStatus(status: MeshStatus, issuer: readonly string[] = []): string {
  const { office, ceremony, members, head, quorum } = status;
  const keys =
    office === undefined
      ? "no group keys yet"
      : `generation ${office.generation}, epoch ${office.epoch}, ${office.committee.length} validators in office, ${
          office.certified ? "certified by the root" : "NOT certified by the root yet (swarmkeep mesh certify)"
        }`;
  const lines = [
    `mesh         ${status.meshId}`,
    `root         SHA-256 ${bytesToHex(status.rootFingerprint)}`,
    `chain        ${status.chainId}, anchor ${status.contracts.anchor}, contracts of release ${status.release}`,
    ...(status.movingTo === undefined
      ? []
      : [`moving       to the trust anchor ${status.movingTo} (swarmkeep mesh migrate)`]),
    `keys         ${keys}`,
    ...issuer,
    `quorum       ${quorum.signatures} of ${quorum.seats} validators sign, ${quorum.faulty} may be faulty`,
    `ceremony     ${
      ceremony === undefined ? "none yet" : `number ${ceremony.number}, attempt ${ceremony.attempt}, ${ceremony.phase}`
    }`,
    `head         ${head === undefined ? "none posted" : `number ${head.number}, expires in ${head.expires - status.time} s`}`,
    `fleets       ${status.fleets}, grants ${status.grants}, device indexes used ${status.devices}`,
    `rewards      ${
      !paysRewards(status.parameters)
        ? "not enabled for this mesh"
        : `${formatEther(status.rewards.unallotted)} in the pool, ${formatEther(status.rewards.owed)} to claim`
    }`,
    ...members.map(
      ({ account, seat, state, quality, reputation, endpoint }) =>
        `validator    ${account} ${(seat === undefined ? "no seat" : `seat ${seat}`).padEnd(7)} ${state.padEnd(8)} quality ${String(quality).padEnd(2)} reputation ${String(reputation).padEnd(2)} ${endpoint}`,
    ),
    ...Object.entries(status.parameters).map(([name, value]) => `parameter    ${name} ${value}`),
  ];
  return lines.join("\n");
}
