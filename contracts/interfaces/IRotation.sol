// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {IAdopter} from "./IAdoption.sol";
import {IMeasurement} from "./IMeasurement.sol";
import {IReputation} from "./IReputation.sol";
import {IRewardPool} from "./IRewardPool.sol";
import {IValidatorRegistry} from "./IValidatorRegistry.sol";

/// @title Rotation of the committee: epochs, weights and the draw
/// @notice A turn leads from the committee in office to the next one: {freeze} locks the weights and records a block,
/// {postBeacon} accepts the committee's signature over that block, and the beacon determines one permutation of the
/// candidates, in whose order the key ceremony invites them ({drawn}). Anyone may call these functions.
/// docs/protocol/committee.md, section 2 has the states.
interface IRotation is IAdopter {
    /// @notice The state of one committee rotation, recorded by {freeze}.
    /// @param epoch Epoch of the next committee; 0 before the first turn.
    /// @param seats Seats of the next committee.
    /// @param candidates Number of leaves in the weight tree at the freeze.
    /// @param blockNumber The block of the freeze.
    /// @param isDrawn Whether the beacon of the turn is posted. {lastBeacon} then returns it.
    /// @param prevrandao Randomness of that block (EIP-4399).
    struct Turn {
        uint64 epoch;
        uint8 seats;
        uint16 candidates;
        uint64 blockNumber;
        bool isDrawn;
        bytes32 prevrandao;
    }

    /// @notice Candidate number `rank` of the registry has the weight `weight` in the next draw.
    event WeightChanged(uint256 indexed rank, address indexed account, uint256 weight);
    /// @notice The swarm has ended `epoch` early: {freeze} no longer waits for `epochSeconds`.
    event HandoverRequested(uint64 indexed epoch);
    /// @notice The freeze that ends `epoch` needs another call, which continues with candidate number `next`.
    event WeighingPaused(uint64 indexed epoch, uint256 next);
    /// @notice The weights are locked until the committee of `epoch` takes office.
    event Frozen(uint64 indexed epoch, uint64 blockNumber, bytes32 prevrandao, uint8 seats, uint16 candidates);
    /// @notice The beacon of `epoch`: the hash of `signature`.
    event BeaconPosted(uint64 indexed epoch, bytes32 beacon, bytes32 previous, BLS12381.G2Point signature);
    /// @notice Committees have `seats` seats from the next freeze on.
    event CommitteeResized(uint8 seats);
    /// @notice Draws exclude candidates that lack an attestation, whenever the attestation log `log` requires one.
    event AttestationsFollowed(address log);

    /// @notice Rotation is off: the genesis has 0 for the parameter epochSeconds.
    error RotationOff();
    /// @notice No committee is in office yet: the first one comes from the key generation.
    error NoCommittee();
    /// @notice The committee of `epoch` stays in office until `until`: freeze after that.
    error EpochLasts(uint64 epoch, uint64 until);
    /// @notice The request is for epoch `given`, but the committee of epoch `actual` is in office.
    error NotEpochInOffice(uint64 given, uint64 actual);
    /// @notice The handover that ends `epoch` has already been requested, or has begun.
    error EpochEnding(uint64 epoch);
    /// @notice The committee of `epoch` is in probation until head `head` is posted.
    error InProbation(uint64 epoch, uint64 head);
    /// @notice The weights are locked since block `blockNumber`, until the committee of `epoch` takes office.
    error WeightsFrozen(uint64 epoch, uint64 blockNumber);
    /// @notice Only `candidates` candidates have a weight, and there are `seats` seats: more have to register.
    error TooFewWeights(uint256 candidates, uint256 seats);
    /// @notice The current rotation is for epoch `actual` (0: there is none), not `given`.
    error WrongTurn(uint64 given, uint64 actual);
    /// @notice The freeze is final from block `from` on.
    error FreezeNotFinal(uint64 from, uint256 blockNumber);
    /// @notice The beacon of `epoch` was already posted.
    error BeaconKnown(uint64 epoch);
    /// @notice The beacon of `epoch` has not been posted yet.
    error BeaconMissing(uint64 epoch);
    /// @notice A committee has 4 to 32 seats, not `seats`.
    error InvalidSeats(uint256 seats);
    /// @notice The weights of these candidates have not changed.
    error NothingStale();

    /// @notice Recomputes the weights of candidates, by their number in the registry, from stake, quality and
    /// reputation. Anyone may call it, except during a turn. Reverts if no weight changes.
    function refresh(uint256[] calldata ranks) external;

