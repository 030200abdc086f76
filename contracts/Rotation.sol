// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MessageHashUtils} from "@openzeppelin/contracts/utils/cryptography/MessageHashUtils.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {Measurement} from "./Measurement.sol";
import {Reputation} from "./Reputation.sol";
import {RewardPool} from "./RewardPool.sol";
import {SwarmGoverned} from "./SwarmStatements.sol";
import {IAdopter} from "./interfaces/IAdoption.sol";
import {IAttestationLog} from "./interfaces/IAttestationLog.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IMeasurement} from "./interfaces/IMeasurement.sol";
import {IReputation} from "./interfaces/IReputation.sol";
import {IRewardPool} from "./interfaces/IRewardPool.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {AttestationStatements} from "./libraries/AttestationStatements.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {CandidateWeight} from "./libraries/CandidateWeight.sol";
import {Moves} from "./libraries/Moves.sol";
import {Quorum} from "./libraries/Quorum.sol";
import {Sortition} from "./libraries/Sortition.sol";
import {Statements} from "./libraries/Statements.sol";
import {Successors} from "./libraries/Successors.sol";
import {SumTree} from "./libraries/SumTree.sol";

/// @title Implements {IRotation}
contract Rotation is IRotation, SwarmGoverned {
    using SumTree for SumTree.Tree;

    /// @dev Progress towards the next draw.
    /// @param endedEpoch See {endedEpoch}.
    /// @param epoch The epoch in which {freeze} has examined the candidates before number `next`.
    /// @param restorations Number of calls of {restore}, which selects the valid marks in `_settled`.
    /// @param finality Blocks until a freeze is final. Reading them from the anchor would cost each beacon more gas.
    struct Progress {
        uint64 endedEpoch;
        uint64 epoch;
        uint16 next;
        uint64 restorations;
        uint32 finality;
    }

    /// @dev Candidates that one call of {freeze} examines, at up to 80,000 gas each.
    uint256 private constant WEIGHED_AT_ONCE = 32;
    /// @dev Candidates in a word of `_settled`: three samples of the measurement.
    uint256 private constant RANKS_IN_WORD = 192;
    /// @dev Keeps a word of `_settled` from becoming zero, after which a write would cost as much as new storage.
    uint256 private constant IN_USE = 1 << 255;
    /// @dev Blocks after which a freeze counts as final if the genesis relies on the chain's `finalized` tag, which
    /// contracts cannot read: two epochs of the chain.
    uint32 private constant TAGGED_FINALITY = 64;

    /// @inheritdoc IRotation
    IValidatorRegistry public immutable registry;
    /// @inheritdoc IRotation
    IMeasurement public immutable measurement;
    /// @inheritdoc IRotation
    IReputation public immutable reputation;
    /// @inheritdoc IRotation
    IRewardPool public immutable rewards;
    /// @dev Committee size set by {resize}; zero if the size from the genesis applies.
    uint8 private _seats;
    /// @dev Number of leaves of the tree, and of those with a weight.
    uint16 private _leaves;
    uint16 private _weighted;
    /// @inheritdoc IRotation
    uint64 public decisions;
    bytes32 private _lastBeacon;
    Turn private _turn;
    SumTree.Tree private _tree;
    IAttestationLog private _attestations;
    Progress private _progress;
    /// @dev Bitmaps of the candidates that {freeze} skips: those that were weighed since their quality last changed,
    /// and either have a weight or have left. Any other may have become eligible without a call to this contract.
    mapping(uint256 restorations => mapping(uint256 word => uint256 ranks)) private _settled;

    /// @dev Deploys {Measurement}, {Reputation} and {RewardPool}. The order matters, because their addresses are
    /// derived from it.
    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_,
        IValidatorRegistry registry_
    ) SwarmGoverned(anchor_, groupKeys_) {
        registry = registry_;
        measurement = new Measurement(anchor_, groupKeys_, registry_);
        reputation = new Reputation(anchor_, measurement);
        rewards = new RewardPool(anchor_, measurement);
    }

    /// @inheritdoc IRotation
    function refresh(uint256[] calldata ranks) external {
        if (isFrozen()) revert WeightsFrozen(_turn.epoch, _turn.blockNumber);
        uint256 minimum = anchor.minimumStake();
        IAttestationLog log = _requiredLog();

        bool isChanged = false;
        for (uint256 i = 0; i < ranks.length; i++) if (_weigh(ranks[i], minimum, log)) isChanged = true;
        // Revert if nothing changed, so that a duplicate transaction fails at gas estimation and is not sent.
        if (!isChanged) revert NothingStale();
    }

    /// @inheritdoc IRotation
    function markStale(uint256 first, uint256 changed) external {
        _requireCaller(address(measurement));

        _settled[_progress.restorations][first / RANKS_IN_WORD] &= ~(changed << (first % RANKS_IN_WORD));
    }

    /// @inheritdoc IRotation
    function requestHandover(uint64 epoch, uint64 expiry, BLS12381.G2Point calldata signature) external {
        if (anchor.parameters().epochSeconds == 0) revert RotationOff();
        _consumeStatement(Statements.handover(epoch, expiry), expiry, signature);
        uint64 current = groupKeys.epoch();
        if (epoch != current) revert NotEpochInOffice(epoch, current);
        if (_progress.endedEpoch == epoch || _turn.epoch > epoch) revert EpochEnding(epoch);
        // A thief of the keys could repeat draws until its candidates have the seats.
        groupKeys.recordWitness();

        _progress.endedEpoch = epoch;
        emit HandoverRequested(epoch);
    }

    /// @inheritdoc IRotation
    function freeze() external {
        ITrustAnchor.Parameters memory parameters = anchor.parameters();
        if (parameters.epochSeconds == 0) revert RotationOff();
        uint64 epoch = groupKeys.epoch();
        if (epoch == 0) revert NoCommittee();
        if (_turn.epoch > epoch) revert WeightsFrozen(_turn.epoch, _turn.blockNumber);
        uint64 until = groupKeys.since() + parameters.epochSeconds;
        if (block.timestamp < until && _progress.endedEpoch != epoch) revert EpochLasts(epoch, until);
        if (groupKeys.inProbation()) revert InProbation(epoch, groupKeys.probation().head);
        if (!_completeWeights(epoch, parameters.minimumStake)) return;
        uint8 size = _seats == 0 ? parameters.committeeSize : _seats;
        if (_weighted < size) revert TooFewWeights(_weighted, size);

        _progress.finality = parameters.finalityBlocks == 0 ? TAGGED_FINALITY : parameters.finalityBlocks;
        _turn = Turn({
            epoch: epoch + 1,
            seats: size,
            candidates: _leaves,
            blockNumber: uint64(block.number),
            isDrawn: false,
            prevrandao: bytes32(block.prevrandao)
        });
        emit Frozen(epoch + 1, uint64(block.number), bytes32(block.prevrandao), size, _leaves);
    }

    /// @inheritdoc IRotation
    function postBeacon(uint64 epoch, BLS12381.G2Point calldata signature) external {
        Turn storage turn_ = _requireTurn(epoch);
        if (turn_.isDrawn) revert BeaconKnown(epoch);
        uint64 blockNumber = turn_.blockNumber;
        uint64 from = blockNumber + _progress.finality;
        if (block.number < from) revert FreezeNotFinal(from, block.number);
        bytes32 previous = lastBeacon();
        _requireServingSignature(Statements.beacon(epoch, previous, blockNumber, turn_.prevrandao), signature);

        bytes32 beacon = keccak256(abi.encode(signature));
        turn_.isDrawn = true;
        _lastBeacon = beacon;
        emit BeaconPosted(epoch, beacon, previous, signature);
    }

    /// @inheritdoc IRotation
    function resize(uint8 seats_, uint64 expiry, BLS12381.G2Point calldata signature) external {
        if (!Quorum.isSizeFor(anchor.parameters().admission, seats_)) revert InvalidSeats(seats_);
        // The statement includes a sequence number, so that an older, unsubmitted decision cannot undo a later one.
        uint64 decision = decisions + 1;
        _consumeStatement(Statements.committeeResize(seats_, decision, expiry), expiry, signature);
        groupKeys.recordWitness();

        (_seats, decisions) = (seats_, decision);
        emit CommitteeResized(seats_);
    }

    /// @inheritdoc IRotation
    function followAttestations(
        uint64 fleetId,
        uint64 decision,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external {
        // The swarm signs in the attestation log's EIP-712 domain, so a valid signature proves that the caller is that
        // log.
        bytes32 statement = AttestationStatements.attestedValidators(fleetId, decision, expiry);
        _consumeDigest(MessageHashUtils.toTypedDataHash(_separatorOfCaller(), statement), expiry, signature);
        groupKeys.recordWitness();

        _follow(msg.sender);
    }

    /// @inheritdoc IRotation
    function restore(uint8 seats_, address log) external {
        _requireCaller(groupKeys.recovery());

        // A recovery is the only way back for candidates that have left, so all are examined again.
        (_progress.next, _progress.restorations) = (0, _progress.restorations + 1);
        if (log != address(_attestations)) _follow(log);
        if (seats_ == seats()) return;
        (_seats, decisions) = (seats_, decisions + 1);
        emit CommitteeResized(seats_);
    }

    /// @inheritdoc IAdopter
    function closeAdoption() external {
        _requireCaller(address(groupKeys));

        // Zero for a predecessor of a release without this function.
        address log = address(uint160(Successors.word(_predecessor, IRotation.attestations.selector)));
        if (log != address(0)) _follow(log);
        uint16[] memory positions = new uint16[](Math.min(registry.candidateCount(), Moves.CANDIDATES_COMPARED));
        for (uint16 i = 0; i < positions.length; i++) positions[i] = i;
        reputation.adopt(registry.candidatesAt(positions), groupKeys.committee());
        rewards.closeAdoption();
    }

    /// @inheritdoc IRotation
    function drawn(uint256 from, uint256 count) external view returns (address[] memory) {
        Turn storage turn_ = _turn;
        if (!turn_.isDrawn) revert BeaconMissing(turn_.epoch);
        return _attestedAt(Sortition.draw(_tree, turn_.candidates, _lastBeacon, from, count));
    }

    /// @inheritdoc IRotation
    function undrawn(uint256 count) external view returns (address[] memory) {
        uint16[] memory ranks = new uint16[](count);
        uint256 found = 0;
        // With open admission, candidates may have joined because they foresaw this draw. They wait for the next one.
        bool isOpen = anchor.parameters().admission == Quorum.OPEN_ADMISSION;
        uint256 candidates = isOpen ? _turn.candidates : registry.candidateCount();
        if (candidates > type(uint16).max) candidates = type(uint16).max;
        for (uint256 rank = 0; rank < candidates && found < count; rank++) {
            bool isDrawn = rank < _leaves && _tree.weightOf(rank) != 0;
            if (!isDrawn) ranks[found++] = uint16(rank);
        }
        assembly ("memory-safe") {
            // Shortens the array in place.
            mstore(ranks, found)
        }
        return _attestedAt(ranks);
    }

    /// @inheritdoc IRotation
    function attestations() external view returns (address) {
        return address(_attestations);
    }

    /// @inheritdoc IRotation
    function due() external view returns (uint64 epoch, uint8 seats_) {
        epoch = groupKeys.epoch() + 1;
        Turn storage turn_ = _requireTurn(epoch);
        if (!turn_.isDrawn) revert BeaconMissing(epoch);
        return (epoch, turn_.seats);
    }

    /// @inheritdoc IRotation
    function endedEpoch() external view returns (uint64) {
        return _progress.endedEpoch;
    }

    /// @inheritdoc IRotation
    function turn() external view returns (Turn memory) {
        return _turn;
    }

    /// @inheritdoc IRotation
    function isFrozen() public view returns (bool) {
        return _turn.epoch > groupKeys.epoch();
    }

    /// @inheritdoc IRotation
    function lastBeacon() public view returns (bytes32) {
        return _lastBeacon == 0 ? _meshId : _lastBeacon;
    }

    /// @inheritdoc IRotation
    function seats() public view returns (uint8) {
        return _seats == 0 ? anchor.parameters().committeeSize : _seats;
    }

    /// @inheritdoc IRotation
    function weightOf(uint256 rank) external view returns (uint256) {
        return _tree.weightOf(rank);
    }

    /// @inheritdoc IRotation
    function currentWeightOf(uint256 rank) external view returns (address account, uint256 weight) {
        return _currentWeight(rank, anchor.parameters().minimumStake, _requiredLog());
    }

    /// @inheritdoc IRotation
    function totalWeight() external view returns (uint256) {
        return _tree.total();
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return otherAnchor.rotation();
    }

    /// @dev Weighs the next candidates that are not settled. The position only advances within an epoch, and the
    /// registry only appends, so that changes of candidates cannot make the work start again.
    /// @return isComplete Whether none is left.
    function _completeWeights(uint64 epoch, uint256 minimum) private returns (bool isComplete) {
        uint256 end = Math.min(registry.candidateCount(), SumTree.CAPACITY);
        uint256 rank = _firstUnsettled(_progress.epoch == epoch ? _progress.next : 0, end);
        if (rank >= end) return true;

        IAttestationLog log = _requiredLog();
        for (uint256 weighed = 0; weighed < WEIGHED_AT_ONCE; weighed++) {
            _weigh(rank, minimum, log);
            rank = _firstUnsettled(rank + 1, end);
            if (rank >= end) return true;
        }
        (_progress.epoch, _progress.next) = (epoch, uint16(rank));
        emit WeighingPaused(epoch, rank);
        return false;
    }

    /// @dev The first candidate from `rank` on that is not settled; at least `end` if there is none before `end`.
    function _firstUnsettled(uint256 rank, uint256 end) private view returns (uint256) {
        mapping(uint256 word => uint256 ranks) storage settled = _settled[_progress.restorations];
        for (; rank < end; rank += RANKS_IN_WORD - (rank % RANKS_IN_WORD)) {
            uint256 open = uint192(~settled[rank / RANKS_IN_WORD]) >> (rank % RANKS_IN_WORD);
            // Adds the position of the lowest bit.
            if (open != 0) return rank + Math.log2(open & ~(open - 1));
        }
        return rank;
    }

    /// @dev Gives a candidate its current weight.
    /// @param log Result of {_requiredLog}.
    function _weigh(uint256 rank, uint256 minimum, IAttestationLog log) private returns (bool isChanged) {
        (address account, uint256 weight) = _currentWeight(rank, minimum, log);
        uint256 previous = _tree.set(rank, weight);
        mapping(uint256 word => uint256 ranks) storage settled = _settled[_progress.restorations];
        uint256 bit = uint256(1) << (rank % RANKS_IN_WORD);
        if (weight != 0 || _hasLeft(account)) settled[rank / RANKS_IN_WORD] |= bit | IN_USE;
        else settled[rank / RANKS_IN_WORD] &= ~bit;
        if (weight == previous) return false;

        if (rank >= _leaves) _leaves = uint16(rank + 1);
        if (previous == 0) _weighted++;
        if (weight == 0) _weighted--;
        emit WeightChanged(rank, account, weight);
        return true;
    }

    function _hasLeft(address account) private view returns (bool) {
        IValidatorRegistry.State state = registry.validator(account).state;
        return state == IValidatorRegistry.State.Exiting || state == IValidatorRegistry.State.Exited;
    }

    function _follow(address log) private {
        _attestations = IAttestationLog(log);
        emit AttestationsFollowed(log);
    }

    /// @dev Returns the caller's EIP-712 domain separator in this mesh. It is computed here, because the caller could
    /// report a false value.
    function _separatorOfCaller() private view returns (bytes32) {
        (bytes1 fields, string memory name, string memory version, , , , ) = this.eip712Domain();
        return MessageHashUtils.toDomainSeparator(fields, name, version, block.chainid, msg.sender, _meshId);
    }

    /// @dev The log if validators have to be attested, otherwise zero.
    function _requiredLog() private view returns (IAttestationLog log) {
        log = _attestations;
        if (address(log) != address(0) && !log.requiresAttestedValidators()) log = IAttestationLog(address(0));
    }

    /// @dev The attestation log survives moves, so also check that the current registry lists the account as the
    /// attested device's candidate.
    function _isAttested(IAttestationLog log, address account) private view returns (bool) {
        bytes32 operator = log.attestedOperatorOf(account);
        return operator != 0 && registry.candidateOf(operator) == account;
    }

    /// @dev The candidates at `ranks`, with zero for those that lack a required attestation.
    function _attestedAt(uint16[] memory ranks) private view returns (address[] memory accounts) {
        accounts = registry.candidatesAt(ranks);
        IAttestationLog log = _requiredLog();
        if (address(log) == address(0)) return accounts;
        for (uint256 i = 0; i < accounts.length; i++) if (!_isAttested(log, accounts[i])) accounts[i] = address(0);
    }

    /// @dev The weight is zero for candidates that are not eligible, or lack a required attestation.
    /// @param log Result of {_requiredLog}.
    function _currentWeight(
        uint256 rank,
        uint256 minimum,
        IAttestationLog log
    ) private view returns (address account, uint256 weight) {
        uint256 stake;
        (account, stake) = registry.stakeAt(rank);
        if (stake == 0 || (address(log) != address(0) && !_isAttested(log, account))) return (account, 0);
        weight = CandidateWeight.weightOf(stake, minimum, measurement.qualityOf(rank), reputation.scoreOf(account));
    }

    /// @dev Returns the rotation that selects the committee of `epoch`. Reverts unless that rotation is in progress.
    function _requireTurn(uint64 epoch) private view returns (Turn storage turn_) {
        turn_ = _turn;
        if (turn_.epoch != epoch || !isFrozen()) revert WrongTurn(epoch, isFrozen() ? turn_.epoch : 0);
    }
}
