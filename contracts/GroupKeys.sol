// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshContract} from "./MeshContract.sol";
import {IAdopter, IAdoption} from "./interfaces/IAdoption.sol";
import {IGenerations} from "./interfaces/IGenerations.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IKeyCeremony} from "./interfaces/IKeyCeremony.sol";
import {IRecovery} from "./interfaces/IRecovery.sol";
import {IRevocationList} from "./interfaces/IRevocationList.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Quorum} from "./libraries/Quorum.sol";
import {Seats} from "./libraries/Seats.sol";
import {Statements} from "./libraries/Statements.sol";
import {Successors} from "./libraries/Successors.sol";
import {Witnesses} from "./libraries/Witnesses.sol";

/// @title Implements {IGroupKeys}
contract GroupKeys is IGroupKeys, MeshContract {
    using Seats for uint40;
    using Witnesses for Witnesses.Records;

    /// @dev A committee of the current generation, or the last one of the previous generation.
    struct Term {
        uint64 epoch;
        uint64 ceremony;
        bytes32 verificationRoot;
        address[] committee;
    }

    /// @dev How long after the planned end of its epoch a committee that nobody replaces still binds stakes.
    uint256 private constant LONGEST_OVERDUE = 90 days;

    /// @dev The committee in office and the previous one. A new committee overwrites the older of the two, which costs
    /// a quarter of new storage.
    Term[2] private _terms;
    uint8 private _current;
    /// @inheritdoc IGroupKeys
    uint64 public since;
    uint64 private _generation;
    /// @dev The fields of {Probation}, packed into one storage slot with the preceding variables.
    uint64 private _probationHead;
    uint56 private _probationUntil;

    /// @dev The current group keys, and a hash of both that is used to check that a resharing leaves them unchanged.
    BLS12381.G1Point private _blsKey;
    /// @inheritdoc IGroupKeys
    bytes32 public edKey;
    bytes32 private _keysHash;
    Move private _move;
    /// @inheritdoc IGroupKeys
    bool public areKeysDisabled;
    Witnesses.Records private _witnesses;
    /// @dev The ceremony that formed the committee which moved here.
    uint64 private _movedCeremony;
    /// @dev Whether a statement has changed who may be drawn since the last ceremony put a committee into office.
    bool private _isDrawChanged;

    uint64 private immutable _deployedIn = uint64(block.number);
    address private immutable _deployer = msg.sender;

    constructor(ITrustAnchor anchor_) MeshContract(anchor_, anchor_.meshId(), anchor_.predecessor()) {}

    /// @inheritdoc IGroupKeys
    function setOffice(Office calldata next) external onlyCeremony {
        if (!Quorum.isSize(next.committee.length)) revert InvalidCommitteeSize(next.committee.length);
        uint64 before = _term().epoch;
        if (next.epoch != before + 1) revert WrongEpoch(next.epoch, before);
        uint64 current = _generation;
        bool isHandover = next.generation == current && current != 0;
        bytes32 keysHash = keccak256(abi.encode(next.blsKey, next.edKey));
        ITrustAnchor.Parameters memory parameters = anchor.parameters();
        if (isHandover) {
            if (keysHash != _keysHash) revert KeysOfGenerationChanged(next.generation);
            // With open admission a thief of the keys needs no statement: it foresees the beacon, and stakes to suit.
            if (parameters.admission == Quorum.OPEN_ADMISSION) _recordWitness();
        } else {
            // A successor deployment must first take over the predecessor's keys; it cannot generate keys before the
            // move.
            if (before == 0 && _predecessor != address(0)) revert IAdoption.MovePending();
            if (next.generation != current + 1) revert WrongGeneration(next.generation, current);
            if (!BLS12381.isValidPublicKey(next.blsKey) || next.edKey == 0) revert InvalidGroupKey();
            if (anchor.beneficiary() != address(0)) revert MeshClosed();
            // Only a recovery replaces disabled keys. The committees before it may be the thief's.
            if (areKeysDisabled) _witnesses.clear();
            areKeysDisabled = false;
            anchor.cancelPendingChanges();
            (_generation, _blsKey, edKey, _keysHash) = (next.generation, next.blsKey, next.edKey, keysHash);
        }

        // Reading the registry in every rotation would exceed its gas budget.
        if (_isDrawChanged) {
            _isDrawChanged = false;
            _requireNoneRemoved(next.committee);
        }

        _current ^= 1;
        Term storage term = _term();
        (term.epoch, term.ceremony) = (next.epoch, next.ceremony);
        (term.verificationRoot, term.committee) = (next.verificationRoot, next.committee);
        since = uint64(block.timestamp);
        // Emitted directly from calldata; {_emitTaken} emits the same event from memory.
        emit OfficeTaken(
            next.generation,
            next.epoch,
            next.ceremony,
            next.blsKey,
            next.edKey,
            next.verificationRoot,
            next.committee
        );
        if (isHandover) _beginProbation(next.epoch, parameters);
        else _endProbation();
    }

    /// @inheritdoc IGroupKeys
    function revertOffice() external {
        uint64 until = _probationUntil;
        if (!inProbation() || block.timestamp <= until) revert OfficeStays(_probationHead, until);
        uint64 failed = _term().epoch;

        _current ^= 1;
        _term().epoch = failed + 1;
        since = uint64(block.timestamp);
        _endProbation();
        emit OfficeReverted(failed);
        _emitTaken(office());
    }

    /// @inheritdoc IGroupKeys
    function takeOver() external {
        if (!anchor.isSuccessor()) revert IAdoption.NotSuccessor();
        if (_term().epoch != 0) revert IAdoption.MoveOver();
        if (anchor.start() == 0) revert ITrustAnchor.GenesisMissing();
        Office memory last = IGroupKeys(_predecessor).office();
        // One transaction cannot verify that all copied records are up to date, so only the deployer and members may
        // choose when the move completes.
        if (msg.sender != _deployer && IGroupKeys(_predecessor).seatOf(msg.sender) == 0) {
            revert NotDeployerOrMember(msg.sender, _deployer);
        }
        // Wait for the end of probation: if the committee failed it after the move, the predecessor's rollback would
        // have no effect here.
        if (IGroupKeys(_predecessor).inProbation()) revert PredecessorBusy(0);
        _requireIdleCeremony(anchor.predecessor().ceremony());
        _requireStaked(last.committee);
        if (Successors.releaseOf(anchor.predecessor()) >= 5) {
            _adoptWitnesses();
            // Companions outlast the move, and must go on refusing what the thief of a declared theft has set.
            IRecovery former = IRecovery(IGroupKeys(_predecessor).recovery());
            IRecovery(recovery()).adoptTheft(former.suspectFrom(), former.suspectUntil());
        }

        last.epoch++;
        (_generation, _blsKey, edKey) = (last.generation, last.blsKey, last.edKey);
        _keysHash = keccak256(abi.encode(last.blsKey, last.edKey));
        Term storage term = _term();
        (term.epoch, term.ceremony) = (last.epoch, last.ceremony);
        (term.verificationRoot, term.committee) = (last.verificationRoot, last.committee);
        since = uint64(block.timestamp);
        _movedCeremony = last.ceremony;
        _move = Move({blockNumber: uint64(block.number), deployedIn: _deployedIn, time: uint64(block.timestamp)});
        IAdopter(anchor.registry()).closeAdoption();
        IAdopter(anchor.fleets()).closeAdoption();
        IAdopter(anchor.revocations()).closeAdoption();
        IAdopter(anchor.rotation()).closeAdoption();
        anchor.closeAdoption();
        _emitTaken(last);
    }

    /// @inheritdoc IGroupKeys
    function disableKeys() external {
        if (msg.sender != address(anchor)) _requireCaller(recovery());

        areKeysDisabled = true;
        emit KeysDisabled(_generation);
        anchor.cancelPendingChanges();
    }

    /// @inheritdoc IGroupKeys
    function recordWitness() external {
        if (msg.sender != anchor.rotation()) _requireCaller(anchor.registry());

        _isDrawChanged = true;
        _recordWitness();
    }

    /// @inheritdoc IGroupKeys
    function verify(bytes32 digest, BLS12381.G2Point calldata signature) external view returns (bool) {
        return !areKeysDisabled && isSigned(digest, signature);
    }

    /// @inheritdoc IGroupKeys
    function isSigned(bytes32 digest, BLS12381.G2Point calldata signature) public view returns (bool) {
        // Before the first committee the key is the point at infinity, for which every signature is rejected.
        return BLS12381.verify(_blsKey, digest, bytes(Statements.DST_SIGNATURE), signature);
    }

    /// @inheritdoc IGroupKeys
    function office() public view returns (Office memory) {
        Term memory term = _term();
        return
            Office({
                generation: _generation,
                epoch: term.epoch,
                ceremony: term.ceremony,
                blsKey: _blsKey,
                edKey: edKey,
                verificationRoot: term.verificationRoot,
                committee: term.committee
            });
    }

    /// @inheritdoc IGroupKeys
    function generation() public view returns (uint64) {
        uint64 own = _generation;
        return own != 0 || _predecessor == address(0) ? own : IGroupKeys(_predecessor).generation();
    }

    /// @inheritdoc IGroupKeys
    function recovery() public view returns (address) {
        return address(IGenerations(IKeyCeremony(anchor.ceremony()).generations()).recovery());
    }

    /// @inheritdoc IGroupKeys
    function witnesses() external view returns (Witness[] memory) {
        return _witnesses.valid(_witnessPeriod());
    }

    /// @inheritdoc IGroupKeys
    function currentWitness() public view returns (Witness memory) {
        IRotation rotation = IRotation(anchor.rotation());
        return
            Witness({
                epoch: _term().epoch,
                time: uint64(block.timestamp),
                candidates: uint64(IValidatorRegistry(anchor.registry()).candidateCount()),
                seats: rotation.seats(),
                attestations: rotation.attestations(),
                committee: _term().committee
            });
    }

    /// @inheritdoc IGroupKeys
    function move() external view returns (Move memory) {
        return _move;
    }

    /// @inheritdoc IGroupKeys
    function moveTimes() external view returns (uint64 movedHere, uint64 movedOn) {
        if (_predecessor != address(0)) movedHere = _move.time;
        if (!anchor.hasMovedOn()) return (movedHere, type(uint64).max);
        movedOn = IGroupKeys(ITrustAnchor(anchor.successor().anchor).groupKeys()).move().time;
    }

    /// @inheritdoc IGroupKeys
    function epoch() external view returns (uint64) {
        return _term().epoch;
    }

    /// @inheritdoc IGroupKeys
    function blsKey() external view returns (BLS12381.G1Point memory) {
        return _blsKey;
    }

    /// @inheritdoc IGroupKeys
    function verificationRoot() external view returns (bytes32) {
        return _term().verificationRoot;
    }

    /// @inheritdoc IGroupKeys
    function committee() external view returns (address[] memory) {
        return _term().committee;
    }

    /// @inheritdoc IGroupKeys
    function seats() external view returns (uint256) {
        return _term().committee.length;
    }

    /// @inheritdoc IGroupKeys
    function memberAt(uint256 seat) public view returns (address) {
        address[] storage committee_ = _term().committee;
        return seat == 0 || seat > committee_.length ? address(0) : committee_[seat - 1];
    }

    /// @inheritdoc IGroupKeys
    function dealerAt(uint256 seat) external view returns (address member) {
        member = memberAt(seat);
        // Reading the stake would exceed a dealing's gas budget. Members that have not moved here needed one to be
        // invited, and it stays bound for at least LONGEST_OVERDUE.
        bool isMoved = _predecessor != address(0) && _term().ceremony == _movedCeremony;
        if (!isMoved && block.timestamp <= since + LONGEST_OVERDUE) return member;
        if (IValidatorRegistry(anchor.registry()).validator(member).stake == 0) return address(0);
    }

    /// @inheritdoc IGroupKeys
    function probation() external view returns (Probation memory) {
        return Probation({head: _probationHead, until: _probationUntil});
    }

    /// @inheritdoc IGroupKeys
    function inProbation() public view returns (bool) {
        return _probationUntil != 0 && IRevocationList(anchor.revocations()).headNumber() < _probationHead;
    }

    /// @inheritdoc IGroupKeys
    function seatOf(address account) external view returns (uint256) {
        return _seatIn(_term(), account);
    }

    /// @inheritdoc IGroupKeys
    function isBound(address account) external view returns (bool) {
        if (anchor.isClosed()) return false;
        if (_isOverdue()) return _hasOpenDealing(account);
        if (_seatIn(_term(), account) != 0) return true;
        if (inProbation() && _seatIn(_terms[_current ^ 1], account) != 0) return true;
        IKeyCeremony ceremony = IKeyCeremony(anchor.ceremony());
        return ceremony.isSeated(account) || _isInvited(ceremony, account);
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return otherAnchor.groupKeys();
    }

    function _term() private view returns (Term storage) {
        return _terms[_current];
    }

    /// @dev Whether the mesh has had no new committee for so long that none can be expected. The time of the genesis
    /// counts until there is a first committee. A mesh without rotation is overdue only if it has stopped its heads.
    function _isOverdue() private view returns (bool) {
        uint256 epochSeconds = anchor.parameters().epochSeconds;
        uint256 from = since == 0 ? anchor.start() : since;
        if (block.timestamp <= from + epochSeconds + LONGEST_OVERDUE) return false;
        if (epochSeconds != 0) return true;
        return block.timestamp > anchor.tickTime(IRevocationList(anchor.revocations()).headNumber()) + LONGEST_OVERDUE;
    }

    function _witnessPeriod() private view returns (uint256) {
        return anchor.parameters().recoverySeconds;
    }

    function _recordWitness() private {
        if (_witnesses.isDue(_witnessPeriod())) _addWitness(currentWitness());
    }

    function _addWitness(Witness memory witness) private {
        _witnesses.add(witness);
        emit WitnessRecorded(witness.epoch, Witnesses.endOf(witness.time, _witnessPeriod()));
    }

    /// @dev Keeps a thief of the group keys from escaping a recovery by completing a move that the root CA has signed.
    function _adoptWitnesses() private {
        Witness[] memory former = IGroupKeys(_predecessor).witnesses();
        for (uint256 i = 0; i < former.length; i++) {
            // Candidates have other positions here, so none is known to precede the record. The root CA has signed the
            // size in the genesis.
            (former[i].candidates, former[i].seats) = (0, anchor.parameters().committeeSize);
            _addWitness(former[i]);
        }
    }

    function _emitTaken(Office memory taken) private {
        emit OfficeTaken(
            taken.generation,
            taken.epoch,
            taken.ceremony,
            taken.blsKey,
            taken.edKey,
            taken.verificationRoot,
            taken.committee
        );
    }

    /// @dev Reverts while a ceremony at the predecessor could still slash members that move here. A ceremony slashes
    /// nobody until enough candidates have accepted, and each failed attempt returns to that state, so a failing
    /// ceremony cannot block the move forever.
    function _requireIdleCeremony(address formerCeremony) private view {
        IKeyCeremony former = IKeyCeremony(formerCeremony);
        uint64 newest = former.current();
        // Members store shares under the ceremony's number, which must not repeat.
        uint64 first = IKeyCeremony(anchor.ceremony()).current();
        if (first < newest) revert CeremoniesOverlap(newest, first);
        if (newest == 0) return;
        IKeyCeremony.Status memory status = former.statusOf(newest);
        if (status.phase == IKeyCeremony.Phase.None || status.phase >= IKeyCeremony.Phase.Active) return;
        bool isWaiting =
            status.phase == IKeyCeremony.Phase.Accept &&
                status.accepted.count() < Quorum.acknowledgements(status.seats);
        if (!isWaiting) revert PredecessorBusy(newest);
    }

    /// @dev Reverts unless a signing threshold of the members is staked and eligible in this deployment.
    function _requireStaked(address[] memory committee_) private view {
        uint256 eligible = 0;
        uint256 rest = IValidatorRegistry(anchor.registry()).eligibleAmong(committee_);
        for (; rest != 0; rest &= rest - 1) eligible++;
        uint256 needed = Quorum.threshold(committee_.length);
        if (eligible < needed) revert TooFewStaked(eligible, needed);
    }

    /// @dev Reverts if a member was removed after its invitation. Its keys may be stolen.
    function _requireNoneRemoved(address[] calldata committee_) private view {
        IValidatorRegistry registry = IValidatorRegistry(anchor.registry());
        for (uint256 i = 0; i < committee_.length; i++) {
            IValidatorRegistry.Validator memory member = registry.validator(committee_[i]);
            bool isRemoved = member.state != IValidatorRegistry.State.None && member.operator == 0;
            if (isRemoved) revert MemberRemoved(committee_[i]);
        }
    }

    /// @dev Whether `account` has dealt in the running attempt, and receivers may still complain about its dealing.
    function _hasOpenDealing(address account) private view returns (bool) {
        IKeyCeremony ceremony = IKeyCeremony(anchor.ceremony());
        uint64 current = ceremony.current();
        if (current == 0) return false;
        IKeyCeremony.Status memory status = ceremony.statusOf(current);
        if (status.phase != IKeyCeremony.Phase.Deal && status.phase != IKeyCeremony.Phase.Complain) return false;
        address[] memory dealers =
            status.kind == IKeyCeremony.Kind.Resharing ? _term().committee : ceremony.receiversOf(current);
        for (uint256 i = 0; i < dealers.length; i++) if (dealers[i] == account && status.dealt.has(i + 1)) return true;
        return false;
    }

    /// @dev Whether the running ceremony has invited `account`. An invited account can still accept after it has
    /// exited.
    function _isInvited(IKeyCeremony ceremony, address account) private view returns (bool) {
        uint64 current = ceremony.current();
        if (current == 0 || ceremony.statusOf(current).phase != IKeyCeremony.Phase.Accept) return false;
        address[] memory invited = ceremony.receiversOf(current);
        for (uint256 i = 0; i < invited.length; i++) if (invited[i] == account) return true;
        return false;
    }

    function _seatIn(Term storage term, address account) private view returns (uint256) {
        if (account == address(0)) return 0;
        uint256 count = term.committee.length;
        for (uint256 i = 0; i < count; i++) if (term.committee[i] == account) return i + 1;
        return 0;
    }

    /// @dev Sets the head that the new committee must post, and the deadline. The previous committee has shares of the
    /// same keys but cannot produce that head: its honest members do not sign for ticks after their epoch, and f faulty
    /// members are below the threshold.
    function _beginProbation(uint64 epoch_, ITrustAnchor.Parameters memory parameters) private {
        if (parameters.probationHeads == 0) return _endProbation();
        // Compute the required head from the clock, not from the newest posted head: earlier heads may be signed but
        // not posted yet.
        uint64 scheduled =
            (uint64(block.timestamp) - anchor.start()) / parameters.headSeconds + parameters.probationHeads;
        uint64 head = scheduled * (parameters.headSeconds / parameters.tickSeconds);
        uint64 until = uint64(block.timestamp) + parameters.probationSeconds;
        (_probationHead, _probationUntil) = (head, uint56(until));
        emit ProbationBegan(epoch_, head, until);
    }

    function _endProbation() private {
        (_probationHead, _probationUntil) = (0, 0);
    }
}
