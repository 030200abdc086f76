// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";

/// @title The group keys and the committee in office
/// @notice A generation of the two keys lasts until a re-key or a recovery. Within a generation, resharing hands the
/// keys to the committee of the next epoch. The key ceremony puts committees into office.
interface IGroupKeys {
    /// @notice A committee and the keys it holds.
    /// @param generation Generation of the keys, from 1.
    /// @param epoch Epoch of the committee, from 1. It continues across generations.
    /// @param ceremony Number of the key ceremony that formed the committee.
    /// @param blsKey The BLS12-381 group key (EIP-2537 encoding).
    /// @param edKey The Ed25519 group key (RFC 8032 encoding).
    /// @param verificationRoot Merkle root of the verification keys of all seats (docs/protocol/committee.md, section
    ///   1.4).
    /// @param committee Accounts in seat order, seat 1 first; zero for an empty seat.
    struct Office {
        uint64 generation;
        uint64 epoch;
        uint64 ceremony;
        BLS12381.G1Point blsKey;
        bytes32 edKey;
        bytes32 verificationRoot;
        address[] committee;
    }

    /// @notice What a committee must prove after it took over by resharing.
    /// @param head The probation ends once this head, or a later one, is posted: the `probationHeads`-th scheduled head
    /// after the committee took office. The previous committee holds shares of the same keys, but does not sign heads
    /// of that time.
    /// @param until Unix time from which the office can revert to the previous committee; 0 for a committee without
    /// probation.
    struct Probation {
        uint64 head;
        uint64 until;
    }

    /// @notice How the mesh moved here; all zero if it began here or has not moved yet.
    /// @param blockNumber The block of {takeOver}.
    /// @param deployedIn The block in which this contract was deployed. All events of the move are between these two
    /// blocks.
    /// @param time Unix time of {takeOver}.
    struct Move {
        uint64 blockNumber;
        uint64 deployedIn;
        uint64 time;
    }

    /// @notice A committee that was in office when a statement changed who may be drawn or, with open admission,
    /// before a handover. For a limited time it may declare the keys compromised ({IRecovery-declareCompromise}), as
    /// the committee in office may.
    /// @param time Unix time of the record, which ends after twice `recoverySeconds`.
    /// @param candidates Number of accounts that had been admitted at that time.
    /// @param seats {IRotation-seats} at that time.
    /// @param attestations {IRotation-attestations} at that time.
    struct Witness {
        uint64 epoch;
        uint64 time;
        uint64 candidates;
        uint8 seats;
        address attestations;
        address[] committee;
    }

    /// @notice A committee took office. The keys change only if the generation changes.
    event OfficeTaken(
        uint64 indexed generation,
        uint64 indexed epoch,
        uint64 indexed ceremony,
        BLS12381.G1Point blsKey,
        bytes32 edKey,
        bytes32 verificationRoot,
        address[] committee
    );

    /// @notice The committee of `epoch` must post head `head`, or a later one, by `until`.
    event ProbationBegan(uint64 indexed epoch, uint64 head, uint64 until);

    /// @notice The committee of epoch `failed` did not post the required head, and the previous committee is in office
    /// again. {OfficeTaken} follows with the next epoch.
    event OfficeReverted(uint64 indexed failed);

    /// @notice {verify} accepts no statement of the keys of `generation` any more.
    event KeysDisabled(uint64 indexed generation);

    /// @notice The committee of `epoch` is a {Witness} before Unix time `until`.
    event WitnessRecorded(uint64 indexed epoch, uint64 until);

    /// @notice After generation `current` comes the same or the next one, not `generation`.
    error WrongGeneration(uint64 generation, uint64 current);
    /// @notice After epoch `current` comes the next one, not `epoch`.
    error WrongEpoch(uint64 epoch, uint64 current);
    /// @notice Validator `account` was removed during the ceremony, so this attempt cannot be activated. A handover
    /// continues with the next attempt, and a re-key has to be proposed again.
    error MemberRemoved(address account);
    /// @notice The keys of `generation` cannot change: new keys need a new generation.
    error KeysOfGenerationChanged(uint64 generation);
    /// @notice The BLS key is outside the subgroup or infinity, or the Ed25519 key is zero.
    error InvalidGroupKey();
    /// @notice The previous committee can be restored only after `until`, and only if head `head` has not been posted
    /// (0: the committee is not in probation).
    error OfficeStays(uint64 head, uint64 until);
    /// @notice A committee has 4 to 32 seats, not `seats`.
    error InvalidCommitteeSize(uint256 seats);

    /// @notice Ceremony `ceremony` at the predecessor can still slash members that move (0: its committee is in
    /// probation). Wait until that is over.
    error PredecessorBusy(uint64 ceremony);
    /// @notice The predecessor has numbered ceremonies up to `newest`, but this deployment starts at `first`: name a
    /// successor that was deployed later.
    error CeremoniesOverlap(uint64 newest, uint64 first);
    /// @notice `eligible` members of the committee in office have registered here with enough stake; `needed` are
    /// required.
    error TooFewStaked(uint256 eligible, uint256 needed);
    /// @notice Only `deployer`, which deployed these contracts, and members in office can complete the move, not
    /// `caller`.
    error NotDeployerOrMember(address caller, address deployer);

