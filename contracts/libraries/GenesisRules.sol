// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IKeyCeremony} from "../interfaces/IKeyCeremony.sol";
import {IMeshContract} from "../interfaces/IMeshContract.sol";
import {IRevocationList} from "../interfaces/IRevocationList.sol";
import {IRotation} from "../interfaces/IRotation.sol";
import {ISwarmGoverned} from "../interfaces/ISwarmStatements.sol";
import {ITrustAnchor} from "../interfaces/ITrustAnchor.sol";
import {Quorum} from "./Quorum.sol";

/// @title Checks of a genesis beyond the root CA's signature
/// @notice A mistake in an accepted genesis is permanent, so a genesis that cannot work is refused. Members and
/// registrars are checked by the contracts that receive them. The anchor itself calls this library.
library GenesisRules {
    /// @dev Maximum of candidates at genesis, which must fit into one transaction. The swarm can admit more.
    uint256 internal constant MAXIMUM_MEMBERS = 128;

    uint256 private constant BASIS_POINTS = 10_000;
    /// @dev Phases of a ceremony that have a deadline.
    uint256 private constant PHASES = 4;
    /// @dev Gas limit for calls to unverified contracts; enough for a getter that returns an immutable.
    uint256 private constant GETTER_GAS = 30_000;

    /// @notice Reverts with an error of {ITrustAnchor} that names the invalid value.
    /// @param predecessor The anchor that the mesh moves from; zero if it begins here.
    function check(ITrustAnchor.Genesis calldata genesis, ITrustAnchor predecessor) internal view {
        _checkParameters(genesis.parameters);
        uint256 members = genesis.members.length;
        if (address(predecessor) == address(0)) {
            uint256 seats = genesis.parameters.committeeSize;
            if (members < seats || members > MAXIMUM_MEMBERS) {
                revert ITrustAnchor.InvalidMemberCount(members, seats, MAXIMUM_MEMBERS);
            }
        } else {
            // Candidates and grants are copied from the predecessor, with their numbers.
            if (members != 0) revert ITrustAnchor.InvalidMemberCount(members, 0, 0);
            _require(genesis.registrars.length == 0, "registrars", genesis.registrars.length);
            _checkContinuity(genesis.parameters, predecessor.parameters());
        }
        _checkContracts(genesis.contracts);
    }

    /// @dev A move must not change the tick length or the certificate period, because head numbers, checkpoint numbers
    /// and certificate quotas continue across it.
    function _checkContinuity(ITrustAnchor.Parameters calldata p, ITrustAnchor.Parameters memory former) private pure {
        _require(p.tickSeconds == former.tickSeconds, "tickSeconds", p.tickSeconds);
        _require(
            p.certificatePeriodSeconds == former.certificatePeriodSeconds,
            "certificatePeriodSeconds",
            p.certificatePeriodSeconds
        );
    }

    function _checkParameters(ITrustAnchor.Parameters calldata p) private pure {
        _require(p.admission <= Quorum.OPEN_ADMISSION, "admission", p.admission);
        _require(Quorum.isSizeFor(p.admission, p.committeeSize), "committeeSize", p.committeeSize);
        _require(p.slashBps != 0 && p.slashBps <= BASIS_POINTS, "slashBps", p.slashBps);
        _require(p.minimumStake != 0, "minimumStake", p.minimumStake);
        _require(p.phaseSeconds != 0, "phaseSeconds", p.phaseSeconds);
        _require(p.tickSeconds != 0, "tickSeconds", p.tickSeconds);
        _require(p.headSeconds != 0 && p.headSeconds % p.tickSeconds == 0, "headSeconds", p.headSeconds);
        _require(p.headLifetimeSeconds >= p.headSeconds, "headLifetimeSeconds", p.headLifetimeSeconds);
        // Unbonding must last long enough that an exiting member can still be slashed for its last actions.
        _require(
            p.unbondingSeconds > PHASES * p.phaseSeconds + p.headLifetimeSeconds + p.probationSeconds,
            "unbondingSeconds",
            p.unbondingSeconds
        );
        _require(p.certificatePeriodSeconds != 0, "certificatePeriodSeconds", p.certificatePeriodSeconds);
        _require(p.recoverySeconds != 0, "recoverySeconds", p.recoverySeconds);
        _require(p.rewardBps <= BASIS_POINTS, "rewardBps", p.rewardBps);
        if (p.epochSeconds == 0) return;
        // A correct committee must be able to pass its probation. The last required head is up to `probationHeads`
        // intervals away. Finality, signature and transaction after it fit into one phase, as in a ceremony.
        _require(p.probationHeads != 0, "probationHeads", p.probationHeads);
        uint256 probation;
        unchecked {
            // Factors of 8 and 32 bits cannot overflow.
            probation = uint256(p.probationHeads) * p.headSeconds + p.phaseSeconds;
        }
        _require(p.probationSeconds >= probation, "probationSeconds", p.probationSeconds);
    }

    function _require(bool isSane, string memory parameter, uint256 value) private pure {
        if (!isSane) revert ITrustAnchor.InvalidParameter(parameter, value);
    }

    function _checkContracts(ITrustAnchor.Contracts calldata c) private view {
        address[6] memory all = [c.registry, c.ceremony, c.groupKeys, c.fleets, c.revocations, c.rotation];
        for (uint256 i = 0; i < all.length; i++) {
            address account = all[i];
            // The anchor cannot be one of the other contracts.
            if (account == address(this)) revert ITrustAnchor.NotOfThisMesh(account);
            for (uint256 j = 0; j < i; j++) if (account == all[j]) revert ITrustAnchor.NotOfThisMesh(account);
            _requireKnows(account, IMeshContract.anchor.selector, address(this));
        }
        _requireKnows(c.registry, ISwarmGoverned.groupKeys.selector, c.groupKeys);
        _requireKnows(c.ceremony, IKeyCeremony.groupKeys.selector, c.groupKeys);
        _requireKnows(c.ceremony, IKeyCeremony.registry.selector, c.registry);
        _requireKnows(c.fleets, ISwarmGoverned.groupKeys.selector, c.groupKeys);
        _requireKnows(c.revocations, ISwarmGoverned.groupKeys.selector, c.groupKeys);
        _requireKnows(c.revocations, IRevocationList.fleets.selector, c.fleets);
        _requireKnows(c.rotation, ISwarmGoverned.groupKeys.selector, c.groupKeys);
        _requireKnows(c.rotation, IRotation.registry.selector, c.registry);
        _requireKnows(c.ceremony, IKeyCeremony.rotation.selector, c.rotation);
    }

    /// @dev Reverts unless there is a contract at `account` whose `getter` returns `expected`.
    function _requireKnows(address account, bytes4 getter, address expected) private view {
        bool knows;
        // Call and result fit into the scratch space: allocating memory for each of the 15 getters would make every
        // genesis more expensive.
        assembly ("memory-safe") {
            mstore(0, getter)
            let success := staticcall(GETTER_GAS, account, 0, 4, 0, 32)
            knows := and(success, and(eq(returndatasize(), 32), eq(mload(0), shr(96, shl(96, expected)))))
        }
        if (!knows) revert ITrustAnchor.NotOfThisMesh(account);
    }
}
