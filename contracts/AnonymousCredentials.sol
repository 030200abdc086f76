// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshCompanion} from "./MeshCompanion.sol";
import {IAnonymousCredentials} from "./interfaces/IAnonymousCredentials.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IRecovery} from "./interfaces/IRecovery.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {CredentialProof} from "./libraries/CredentialProof.sol";
import {CredentialStatements} from "./libraries/CredentialStatements.sol";
import {Successors} from "./libraries/Successors.sol";

/// @title Implements {IAnonymousCredentials}
contract AnonymousCredentials is IAnonymousCredentials, MeshCompanion {
    uint32 private constant MINIMUM_PERIOD = 60;
    uint32 private constant MAXIMUM_PERIOD = 1 days;

    /// @dev Members read the next two variables through storage proofs, so their slots must not change.
    Newest private _newest;
    mapping(uint64 number => CredentialProof.Key) private _keys;
    /// @dev The last period of each replaced key.
    mapping(uint64 number => uint64 period) private _lastPeriods;
    /// @dev The Unix time at which each key was set.
    mapping(uint64 number => uint64 time) private _times;

    constructor(ITrustAnchor anchor_, uint32 periodSeconds) MeshCompanion(anchor_) {
        if (periodSeconds < MINIMUM_PERIOD || periodSeconds > MAXIMUM_PERIOD) revert InvalidPeriod(periodSeconds);
        _newest.periodSeconds = periodSeconds;
    }

    /// @inheritdoc IAnonymousCredentials
    function setKey(
        uint64 number,
        CredentialProof.Key calldata key,
        bytes32 dealingsHash,
        BLS12381.G2Point calldata signature
    ) external {
        uint64 previous = _newest.number;
        if (number != previous + 1) revert WrongCredentialKey(number, previous + 1);
        if (!(BLS12381.isValidPublicKey(key.x) && BLS12381.isValidPublicKey(key.y) && BLS12381.isValidPublicKey(key.z)))
            revert InvalidCredentialKey();
        IGroupKeys groupKeys = _groupKeys();
        uint64 epoch = groupKeys.epoch();
        _requireSwarmSignature(
            CredentialStatements.credentialKey(number, epoch, keccak256(abi.encode(key)), dealingsHash),
            signature
        );

        if (previous != 0) _lastPeriods[previous] = _lastPeriodOfNewest(groupKeys);
        _newest = Newest(number, epoch, _newest.periodSeconds, dealingsHash);
        _keys[number] = key;
        _times[number] = uint64(block.timestamp);
        emit CredentialKeySet(number, epoch, key, dealingsHash);
    }

    /// @inheritdoc IAnonymousCredentials
    function verify(
        bytes32 policy,
        address sessionKey,
        bytes32 challenge,
        bytes calldata presentation
    ) external view returns (uint64 validUntil) {
        uint64 period = _periodAt(block.timestamp);
        if (presentation.length < 8) revert InvalidPresentation(period);
        uint64 number = uint64(bytes8(presentation));
        if (!isInForce(number)) revert CredentialKeyNotInForce(number, period);
        bytes32 context = keccak256(abi.encode(block.chainid, msg.sender, sessionKey, challenge));
        if (!CredentialProof.verify(_keys[number], CredentialProof.claimOf(policy, period), context, presentation[8:]))
            revert InvalidPresentation(period);
        return (period + 1) * _newest.periodSeconds;
    }

    /// @inheritdoc IAnonymousCredentials
    function newest() external view returns (Newest memory) {
        return _newest;
    }

    /// @inheritdoc IAnonymousCredentials
    function keyOf(uint64 number) external view returns (CredentialProof.Key memory) {
        return _keys[number];
    }

    /// @inheritdoc IAnonymousCredentials
    function isInForce(uint64 number) public view returns (bool) {
        IGroupKeys groupKeys = _groupKeys();
        // A thief may have set any key before its theft was declared. A missing key has the time 0, as has the
        // declaration at contracts before release 5, which lack these getters.
        address recovery = address(uint160(Successors.word(address(groupKeys), IGroupKeys.recovery.selector)));
        if (_times[number] <= Successors.word(recovery, IRecovery.suspectUntil.selector)) return false;
        uint64 lastPeriod = number == _newest.number ? _lastPeriodOfNewest(groupKeys) : _lastPeriods[number];
        return _periodAt(block.timestamp) <= lastPeriod;
    }

    /// @dev Returns the last period for which credentials may have been issued under the newest key. Returns 0 if the
    /// committee has changed twice since that key was set, because the end of the key's epoch is then no longer stored.
    /// Also returns 0 while the group keys are disabled: after a dissolution no epoch would ever end the key.
    function _lastPeriodOfNewest(IGroupKeys groupKeys) private view returns (uint64) {
        // Contracts before release 5 lack this getter.
        if (Successors.word(address(groupKeys), IGroupKeys.areKeysDisabled.selector) != 0) return 0;
        uint64 epoch = groupKeys.epoch();
        if (epoch > _newest.epoch + 1) return 0;
        uint256 end = epoch == _newest.epoch ? block.timestamp : groupKeys.since();
        return _periodAt(end + _newest.periodSeconds / 4);
    }

    function _periodAt(uint256 time) private view returns (uint64) {
        return uint64(time / _newest.periodSeconds);
    }
}
