// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {SwarmGoverned} from "./SwarmStatements.sol";
import {IEquivocations} from "./interfaces/IEquivocations.sol";
import {IMeshContract} from "./interfaces/IMeshContract.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {P256Signature} from "./libraries/P256Signature.sol";
import {Statements} from "./libraries/Statements.sol";
import {TlsKeys} from "./libraries/TlsKeys.sol";

/// @title Implements {IEquivocations}: verifies evidence. {ValidatorRegistry} finds the owner of the key and slashes
/// it.
abstract contract Equivocations is SwarmGoverned, IEquivocations {
    /// @dev When the owner of a TLS key replaced it: the time, and the epoch in office.
    struct Replacement {
        uint64 time;
        uint64 epoch;
    }

    /// @dev Kinds of ordered statements, numbered as in votes (docs/protocol/http.md, section 1). Statements without a
    /// sequence number have no kind here, so signing them cannot be slashed.
    uint8 private constant DRL_HEAD = 1;
    uint8 private constant CHECKPOINT = 2;
    uint8 private constant ACTIVATION = 4;
    uint8 private constant BEACON = 5;

    uint256 private constant WORD = 32;

    /// @inheritdoc IEquivocations
    mapping(bytes32 equivocation => bool) public equivocationPunished;
    mapping(bytes32 tlsPin => Replacement) private _replacements;

    /// @dev Records that the owner of `tlsPin` replaced the key.
    function _recordReplacement(bytes32 tlsPin) internal {
        _replacements[tlsPin] = Replacement(uint64(block.timestamp), groupKeys.epoch());
    }

    /// @dev Reverts unless the key signed both votes, the votes are for different statements with the same `place` (see
    /// {_read}), and the evidence has not expired.
    /// @return pin Pin of the TLS key that signed.
    function _judge(Equivocation calldata shown) internal returns (bytes32 pin) {
        (bytes32 first, bytes32 place, uint256 number) = _read(shown.kind, shown.first.fields);
        (bytes32 second, bytes32 otherPlace, ) = _read(shown.kind, shown.second.fields);
        if (first == second || place != otherPlace) revert NoEquivocation(shown.kind, place, otherPlace);
        pin = TlsKeys.pinOf(shown.keyX, shown.keyY);
        _requireTimely(shown.kind, number, _replacements[pin]);
        bytes32 equivocation = keccak256(abi.encode(pin, shown.kind, place));
        if (equivocationPunished[equivocation]) revert AlreadyPunished(equivocation);
        bytes32 separator = IMeshContract(_contractFor(shown.kind)).domainSeparator();
        _requireSigned(shown, shown.first, separator, first);
        _requireSigned(shown, shown.second, separator, second);

        equivocationPunished[equivocation] = true;
    }

    /// @dev The contract that accepts statements of this kind, in whose domain they are signed.
    function _contractFor(uint8 kind) private view returns (address) {
        if (kind == ACTIVATION) return anchor.ceremony();
        return kind == BEACON ? anchor.rotation() : anchor.revocations();
    }

    /// @dev Reads a statement from its fields, abi.encoded in order. Reverts unless they have the length of the kind.
    /// @return structHash Its EIP-712 struct hash.
    /// @return place What the statement is about. A member may sign at most one statement of each kind and place.
    /// @return number Number of the tick for heads and checkpoints, of the epoch for activations and beacons.
    function _read(
        uint8 kind,
        bytes calldata fields
    ) private pure returns (bytes32 structHash, bytes32 place, uint256 number) {
        (bytes32 typeHash, uint256 words, uint256 placeWords) = _shapeOf(kind);
        if (typeHash == 0 || fields.length != words * WORD) revert NotOrdered(kind, fields.length);
        structHash = keccak256(bytes.concat(typeHash, fields));
        place = keccak256(fields[:placeWords * WORD]);
        number = uint256(bytes32(fields[(kind == ACTIVATION ? WORD : 0):]));
    }

    /// @dev Type hash, number of fields, and how many of the first fields identify the place. For an activation these
    /// are generation, epoch and the set of combined dealings, which differs between attempts at one epoch.
    function _shapeOf(uint8 kind) private pure returns (bytes32 typeHash, uint256 words, uint256 placeWords) {
        if (kind == DRL_HEAD) return (Statements.DRL_HEAD, 6, 1);
        if (kind == CHECKPOINT) return (Statements.CHECKPOINT, 3, 1);
        if (kind == ACTIVATION) return (Statements.ACTIVATION, 6, 3);
        if (kind == BEACON) return (Statements.BEACON, 4, 1);
    }

    /// @dev Reverts unless the evidence is within its validity period. Evidence about a tick expires one unbonding
    /// period after that tick; evidence about an epoch expires with the next epoch. Votes dated in the future or after
    /// the key's replacement are rejected: otherwise the thief of a key could fabricate evidence indefinitely.
    function _requireTimely(uint8 kind, uint256 number, Replacement memory replaced) private view {
        ITrustAnchor.Parameters memory parameters = anchor.parameters();
        if (replaced.time == 0) (replaced.time, replaced.epoch) = (type(uint64).max, type(uint64).max);
        (uint64 movedHere, uint64 movedOn) = groupKeys.moveTimes();
        // A move retires all keys here, because members then replace their keys only at the successor.
        if (movedOn < replaced.time) replaced.time = movedOn;
        uint256 until = uint256(replaced.time) + parameters.unbondingSeconds;
        if (kind == ACTIVATION || kind == BEACON) {
            uint256 epoch = groupKeys.epoch();
            // Activations and beacons are signed one epoch ahead.
            if (number > epoch + 1) revert EvidenceTooEarly(number, epoch + 1);
            if (number + 1 < epoch) revert EvidenceExpired(number, epoch);
            if (number > uint256(replaced.epoch) + 1) revert KeyReplaced(replaced.time);
        } else {
            // Capped, so that the time cannot overflow.
            uint256 tick = number > type(uint64).max ? type(uint64).max : number;
            uint256 time = anchor.start() + tick * parameters.tickSeconds;
            if (time > block.timestamp) revert EvidenceTooEarly(time, block.timestamp);
            // Heads and checkpoints are valid at all deployments, so their time decides which one punishes the offence.
            if (_predecessor != address(0) && (movedHere == 0 || time < movedHere)) {
                revert JudgedBefore(_predecessor, movedHere);
            }
            if (time > replaced.time) revert KeyReplaced(replaced.time);
            until = time + parameters.unbondingSeconds;
        }
        if (block.timestamp > until) revert EvidenceExpired(until, block.timestamp);
    }

    function _requireSigned(
        Equivocation calldata shown,
        Vote calldata vote,
        bytes32 separator,
        bytes32 structHash
    ) private view {
        bytes32 statement = keccak256(abi.encodePacked(hex"1901", separator, structHash));
        bytes32 digest = _digest(Statements.partialEvidence(statement, vote.partialHash));
        if (!P256Signature.verify(digest, vote.r, vote.s, shown.keyX, shown.keyY)) revert InvalidEvidence(digest);
    }
}
