// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {SwarmGoverned} from "./SwarmStatements.sol";
import {IGenerations} from "./interfaces/IGenerations.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IRecovery} from "./interfaces/IRecovery.sol";
import {IRotation} from "./interfaces/IRotation.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Quorum} from "./libraries/Quorum.sol";
import {P256Signature} from "./libraries/P256Signature.sol";
import {Seats} from "./libraries/Seats.sol";
import {Statements} from "./libraries/Statements.sol";

/// @title Implements {IRecovery}
/// @dev Calls only contracts of the mesh.
contract Recovery is IRecovery, SwarmGoverned {
    using Seats for uint40;

    /// @dev Time in which a request has to be carried out, from the end of its window.
    uint64 private constant REQUEST_LIFETIME = 30 days;
    /// @dev Candidates that one call examines. A removal takes up to 100,000 gas.
    uint256 private constant SUSPECTS_AT_ONCE = 64;

    /// @inheritdoc IRecovery
    IGenerations public immutable generations;
    /// @inheritdoc IRecovery
    IValidatorRegistry public immutable registry;
    /// @inheritdoc IRecovery
    mapping(uint64 number => mapping(uint64 epoch => uint40 seats)) public declarations;

    Standing private _standing;
    ITrustAnchor.Member[] private _members;
    /// @dev Number of the root key that signed the newest request.
    uint64 private _rootNumber;
    /// @inheritdoc IRecovery
    uint64 public expiry;
    /// @inheritdoc IRecovery
    uint64 public activationDeadline;
    /// @inheritdoc IRecovery
    bool public isDeclared;
    /// @dev Positions [next, end) of the candidates that stolen keys may have changed, and that are not examined yet.
    uint64 private _nextSuspect;
    uint64 private _suspectsEnd;
    /// @dev The rotation's settings before the oldest change that may be the thief's.
    uint8 private _formerSeats;
    address private _formerAttestations;
    /// @inheritdoc IRecovery
    uint48 public suspectFrom;
    /// @inheritdoc IRecovery
    uint48 public suspectUntil;

    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_,
        IValidatorRegistry registry_,
        IGenerations generations_
    ) SwarmGoverned(anchor_, groupKeys_) {
        registry = registry_;
        generations = generations_;
    }

    /// @inheritdoc IRecovery
    function requestRecovery(Request calldata asked, bytes32 r, bytes32 s) external {
        // Until the mesh has moved here, its keys are recovered at the predecessor.
        uint64 current = groupKeys.epoch() == 0 ? 0 : groupKeys.generation();
        // A thief whose candidates have every seat could otherwise void each request by a re-key just before it.
        bool isOutdated = asked.isCompromised ? asked.generation == 0 : asked.generation < current;
        if (current == 0 || isOutdated || asked.generation > current) revert WrongGeneration(asked.generation, current);
        _requireUndissolved();
        // Keys that are declared stolen stay so: a further request only names other members.
        isDeclared = groupKeys.areKeysDisabled();
        if (isDeclared && !asked.isCompromised) revert KeysAreDeclaredStolen();
        if (asked.number != _standing.number + 1) revert WrongRequest(asked.number, _standing.number + 1);
        _checkMembers(asked.members);
        bytes32 membersHash = keccak256(abi.encode(asked.members));
        bytes32 digest = _digest(Statements.recovery(asked.number, asked.generation, membersHash, asked.isCompromised));
        (bytes32 x, bytes32 y, uint64 rootNumber) = anchor.currentRoot();
        if (!P256Signature.verify(digest, r, s, x, y)) revert InvalidRootSignature(digest);

        uint64 until = asked.isCompromised ? 0 : uint64(block.timestamp) + anchor.parameters().recoverySeconds;
        _standing = Standing({
            number: asked.number,
            generation: current,
            until: until,
            isCompromised: asked.isCompromised,
            stage: Stage.Requested
        });
        _rootNumber = rootNumber;
        if (!isDeclared) expiry = uint64(Math.max(until, block.timestamp)) + REQUEST_LIFETIME;
        delete _members;
        for (uint256 i = 0; i < asked.members.length; i++) _members.push(asked.members[i]);
        emit RecoveryRequested(asked.number, current, asked.isCompromised, until, asked.members);
    }

    /// @inheritdoc IRecovery
    function cancelRecovery(uint64 number, BLS12381.G2Point calldata signature) external {
        _requireStage(number, _stage() == Stage.Begun ? Stage.Begun : Stage.Requested);
        if (_standing.isCompromised) revert NotCancellable(number);
        _requireSwarmSignature(Statements.recoveryCancellation(number), signature);

        (_standing.stage, activationDeadline) = (Stage.Cancelled, 0);
        emit RecoveryCancelled(number);
    }

    /// @inheritdoc IRecovery
    function declareCompromise(uint64 number) external {
        _requireStage(number, Stage.Requested);
        if (!_standing.isCompromised) revert NotCompromised(number);
        // After a move, a former root key can seat its own committee here. By declarations it could have exiting
        // validators reinstated again and again, which restarts their unbonding.
        if (anchor.hasMovedOn()) revert MeshClosed();
        IGroupKeys.Witness[] memory committees = _declaringCommittees();

        uint256 lastSeat = 0;
        bool isNew = false;
        for (uint256 i = 0; i < committees.length; i++) {
            uint256 seat = _seatIn(committees[i].committee);
            if (seat == 0) continue;
            lastSeat = seat;
            uint64 epoch = committees[i].epoch;
            uint40 declared = declarations[number][epoch];
            if (declared.has(seat)) continue;

            isNew = true;
            declarations[number][epoch] = declared.with(seat);
            emit CompromiseDeclared(number, epoch, msg.sender, seat);
            bool isEnough = declared.count() + 1 >= _declarationsNeeded(committees[i].committee.length);
            if (isEnough && !isDeclared) _acceptDeclarations(committees[0], committees.length > 1);
        }
        if (lastSeat == 0) revert NotInOffice(msg.sender);
        if (!isNew) revert AlreadyDeclared(lastSeat);
    }

    /// @inheritdoc IRecovery
    function beginRecovery(uint64 number) external {
        _requireStage(number, Stage.Requested);
        if (!_standing.isCompromised) {
            if (block.timestamp <= _standing.until) revert WindowLasts(_standing.until, block.timestamp);
        } else if (!isDeclared) {
            uint256 declared = declarations[number][groupKeys.epoch()].count();
            revert TooFewDeclarations(declared, _declarationsNeeded(groupKeys.seats()));
        } else if (!_undoChanges()) {
            return;
        }

        _standing.stage = Stage.Begun;
        emit RecoveryBegun(number);
        registry.acceptRecovery(_members);
    }

    /// @inheritdoc IRecovery
    function startRecovery(uint64 number) external returns (uint64 ceremony) {
        _requireStage(number, Stage.Begun);
        address[] memory accounts = members();
        uint256 eligible = 0;
        for (uint256 rest = registry.eligibleAmong(accounts); rest != 0; rest &= rest - 1) eligible++;
        uint256 needed = Quorum.acknowledgements(accounts.length);
        if (eligible < needed) revert TooFewEligible(eligible, needed);

        activationDeadline = expiry;
        return generations.startRecovery(accounts);
    }

    /// @inheritdoc IRecovery
    function adoptTheft(uint48 from, uint48 until) external {
        _requireCaller(address(groupKeys));

        (suspectFrom, suspectUntil) = (from, until);
    }

    /// @inheritdoc IRecovery
    function standing() external view returns (Standing memory newest) {
        newest = _standing;
        (newest.generation, newest.stage) = (_generation(), _stage());
    }

    /// @inheritdoc IRecovery
    function members() public view returns (address[] memory accounts) {
        accounts = new address[](_members.length);
        for (uint256 i = 0; i < accounts.length; i++) accounts[i] = _members[i].account;
    }

    /// @inheritdoc IRecovery
    function isUnderWay() external view returns (bool) {
        return (isDeclared || _stage() == Stage.Begun) && _standing.generation == groupKeys.generation();
    }

    /// @dev Disables the keys in the same call as the last declaration, so that no statement fits in between.
    /// @param oldest The state before the oldest change that may be the thief's.
    /// @param isChanged Whether there was such a change.
    function _acceptDeclarations(IGroupKeys.Witness memory oldest, bool isChanged) private {
        // The request no longer expires, because only a recovery can replace disabled keys.
        (isDeclared, expiry, _standing.generation) = (true, type(uint64).max, groupKeys.generation());
        // With open admission a thief needs no statement to admit candidates, but may have removed any.
        bool isOpen = anchor.parameters().admission == Quorum.OPEN_ADMISSION;
        (_nextSuspect, _suspectsEnd) = (isChanged && isOpen ? 0 : oldest.candidates, uint64(registry.candidateCount()));
        (_formerSeats, _formerAttestations) = (oldest.seats, oldest.attestations);
        (suspectFrom, suspectUntil) = (uint48(oldest.time), uint48(block.timestamp));
        // The ceremony of an earlier request would end the recovery before the thief's changes are undone.
        activationDeadline = 0;
        groupKeys.disableKeys();
    }

    /// @dev Undoes the next changes that the stolen keys may have made to the draw, which would otherwise give the new
    /// keys to the thief.
    /// @return isDone Whether none is left.
    function _undoChanges() private returns (bool isDone) {
        uint64 first = _nextSuspect;
        uint64 end = uint64(Math.min(_suspectsEnd, first + SUSPECTS_AT_ONCE));
        _nextSuspect = end;
        registry.undoChanges(first, end);
        isDone = end == _suspectsEnd;
        if (isDone) IRotation(anchor.rotation()).restore(_formerSeats, _formerAttestations);
    }

    /// @dev The witnesses, oldest first, and then the committee in office.
    function _declaringCommittees() private view returns (IGroupKeys.Witness[] memory committees) {
        IGroupKeys.Witness[] memory witnesses = groupKeys.witnesses();
        committees = new IGroupKeys.Witness[](witnesses.length + 1);
        for (uint256 i = 0; i < witnesses.length; i++) committees[i] = witnesses[i];
        committees[witnesses.length] = groupKeys.currentWitness();
    }

    /// @dev The sender's seat; 0 if it has none.
    function _seatIn(address[] memory committee) private view returns (uint256) {
        for (uint256 i = 0; i < committee.length; i++) if (committee[i] == msg.sender) return i + 1;
        return 0;
    }

    function _declarationsNeeded(uint256 seats) private pure returns (uint256) {
        return seats / 3 + 1;
    }

    /// @dev The generation whose keys the request replaces. A request about compromised keys follows re-keys until it
    /// is declared, because the thief may have made them.
    function _generation() private view returns (uint64) {
        return _standing.isCompromised && !isDeclared ? groupKeys.generation() : _standing.generation;
    }

    /// @dev Returns the request's stage. A pending request is treated as cancelled once the root key that signed it is
    /// replaced. The root key cannot be replaced while a recovery is under way.
    function _stage() private view returns (Stage stage) {
        stage = _standing.stage;
        if (stage == Stage.Requested) {
            (, , uint64 rootNumber) = anchor.currentRoot();
            if (rootNumber != _rootNumber) return Stage.Cancelled;
        } else if (stage != Stage.Begun) {
            return stage;
        }
        // A request that has replaced the keys stays at its last stage.
        if (block.timestamp > expiry && _generation() == groupKeys.generation()) return Stage.Expired;
    }

    function _requireStage(uint64 number, Stage expected) private view {
        if (number == 0 || number != _standing.number) revert WrongRequest(number, _standing.number);
        Stage stage = _stage();
        if (stage != expected) revert WrongStage(stage, expected);
        uint64 current = groupKeys.generation();
        if (_generation() != current) revert WrongGeneration(_standing.generation, current);
        _requireUndissolved();
    }

    function _requireUndissolved() private view {
        if (anchor.beneficiary() != address(0)) revert MeshClosed();
    }

    function _checkMembers(ITrustAnchor.Member[] calldata members_) private pure {
        if (!Quorum.isSize(members_.length)) revert InvalidMembers(members_.length);
        address last = address(0);
        for (uint256 i = 0; i < members_.length; i++) {
            if (members_[i].account <= last) revert UnorderedMember(i, members_[i].account);
            last = members_[i].account;
        }
    }
}
