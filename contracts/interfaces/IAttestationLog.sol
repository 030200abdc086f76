// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {ISwarmStatements} from "./ISwarmStatements.sol";

/// @title Log of attestation records, fleets' appraisal policies, and holds of devices that fail or miss attestation
/// @notice Members store the records. The ledger stores a hash chain with one Merkle root per batch of records. If two
/// batches were signed with the same number, the first to be posted wins (docs/protocol/attestation.md, section 4).
/// @dev The log is bound to the mesh's first anchor and stays in use after moves. It always reads group keys and fleets
/// from the mesh's current contracts.
interface IAttestationLog is ISwarmStatements {
    /// @notice The newest batch.
    /// @param number Number of batches.
    /// @param blockNumber Block of the newest batch. Its event names the block of the previous one.
    /// @param records Number of records in all batches.
    /// @param digest EIP-712 digest of the newest AttestationBatch statement, which includes that of the previous one;
    /// zero before the first batch.
    struct Head {
        uint64 number;
        uint64 blockNumber;
        uint64 records;
        bytes32 digest;
    }

    /// @notice The appraisal policy of a fleet.
    /// @param version Number of changes.
    /// @param blockNumber Block of the newest change, whose event has the policy.
    /// @param term The version since which the fleet has had a policy without interruption; zero while it has none.
    /// Deadlines of other terms are void.
    /// @param digest SHA-256 of the encoded policy, which records contain; zero for none.
    struct FleetPolicy {
        uint64 version;
        uint64 blockNumber;
        uint64 term;
        bytes32 digest;
    }

    /// @notice The attestation deadlines of devices [256 * word, 256 * word + 256), with their Merkle path to
    /// {deadlines}.
    /// @param fleetId The fleet of these devices.
    /// @param term {FleetPolicy-term} in which the deadlines were set.
    /// @param deadlines 32-bit Unix times, eight per element, most significant first; zero for a device that has never
    ///   attested. The deadline of a device that failed is in the past.
    /// @param issuedHash keccak256 of the times of the devices' newest records, which only members use.
    /// @param position Index of the leaf, from 0.
    /// @param words Number of leaves.
    /// @param path Sibling hashes, bottom-up.
    struct WordProof {
        uint32 word;
        uint64 fleetId;
        uint64 term;
        uint256[32] deadlines;
        bytes32 issuedHash;
        uint32 position;
        uint32 words;
        bytes32[] path;
    }

    /// @notice A batch was appended.
    /// @param head Digest of the statement: {Head-digest} after this batch.
    /// @param root SHA-256 Merkle root over the records.
    /// @param deadlines {deadlines} after this batch.
    /// @param policyBlock The block at which fleets and policies were read to compute the deadlines.
    /// @param previousBlock Block of the previous batch; 0 for the first.
    event RecordsAppended(
        uint64 indexed number,
        bytes32 head,
        bytes32 root,
        uint32 records,
        bytes32 deadlines,
        uint64 policyBlock,
        uint64 previousBlock
    );
    /// @notice The registrar of a fleet changed its appraisal policy.
    /// @param term See {FleetPolicy}.
    /// @param time The block's timestamp.
    /// @param previousBlock Block of the previous change; 0 for the first.
    /// @param policy The encoded policy; empty if the fleet's machines no longer need to attest.
    event PolicyChanged(
        uint64 indexed fleetId,
        uint64 indexed version,
        uint64 term,
        bytes32 digest,
        uint64 time,
        uint64 previousBlock,
        bytes policy
    );
    /// @notice Devices were put on hold because they failed, or missed their deadline.
    /// @param entries 4 bytes of word and 32 bytes of mask each, as in events of {IRevocationList}.
    event AttestationHeld(bytes entries);
    /// @notice Devices were released because they have a good record, or need not attest any longer.
    /// @param entries As in {AttestationHeld}.
    event AttestationReleased(bytes entries);
    /// @notice Validators have to be attested devices of this fleet; 0 if they need not be attested any longer.
    event ValidatorFleetChanged(uint64 indexed fleetId);
    /// @notice The candidate's device `index` passed attestation during the given {FleetPolicy-term}.
    event CandidateConfirmed(address indexed account, uint64 index, uint64 fleetId, uint64 term);

