// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshCompanion} from "./MeshCompanion.sol";
import {IAttestationLog} from "./interfaces/IAttestationLog.sol";
import {IFleetRegistry} from "./interfaces/IFleetRegistry.sol";
import {IRecovery} from "./interfaces/IRecovery.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {AttestationStatements} from "./libraries/AttestationStatements.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Deadlines} from "./libraries/Deadlines.sol";
import {Operators} from "./libraries/Operators.sol";
import {RevocationEntries} from "./libraries/RevocationEntries.sol";

/// @title Implements {IAttestationLog}
contract AttestationLog is IAttestationLog, MeshCompanion {
    /// @dev A value of {validatorFleet}, and the Unix time from which it applied.
    struct Decision {
        uint64 fleetId;
        uint64 time;
    }

    /// @dev Records that a candidate's device passed attestation during the given {FleetPolicy-term} of its fleet.
    struct Confirmation {
        uint64 index;
        uint64 fleetId;
        uint64 term;
    }

    uint256 private constant MAXIMUM_POLICY_LENGTH = 65_536;
    uint256 private constant MAXIMUM_PROOFS = 64;
    uint64 private constant WORD_BITS = 256;

    Head private _head;
    mapping(uint64 fleetId => FleetPolicy) private _policies;
    /// @inheritdoc IAttestationLog
    mapping(uint32 word => uint256 bits) public held;
    /// @inheritdoc IAttestationLog
    bytes32 public deadlines;
    /// @inheritdoc IAttestationLog
    uint64 public validatorFleet;
    /// @inheritdoc IAttestationLog
    uint64 public decisions;
    mapping(address account => Confirmation) private _confirmations;
    /// @dev Numbered from 1 to {decisions}. Times do not decrease.
    mapping(uint64 number => Decision) private _decisions;

    constructor(ITrustAnchor anchor_) MeshCompanion(anchor_) {}

    /// @inheritdoc IAttestationLog
    function append(
        uint64 number,
        bytes32 previousHead,
        bytes32 root,
        uint32 records,
        bytes32 deadlines_,
        uint64 policyBlock,
        BLS12381.G2Point calldata signature
    ) external {
        Head memory last = _head;
        if (number != last.number + 1) revert WrongNumber(number, last.number + 1);
        if (previousHead != last.digest) revert WrongHead(previousHead, last.digest);
        if (records == 0 || root == 0) revert EmptyBatch();
        bytes32 digest = _requireSwarmSignature(
            AttestationStatements.attestationBatch(number, previousHead, root, records, deadlines_, policyBlock),
            signature
        );

        _head = Head(number, uint64(block.number), last.records + records, digest);
        deadlines = deadlines_;
        emit RecordsAppended(number, digest, root, records, deadlines_, policyBlock, last.blockNumber);
    }

    /// @inheritdoc IAttestationLog
    function changePolicy(uint64 fleetId, bytes calldata policy) external {
        address registrar = _registrarOf(fleetId);
        if (msg.sender != registrar) revert NotRegistrar(msg.sender, registrar);
        if (policy.length > MAXIMUM_POLICY_LENGTH) revert PolicyTooLong(policy.length);

        FleetPolicy memory last = _policies[fleetId];
        bytes32 digest = policy.length == 0 ? bytes32(0) : sha256(policy);
        uint64 version = last.version + 1;
        uint64 term = last.term == 0 ? version : last.term;
        if (policy.length == 0) term = 0;
        _policies[fleetId] = FleetPolicy(version, uint64(block.number), term, digest);
        emit PolicyChanged(fleetId, version, term, digest, uint64(block.timestamp), last.blockNumber, policy);
    }

    /// @inheritdoc IAttestationLog
    function enforce(WordProof[] calldata proofs) external {
        if (proofs.length > MAXIMUM_PROOFS) revert TooManyProofs(proofs.length);
        bytes memory holds = RevocationEntries.reserve(proofs.length);
        bytes memory releases = RevocationEntries.reserve(proofs.length);

        for (uint256 i = 0; i < proofs.length; i++) {
            uint32 word = proofs[i].word;
            (uint256 previous, uint256 due) = (held[word], _dueHolds(proofs[i]));
            held[word] = due;
            if (due & ~previous != 0) RevocationEntries.append(holds, word, due & ~previous);
            if (previous & ~due != 0) RevocationEntries.append(releases, word, previous & ~due);
        }
        // Revert if nothing changed, so that a duplicate transaction fails at gas estimation and is not sent.
        if (holds.length == 0 && releases.length == 0) revert NothingToEnforce();
        if (holds.length != 0) emit AttestationHeld(holds);
        if (releases.length != 0) emit AttestationReleased(releases);
    }

    /// @inheritdoc IAttestationLog
    function requireAttestedValidators(uint64 fleetId, uint64 expiry, BLS12381.G2Point calldata signature) external {
        if (fleetId != 0 && _policies[fleetId].term == 0) revert NoAppraisalPolicy(fleetId);
        // The statement includes a sequence number, so that an older, unsubmitted decision cannot undo a later one.
        uint64 decision = decisions + 1;
        _consumeStatement(AttestationStatements.attestedValidators(fleetId, decision, expiry), expiry, signature);

        _decide(fleetId, uint64(block.timestamp));

        // Older versions of {Rotation} have no `followAttestations`. Detect them with a getter instead of ignoring a
        // failed call, because a sender could make that call fail by supplying too little gas.
        IRotation rotation = IRotation(_currentAnchor().rotation());
        (bool canFollow, ) = address(rotation).staticcall(abi.encodeCall(IRotation.attestations, ()));
        if (canFollow) rotation.followAttestations(fleetId, decision, expiry, signature);
    }

    /// @inheritdoc IAttestationLog
    function undoStolenDecisions() external {
        IRecovery recovery = IRecovery(_groupKeys().recovery());
        uint64 decided = _decisions[decisions].time;
        uint64 former = _fleetBefore(recovery.suspectFrom());
        if (decided > recovery.suspectUntil() || former == validatorFleet) revert NothingToUndo();

        // Backdated, so that the undoing of a later theft cannot return to this thief's decision.
        _decide(former, decided);
    }

    /// @inheritdoc IAttestationLog
    function confirmCandidates(WordProof calldata proof, uint8[] calldata bits) external {
        if (Deadlines.rootOf(proof) != deadlines) revert WrongDeadlines(proof.word, deadlines);
        (uint64 fleetId, uint64 term) = (proof.fleetId, proof.term);
        if (fleetId != validatorFleet || term != _policies[fleetId].term) revert NothingToEnforce();
        uint256 fresh =
            Deadlines.passed(proof.deadlines, type(uint32).max) & ~Deadlines.passed(proof.deadlines, block.timestamp);
        IValidatorRegistry registry = IValidatorRegistry(_currentAnchor().registry());

        bool isChanged = false;
        for (uint256 i = 0; i < bits.length; i++) {
            uint64 index = uint64(proof.word) * WORD_BITS + bits[i];
            address account = registry.candidateOf(Operators.ofDevice(index));
            if (account == address(0) || (fresh >> bits[i]) & 1 == 0) continue;
            Confirmation memory known = _confirmations[account];
            if (known.index == index && known.fleetId == fleetId && known.term == term) continue;

            isChanged = true;
            _confirmations[account] = Confirmation(index, fleetId, term);
            emit CandidateConfirmed(account, index, fleetId, term);
        }
        if (!isChanged) revert NothingToEnforce();
    }

    /// @inheritdoc IAttestationLog
    function requiresAttestedValidators() external view returns (bool) {
        return _policies[validatorFleet].term != 0;
    }

    /// @inheritdoc IAttestationLog
    function attestedOperatorOf(address account) external view returns (bytes32) {
        Confirmation memory known = _confirmations[account];
        if (known.term == 0 || known.fleetId != validatorFleet || known.term != _policies[known.fleetId].term) return 0;
        return isHeld(known.index) ? bytes32(0) : Operators.ofDevice(known.index);
    }

    /// @inheritdoc IAttestationLog
    function head() external view returns (Head memory) {
        return _head;
    }

    /// @inheritdoc IAttestationLog
    function policyOf(uint64 fleetId) external view returns (FleetPolicy memory) {
        return _policies[fleetId];
    }

    /// @inheritdoc IAttestationLog
    function isHeld(uint64 index) public view returns (bool) {
        uint64 word = index / WORD_BITS;
        return word <= type(uint32).max && (held[uint32(word)] >> (index % WORD_BITS)) & 1 == 1;
    }

    function _decide(uint64 fleetId, uint64 time) private {
        validatorFleet = fleetId;
        _decisions[++decisions] = Decision(fleetId, time);
        emit ValidatorFleetChanged(fleetId);
    }

    /// @dev Returns {validatorFleet} as it was before `time`. Bisects, because a thief can add any number of decisions.
    function _fleetBefore(uint64 time) private view returns (uint64) {
        (uint64 low, uint64 high) = (0, decisions);
        while (low < high) {
            uint64 middle = high - (high - low) / 2;
            if (_decisions[middle].time < time) low = middle;
            else high = middle - 1;
        }
        return _decisions[low].fleetId;
    }

    /// @dev Verifies the proof and returns a bitmap of its devices whose attestation deadline has passed.
    function _dueHolds(WordProof calldata proof) private view returns (uint256) {
        if (Deadlines.rootOf(proof) != deadlines) revert WrongDeadlines(proof.word, deadlines);
        bool isInForce = _policies[proof.fleetId].term == proof.term;
        return isInForce ? Deadlines.passed(proof.deadlines, block.timestamp) : 0;
    }

    function _registrarOf(uint64 fleetId) private view returns (address registrar) {
        IFleetRegistry fleets = IFleetRegistry(_currentAnchor().fleets());
        (uint64 grantId, , ) = fleets.fleetOf(fleetId);
        if (grantId == 0) revert UnknownFleet(fleetId);
        (registrar, , , , ) = fleets.grantOf(grantId);
    }
}
