// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MessageHashUtils} from "@openzeppelin/contracts/utils/cryptography/MessageHashUtils.sol";

import {Recovery} from "./Recovery.sol";
import {SwarmGoverned} from "./SwarmStatements.sol";
import {IGenerations} from "./interfaces/IGenerations.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {IKeyCeremony} from "./interfaces/IKeyCeremony.sol";
import {IMeshContract} from "./interfaces/IMeshContract.sol";
import {IRecovery} from "./interfaces/IRecovery.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {IValidatorRegistry} from "./interfaces/IValidatorRegistry.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {Statements} from "./libraries/Statements.sol";

/// @title Implements {IGenerations}
/// @dev Calls only contracts of the mesh.
contract Generations is IGenerations, SwarmGoverned {
    /// @inheritdoc IGenerations
    IKeyCeremony public immutable ceremony;
    /// @inheritdoc IGenerations
    IRecovery public immutable recovery;

    /// @dev Whether the newest key replacement is a recovery, and the ceremony of the newest recovery.
    bool private _isRecovery;
    uint64 private _recoveryCeremony;
    /// @dev Members of the key replacement, copied at its start so that a later root CA request cannot change a running
    /// ceremony.
    address[] private _members;

    /// @dev Creates {Recovery} as its first contract.
    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_,
        IKeyCeremony ceremony_,
        IValidatorRegistry registry_
    ) SwarmGoverned(anchor_, groupKeys_) {
        ceremony = ceremony_;
        recovery = new Recovery(anchor_, groupKeys_, registry_, this);
    }

    /// @inheritdoc IGenerations
    function startRekey(
        uint64 generation,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) external returns (uint64 number) {
        if (recovery.isUnderWay()) revert RecoveryUnderWay();
        uint64 current = groupKeys.generation();
        if (current == 0 || generation != current + 1) revert WrongGeneration(generation, current);
        // A committee in probation may lose its office, and with it the right to sign the new keys.
        if (groupKeys.inProbation()) revert InProbation(groupKeys.epoch(), groupKeys.probation().head);
        // The statement names the newest ceremony, so it becomes invalid as soon as another ceremony starts.
        _consumeStatement(Statements.rekeyAfter(generation, ceremony.current(), expiry), expiry, signature);

        address[] memory committee = groupKeys.committee();
        // A committee that has moved here from releases 2 to 4 may have an account at several seats.
        for (uint256 i = 0; i < committee.length; i++) if (groupKeys.seatOf(committee[i]) <= i) delete committee[i];
        (_isRecovery, _members) = (false, committee);
        number = ceremony.startRekey(_hasHandoverFailed());
        emit RekeyStarted(number, generation);
    }

    /// @inheritdoc IGenerations
    function startRecovery(address[] calldata members_) external returns (uint64 number) {
        if (msg.sender != address(recovery)) revert WrongCaller(msg.sender, address(recovery));

        (_isRecovery, _members) = (true, members_);
        // A recovery does not abandon its own ceremony: otherwise anyone could keep it from finishing.
        number = ceremony.startRekey(ceremony.current() != _recoveryCeremony);
        _recoveryCeremony = number;
        emit RecoveryStarted(number, groupKeys.generation() + 1);
    }

    /// @inheritdoc IGenerations
    function activateRekey(
        uint64 number,
        uint32 attempt,
        IKeyCeremony.Outcome calldata outcome,
        BLS12381.G2Point calldata signature,
        BLS12381.G2Point calldata succession
    ) external {
        IKeyCeremony.Status memory status = _requireReplacement(number, false);
        uint64 generation = groupKeys.generation() + 1;
        bytes32 structHash = Statements.keySuccession(
            generation,
            number,
            keccak256(abi.encode(outcome.blsKey)),
            outcome.edKey,
            status.deadline
        );
        // Signed in the domain of the mesh's first anchor, which every device knows. No function of the anchor accepts
        // this statement.
        bytes32 domain = IMeshContract(address(anchor)).domainSeparator();
        bytes32 digest = MessageHashUtils.toTypedDataHash(domain, structHash);
        if (!groupKeys.verify(digest, succession)) revert InvalidSwarmSignature(digest);

        emit KeysSucceeded(generation, number, outcome.blsKey, outcome.edKey, status.deadline, succession);
        ceremony.activate(number, attempt, outcome, signature);
    }

    /// @inheritdoc IGenerations
    function activateRecovery(
        uint64 number,
        uint32 attempt,
        IKeyCeremony.Outcome calldata outcome,
        BLS12381.G2Point calldata signature
    ) external {
        _requireReplacement(number, true);
        if (block.timestamp > recovery.activationDeadline()) revert RecoveryLapsed();

        ceremony.activate(number, attempt, outcome, signature);
    }

    /// @inheritdoc IGenerations
    function members() external view returns (address[] memory) {
        return _members;
    }

    /// @dev Whether the newest ceremony is a handover of which an attempt has failed, or which has run out of
    /// candidates. Such a handover gives way to a re-key, because drawn candidates could otherwise prevent the
    /// replacement of the keys for as long as they stall.
    function _hasHandoverFailed() private view returns (bool) {
        IKeyCeremony.Status memory status = ceremony.statusOf(ceremony.current());
        return status.kind == IKeyCeremony.Kind.Resharing && (status.attempt > 1 || ceremony.isSecondRound());
    }

    function _requireReplacement(
        uint64 number,
        bool isRecovery
    ) private view returns (IKeyCeremony.Status memory status) {
        status = ceremony.statusOf(number);
        if (status.kind != IKeyCeremony.Kind.KeyReplacement || _isRecovery != isRecovery) revert NotARekey(number);
        IKeyCeremony.Phase phase = IKeyCeremony.Phase.Acknowledge;
        if (status.phase != phase) revert IKeyCeremony.WrongPhase(status.phase, phase);
    }
}