    /// @notice The next batch has number `expected`, not `number`: another one came first. Read the log again.
    error WrongNumber(uint64 number, uint64 expected);
    /// @notice The batch was signed for another history: the newest head is `expected`, not `previousHead`.
    error WrongHead(bytes32 previousHead, bytes32 expected);
    /// @notice A batch has at least one record, and a root that is not zero.
    error EmptyBatch();
    /// @notice There is no fleet with this number.
    error UnknownFleet(uint64 fleetId);
    /// @notice Only the registrar of the fleet, `registrar`, may call this, not `caller`.
    error NotRegistrar(address caller, address registrar);
    /// @notice An appraisal policy has at most 65,536 bytes, not `length`.
    error PolicyTooLong(uint256 length);
    /// @notice The deadlines of word `word` do not have the root `root` of the newest batch: request them again.
    error WrongDeadlines(uint32 word, bytes32 root);
    /// @notice One call enforces the deadlines of at most 64 words, not `count`.
    error TooManyProofs(uint256 count);
    /// @notice The ledger already agrees with the deadlines of these devices.
    error NothingToEnforce();
    /// @notice Fleet `fleetId` has no appraisal policy: its registrar has to set one first.
    error NoAppraisalPolicy(uint64 fleetId);
    /// @notice The fleet of attested validators was not chosen by group keys that were then declared stolen.
    error NothingToUndo();

    /// @notice Appends a batch by the swarm's AttestationBatch statement (ordered). Anyone may submit it.
    /// @param previousHead {Head-digest} of the batch before.
    /// @param deadlines_ The next value of {deadlines}.
    function append(
        uint64 number,
        bytes32 previousHead,
        bytes32 root,
        uint32 records,
        bytes32 deadlines_,
        uint64 policyBlock,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice Changes the appraisal policy of a fleet. Only its registrar may call it.
    /// @param policy Encoded as in docs/protocol/attestation.md, section 2; empty for none.
    function changePolicy(uint64 fleetId, bytes calldata policy) external;

    /// @notice Puts the devices in `proofs` on hold if their deadline has passed, and releases the others. Anyone may
    /// call it, without a signature. Holds that registrars set in {IRevocationList} are not affected.
    /// @param proofs At most 64 proofs, each for 256 devices.
    function enforce(WordProof[] calldata proofs) external;

    /// @notice Sets {validatorFleet} by the swarm's AttestedValidators statement with the number {decisions} + 1.
    /// Anyone may submit it. The mesh's {IRotation} then follows this log, if it can (docs/protocol/attestation.md,
    /// section 8).
    /// @param fleetId A fleet with an appraisal policy, or 0.
    function requireAttestedValidators(uint64 fleetId, uint64 expiry, BLS12381.G2Point calldata signature) external;

    /// @notice Sets {validatorFleet} back to its value before {IRecovery-suspectFrom}, unless it was decided again
    /// after the theft was declared. Anyone may call it. The recovery cannot, because the mesh's contracts do not know
    /// this log if the thief has made them follow another one.
    function undoStolenDecisions() external;

    /// @notice Confirms candidates whose devices are in {validatorFleet} and before their deadline. A candidate needs
    /// this once in a term of the policy; from then on, holds show whether it is attested. Anyone may call it.
    /// @param bits Positions of the devices in the word. Those that are not such candidates are ignored.
    function confirmCandidates(WordProof calldata proof, uint8[] calldata bits) external;

    /// @notice Whether validators have to be attested: {validatorFleet} is a fleet with an appraisal policy.
    function requiresAttestedValidators() external view returns (bool);
    /// @notice Returns the operator id, which encodes the device index, of a candidate that is confirmed and not on
    /// hold; otherwise zero.
    function attestedOperatorOf(address account) external view returns (bytes32);
    /// @notice The newest batch; all zero before the first.
    function head() external view returns (Head memory);
    /// @notice The appraisal policy of a fleet; all zero if it never had one.
    function policyOf(uint64 fleetId) external view returns (FleetPolicy memory);
    /// @notice Devices [256 * word, 256 * word + 256) that are on hold because of their attestation, as bits.
    function held(uint32 word) external view returns (uint256 bits);
    /// @notice Whether a device is on hold because of its attestation. {IRevocationList-isRevoked} does not include it.
    function isHeld(uint64 index) external view returns (bool);
    /// @notice Merkle root over the deadlines of all devices after the newest batch; zero while none has one.
    function deadlines() external view returns (bytes32);
    /// @notice Validators must be attested devices of this fleet; 0 if they need not be attested.
    function validatorFleet() external view returns (uint64);
    /// @notice Number of changes of {validatorFleet}.
    function decisions() external view returns (uint64);
}
