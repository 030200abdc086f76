// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {Adoption} from "./Adoption.sol";
import {SwarmGoverned} from "./SwarmStatements.sol";
import {IAdopter, IAdoption, ILateAdoption} from "./interfaces/IAdoption.sol";
import {IFleetRegistry} from "./interfaces/IFleetRegistry.sol";
import {IRevocationList} from "./interfaces/IRevocationList.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Confirmations} from "./libraries/Confirmations.sol";
import {RevocationEntries} from "./libraries/RevocationEntries.sol";
import {Statements} from "./libraries/Statements.sol";

/// @title Implements {IRevocationList}
contract RevocationList is IRevocationList, Adoption {
    using Confirmations for Confirmations.Tally;

    uint256 private constant WORD_BITS = 256;
    /// @dev Bit c for each CRLReason c of a final revocation. {hold} is for certificateHold (6).
    uint256 private constant FINAL_REASONS =
        (1 << 0) | (1 << 1) | (1 << 3) | (1 << 4) | (1 << 5) | (1 << 9) | (1 << 10);
    /// @dev The move transaction itself revokes at most this many words of {uncopied} devices, at about 25,000 gas
    /// each.
    uint256 private constant WORDS_AT_MOVE = 64;

    /// @inheritdoc IRevocationList
    IFleetRegistry public immutable fleets;
    /// @inheritdoc IRevocationList
    mapping(uint32 word => uint256 bits) public revoked;
    /// @inheritdoc IRevocationList
    mapping(uint32 word => uint256 bits) public held;

    Head private _head;
    Checkpoint private _checkpoint;
    /// @dev All words below this one were copied.
    uint32 private _adoptedWords;
    /// @dev The number of {uncopied} words revoked so far, and the predecessor's next device index at the time of the
    /// move.
    uint32 private _uncopiedWords;
    uint64 private _uncopiedEnd;
    /// @inheritdoc IRevocationList
    mapping(uint32 word => uint256 bits) public adoptedHolds;
    Confirmations.Tally private _tally;

    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_,
        IFleetRegistry fleets_
    ) SwarmGoverned(anchor_, groupKeys_) {
        fleets = fleets_;
    }

    /// @inheritdoc IRevocationList
    function revoke(
        uint32[] calldata words,
        uint256[] calldata masks,
        uint8 reason,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external {
        if ((FINAL_REASONS >> reason) & 1 == 0) revert InvalidReason(reason);
        uint64 next = fleets.nextIndex();
        if (RevocationEntries.highestIndex(words, masks) >= next)
            revert IndexNotAllocated(words[words.length - 1], next);
        // Use the mesh's original EIP-712 domain, because a device that revokes itself combines the signature and knows
        // only that domain. A statement that was used at the predecessor can still be used here.
        bytes32 digest = _digest(Statements.revocation(RevocationEntries.hash(words, masks), reason, expiry));
        _consumeDigest(digest, expiry, signature);

        emit Revoked(digest, reason, RevocationEntries.applyTo(revoked, words, masks, true));
    }

    /// @inheritdoc IRevocationList
    function adopt(uint32 first, uint32 count) external {
        _requireAdopting();
        uint256 last = Math.min(uint256(first) + count, _wordsToAdopt());
        if (first >= last) return;
        uint256[] memory bits = IRevocationList(_predecessor).effectiveRange(first, uint32(last - first));
        bytes memory revocations = RevocationEntries.reserve(bits.length);
        bytes memory holds = RevocationEntries.reserve(bits.length);

        for (uint256 i = 0; i < bits.length; i++) {
            if (bits[i] == 0) continue;
            uint32 word = uint32(first + i);
            _copy(LateWord(word, bits[i], IRevocationList(_predecessor).held(word)), revocations, holds);
        }
        if (first <= _adoptedWords && last > _adoptedWords) _adoptedWords = uint32(last);
        _emitCopies(revocations, holds);
    }

    /// @inheritdoc IRevocationList
    function adoptLate(LateWord[] calldata changes) external {
        _requireSuccessor();
        Confirmations.Voter memory voter = Confirmations.voterOf(anchor, groupKeys);
        uint256 end = _wordsToAdopt();
        bytes memory revocations = RevocationEntries.reserve(changes.length);
        bytes memory holds = RevocationEntries.reserve(changes.length);

        for (uint256 i = 0; i < changes.length; i++) {
            bool isConfirmed = _tally.confirm(voter, keccak256(abi.encode(changes[i])));
            if (isConfirmed && changes[i].word < end) _copy(changes[i], revocations, holds);
        }
        Confirmations.requireVoted(voter);
        _emitCopies(revocations, holds);
    }

    /// @inheritdoc IRevocationList
    function revokeUncopied(uint32 count) external {
        _requireSuccessor();

        _revokeUncopied(count);
    }

    /// @inheritdoc IAdopter
    function closeAdoption() external {
        _requireCaller(address(groupKeys));
        uint256 end = _wordsToAdopt();
        if (_adoptedWords < end) revert AdoptionIncomplete(address(this), _adoptedWords, end);

        // Numbers of heads and checkpoints continue after a move.
        _head = IRevocationList(_predecessor).latestHead();
        _checkpoint = IRevocationList(_predecessor).latestCheckpoint();
        _uncopiedEnd = IRevocationList(_predecessor).fleets().nextIndex();
        _revokeUncopied(WORDS_AT_MOVE);
    }

    /// @inheritdoc IRevocationList
    function hold(IFleetRegistry.Batch calldata batch, uint32[] calldata words, uint256[] calldata masks) external {
        _requireOwnDevices(batch, words, masks);

        emit Held(batch.fleetId, msg.sender, RevocationEntries.applyTo(held, words, masks, true));
    }

    /// @inheritdoc IRevocationList
    function release(IFleetRegistry.Batch calldata batch, uint32[] calldata words, uint256[] calldata masks) external {
        _requireOwnDevices(batch, words, masks);

        emit Released(batch.fleetId, msg.sender, RevocationEntries.applyTo(held, words, masks, false));
    }

    /// @inheritdoc IRevocationList
    function postHead(Head calldata head, BLS12381.G2Point calldata signature) external {
        _requireNewer(head.number, _head.number);
        _requireServingSignature(
            Statements.drlHead(head.number, head.root, head.words, head.issued, head.expires, head.blockNumber),
            signature
        );

        _head = head;
        emit HeadPosted(head.number, head, signature);
    }

    /// @inheritdoc IRevocationList
    function postCheckpoint(Checkpoint calldata checkpoint, BLS12381.G2Point calldata signature) external {
        _requireNewer(checkpoint.number, _checkpoint.number);
        _requireServingSignature(
            Statements.checkpoint(checkpoint.number, checkpoint.blockNumber, checkpoint.blockHash),
            signature
        );

        _checkpoint = checkpoint;
        emit CheckpointPosted(checkpoint.number, checkpoint, signature);
    }

    /// @inheritdoc IAdoption
    function adoption() external view returns (uint64 next, uint64 end) {
        return (_adoptedWords, uint64(_wordsToAdopt()));
    }

    /// @inheritdoc ILateAdoption
    function confirmations(bytes32 item) external view returns (uint40) {
        return _tally.seats[groupKeys.epoch()][item];
    }

    /// @inheritdoc IRevocationList
    function uncopied() public view returns (uint64 next, uint64 end) {
        uint256 copied = _wordsToAdopt();
        // Until the first grant is copied, no device is known to be left behind.
        if (_predecessor == address(0) || fleets.grantCount() == 0) return (0, 0);
        end = _hasOffice() ? _uncopiedEnd : IRevocationList(_predecessor).fleets().nextIndex();
        next = uint64(Math.min((copied + _uncopiedWords) * WORD_BITS, end));
    }

    /// @inheritdoc IRevocationList
    function effective(uint32 word) public view returns (uint256) {
        return revoked[word] | held[word];
    }

    /// @inheritdoc IRevocationList
    function effectiveRange(uint32 first, uint32 count) external view returns (uint256[] memory bits) {
        bits = new uint256[](count);
        for (uint32 i = 0; i < count; i++) bits[i] = effective(first + i);
    }

    /// @inheritdoc IRevocationList
    function isRevoked(uint64 index) external view returns (bool) {
        uint64 word = index / uint64(WORD_BITS);
        if (word > type(uint32).max) return false;
        return (effective(uint32(word)) >> (index % WORD_BITS)) & 1 == 1;
    }

    /// @inheritdoc IRevocationList
    function headNumber() external view returns (uint64) {
        return _head.number;
    }

    /// @inheritdoc IRevocationList
    function latestHead() external view returns (Head memory) {
        return _head;
    }

    /// @inheritdoc IRevocationList
    function latestCheckpoint() external view returns (Checkpoint memory) {
        return _checkpoint;
    }

    function _hasLastingDomain() internal pure override returns (bool) {
        return true;
    }

    function _counterpart(ITrustAnchor otherAnchor) internal view override returns (address) {
        return otherAnchor.revocations();
    }

    /// @dev Copies the given holds, and those of the given revocations that the predecessor has, and appends the new
    /// ones to the two lists of entries. The predecessor's holds are not compared, because a former registrar can
    /// release them there after the move.
    function _copy(LateWord memory change, bytes memory revocations, bytes memory holds) private {
        uint32 word = change.word;
        uint256 added = change.revoked & IRevocationList(_predecessor).revoked(word) & ~revoked[word];
        if (added != 0) {
            revoked[word] |= added;
            RevocationEntries.append(revocations, word, added);
        }
        // Copy each hold only once, so that a later copy does not undo a release by the registrar here.
        added = change.held & ~adoptedHolds[word];
        if (added != 0) {
            adoptedHolds[word] |= added;
            held[word] |= added;
            RevocationEntries.append(holds, word, added);
        }
    }

    function _emitCopies(bytes memory revocations, bytes memory holds) private {
        if (revocations.length != 0) emit Revoked(0, 0, revocations);
        if (holds.length != 0) emit Held(0, address(0), holds);
    }

    /// @dev Revokes up to `most` words of {uncopied} devices. No word needs a second visit, because the predecessor's
    /// next batch always begins in a new word.
    function _revokeUncopied(uint256 most) private {
        (uint256 next, uint256 end) = uncopied();
        uint256 count = Math.min(most, Math.ceilDiv(end - next, WORD_BITS));
        if (count == 0) return;
        bytes memory entries = RevocationEntries.reserve(count);

        for (uint256 i = 0; i < count; i++) {
            uint256 base = next + i * WORD_BITS;
            uint256 mask = type(uint256).max >> (WORD_BITS - Math.min(end - base, WORD_BITS));
            revoked[uint32(base / WORD_BITS)] |= mask;
            RevocationEntries.append(entries, uint32(base / WORD_BITS), mask);
        }
        _uncopiedWords += uint32(count);
        emit Revoked(0, 0, entries);
    }

    /// @dev Words of the devices whose batches are copied. Later words of the predecessor belong to devices that are
    /// unknown here.
    function _wordsToAdopt() private view returns (uint256) {
        (, uint64 indexes) = fleets.adoption();
        return (indexes + WORD_BITS - 1) / WORD_BITS;
    }

    /// @dev Reverts unless `number` is above `last` and its tick is not in the future. Otherwise a thief of the group
    /// keys could post a number that no honest head ever exceeds, and no later committee could pass its probation.
    function _requireNewer(uint64 number, uint64 last) private view {
        if (number <= last) revert NotNewer(number, last);
        uint256 comes = anchor.tickTime(number);
        if (comes > block.timestamp) revert TickAhead(number, comes);
    }

    /// @dev Reverts unless the caller is the registrar of the batch and all entries are devices of the batch. Words are
    /// increasing, which {RevocationEntries} checks, so that only the first and the last are compared; a batch begins
    /// at a word.
    function _requireOwnDevices(
        IFleetRegistry.Batch calldata batch,
        uint32[] calldata words,
        uint256[] calldata masks
    ) private view {
        _requireMoved();
        address registrar = fleets.registrarOf(batch);
        if (msg.sender != registrar) revert NotRegistrar(msg.sender, registrar);
        if (RevocationEntries.highestIndex(words, masks) >= batch.base + batch.count) {
            revert OutsideBatch(words[words.length - 1], batch.base, batch.count);
        }
        if (words[0] < batch.base / WORD_BITS) revert OutsideBatch(words[0], batch.base, batch.count);
    }
}