    /// @notice Makes the next {freeze} weigh the candidates whose quality has changed. Only the {measurement} may call
    /// it.
    /// @param first A multiple of 64.
    /// @param changed Bit i, below 64, stands for candidate number `first + i`.
    function markStale(uint256 first, uint256 changed) external;

    /// @notice Ends the epoch in office early, authorised by the swarm's single-use statement Handover(epoch, expiry).
    /// The usual turn follows, and still waits for the end of a probation. A turn that has begun is not repeated.
    function requestHandover(uint64 epoch, uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice Starts a turn, once the committee in office has passed its probation, and has served `epochSeconds` or
    /// requested a handover. It first weighs all candidates that have no weight and have not left, and those whose
    /// quality has changed. So the draw includes every candidate that has been eligible since the epoch's end.
    /// @dev One call weighs 32 candidates. If more are left, it emits {WeighingPaused} instead of {Frozen}. Others can
    /// add to the work after its gas was estimated, by up to 3,000,000 gas.
    function freeze() external;

    /// @notice Accepts the beacon of the turn: the hash of the swarm's signature over the ordered statement
    /// Beacon(epoch, previous, blockNumber, prevrandao). The freeze must be final, which takes `finalityBlocks`, or 64
    /// if that parameter is 0. Without the randomness of a new block, t shares of one epoch would reveal all later
    /// beacons.
    function postBeacon(uint64 epoch, BLS12381.G2Point calldata signature) external;

    /// @notice Changes the committee size from the next freeze on, authorised by the swarm's single-use statement
    /// CommitteeResize(seats, decision, expiry), where `decision` is {decisions} + 1.
    function resize(uint8 seats, uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice Registers the caller as the attestation log ({attestations}). The log calls this with each
    /// AttestedValidators statement, which the swarm signs in the log's domain.
    function followAttestations(
        uint64 fleetId,
        uint64 decision,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Sets the committee size and the attestation log (zero for none) back to those from before stolen keys
    /// may have changed them, and makes the next {freeze} weigh all candidates. Only the {IRecovery} may call it.
    function restore(uint8 size, address log) external;

    /// @notice The attestation log that reports whether attestation is required and which candidates are attested; zero
    /// for none. A move copies the predecessor's log.
    function attestations() external view returns (address);

    /// @notice Members `from` to `from + count - 1` of the turn's permutation; fewer where it ends. A candidate that
    /// lacks a required attestation is zero, here and in {undrawn}, so that the key ceremony does not invite it.
    function drawn(uint256 from, uint256 count) external view returns (address[] memory accounts);

    /// @notice Returns the first `count` candidates that were not in the draw: candidates without a weight at the
    /// freeze and, unless admission is open, candidates that joined later. The list is in registry order and includes
    /// ineligible candidates, so that positions do not change during a turn.
    function undrawn(uint256 count) external view returns (address[] memory accounts);

    /// @notice Epoch and size of the next committee, for the key ceremony. Reverts unless the beacon is posted.
    function due() external view returns (uint64 epoch, uint8 seats);

    /// @notice The newest epoch that {requestHandover} has ended; 0 if there is none.
    function endedEpoch() external view returns (uint64);
    /// @notice The newest turn.
    function turn() external view returns (Turn memory);
    /// @notice Whether the weights are locked.
    function isFrozen() external view returns (bool);
    /// @notice The newest beacon, or the mesh id before the first beacon. The next beacon is the hash of a signature
    /// that covers this value. Earlier beacons are in the events.
    function lastBeacon() external view returns (bytes32);
    /// @notice Number of resizes that the swarm has decided. The next one is signed with this number plus 1.
    function decisions() external view returns (uint64);
    /// @notice Seats of committees from the next freeze on.
    function seats() external view returns (uint8);
    /// @notice The weight of a candidate, by its number in the registry.
    function weightOf(uint256 rank) external view returns (uint256);
    /// @notice The weight that {refresh} would give a candidate now.
    function currentWeightOf(uint256 rank) external view returns (address account, uint256 weight);
    /// @notice The sum of all weights.
    function totalWeight() external view returns (uint256);
    /// @notice The registry of candidates and their stakes.
    function registry() external view returns (IValidatorRegistry);
    /// @notice The contract that measures the quality of candidates.
    function measurement() external view returns (IMeasurement);
    /// @notice The reputation of candidates.
    function reputation() external view returns (IReputation);
    /// @notice The pool that pays committee members.
    function rewards() external view returns (IRewardPool);
}