    /// @notice Puts a committee into office. Only the key ceremony may call it, after the committee has proved by a
    /// signature that it holds the keys. Reverts if a member has been removed since its invitation.
    function setOffice(Office calldata next) external;

    /// @notice Returns the office to the previous committee if the new one did not post the required head during its
    /// probation. Anyone may call it. The keys stay the same, and a new epoch begins.
    function revertOffice() external;

    /// @notice Moves the mesh here permanently: the predecessor's committee takes office here, with the same keys and
    /// the next epoch number. The deployer or a current member may call it once all records are copied
    /// ({IAdoption-adoption}) and enough members have registered. The caller should first copy recent changes from the
    /// predecessor, which have no effect here until they are copied.
    function takeOver() external;

    /// @notice Makes {verify} false until keys of the next generation take office. Only {IRecovery} may call it, when
    /// the keys are declared compromised, and the anchor, when the mesh is dissolved.
    function disableKeys() external;

    /// @notice Records the committee in office as a {Witness}, unless the newest record is younger than
    /// `recoverySeconds`. Only the registry and the rotation may call it, before they act on a statement that changes
    /// who may be drawn.
    function recordWitness() external;

    /// @notice Whether the swarm signed `digest`, the EIP-712 digest of a statement. Always false before the first
    /// committee, and while the keys are disabled.
    /// @dev DST `BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_`. An invalid point gives false, not a revert.
    function verify(bytes32 digest, BLS12381.G2Point calldata signature) external view returns (bool);

    /// @notice As {verify}, but also for disabled keys. It is for heads, checkpoints and beacons, which grant no
    /// right: the committee serves and rotates with its keys until a recovery has replaced them.
    function isSigned(bytes32 digest, BLS12381.G2Point calldata signature) external view returns (bool);

    /// @notice The {IRecovery} of the mesh.
    function recovery() external view returns (address);
    /// @notice Whether the keys in office are declared compromised, or the mesh is dissolved.
    function areKeysDisabled() external view returns (bool);
    /// @notice The witnesses whose records have not ended: at most two, oldest first. A re-key and a move keep the
    /// records, and a recovery of compromised keys ends them.
    function witnesses() external view returns (Witness[] memory);
    /// @notice The record that the committee in office would get now.
    function currentWitness() external view returns (Witness memory);
    /// @notice When and in which blocks the mesh moved here.
    function move() external view returns (Move memory);
    /// @notice Unix times at which the mesh moved here, and on to a successor.
    /// @return movedHere 0 if the mesh began here or has not moved here yet.
    /// @return movedOn The largest uint64 if the mesh has not moved on.
    function moveTimes() external view returns (uint64 movedHere, uint64 movedOn);
    /// @notice The committee in office and its keys; all zero before the first committee.
    function office() external view returns (Office memory);
    /// @notice Unix time at which the committee took office; 0 before the first committee.
    function since() external view returns (uint64);
    /// @notice The probation that the committee in office began with; all zero if it had none.
    function probation() external view returns (Probation memory);
    /// @notice Whether the current committee is still in probation, during which the previous committee keeps its
    /// shares.
    function inProbation() external view returns (bool);
    /// @notice Whether the stake of `account` is locked because it is in the current committee, in the previous
    /// committee during a probation, or invited to or seated in a running ceremony. Always false once the mesh has
    /// moved to a successor on this chain or is dissolved. While the committee has been in office for more than
    /// `epochSeconds` and 90 days, only a dealing binds its dealer, until the complaints are over.
    function isBound(address account) external view returns (bool);
    /// @notice Generation of the keys; 0 before the first committee. Until the mesh has moved here, that of the
    /// predecessor.
    function generation() external view returns (uint64);
    /// @notice Epoch of the committee; 0 before the first.
    function epoch() external view returns (uint64);
    /// @notice The BLS group key; all zero before the first committee.
    function blsKey() external view returns (BLS12381.G1Point memory);
    /// @notice The Ed25519 group key; zero before the first committee.
    function edKey() external view returns (bytes32);
    /// @notice Merkle root of all seats' verification keys.
    function verificationRoot() external view returns (bytes32);
    /// @notice Accounts in seat order; zero for an empty seat.
    function committee() external view returns (address[] memory);
    /// @notice Number of seats of the committee, including empty ones.
    function seats() external view returns (uint256);
    /// @notice The account at `seat`; zero if there is none.
    function memberAt(uint256 seat) external view returns (address);
    /// @notice The account that may deal the share of `seat` in a handover. As {memberAt}, but zero for a member that
    /// has no stake here, since a bad dealing would cost it nothing: it has kept its seat in a move, or has withdrawn
    /// from an overdue committee ({isBound}).
    function dealerAt(uint256 seat) external view returns (address);
    /// @notice The seat of `account`, from 1; 0 if it has none.
    function seatOf(address account) external view returns (uint256);
}
