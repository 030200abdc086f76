// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshContract} from "./MeshContract.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {ISwarmGoverned, ISwarmStatements} from "./interfaces/ISwarmStatements.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {BLS12381} from "./libraries/BLS12381.sol";

/// @title Base of contracts that act on statements signed by the swarm
abstract contract SwarmStatements is MeshContract, ISwarmStatements {
    /// @inheritdoc ISwarmStatements
    mapping(bytes32 digest => bool used) public statementUsed;

    /// @dev The keys that verify the swarm's signatures.
    function _groupKeys() internal view virtual returns (IGroupKeys);

    /// @dev Verifies the swarm's signature over an ordered statement. Nothing is recorded: the caller must check that
    /// the statement's number is newer than the last one.
    function _requireSwarmSignature(
        bytes32 structHash,
        BLS12381.G2Point calldata signature
    ) internal view returns (bytes32 digest) {
        digest = _digest(structHash);
        if (!_groupKeys().verify(digest, signature)) revert InvalidSwarmSignature(digest);
    }

    /// @dev As {_requireSwarmSignature}, for a statement that grants no right, and is therefore accepted from disabled
    /// keys too ({IGroupKeys-isSigned}).
    function _requireServingSignature(bytes32 structHash, BLS12381.G2Point calldata signature) internal view {
        bytes32 digest = _digest(structHash);
        if (!_groupKeys().isSigned(digest, signature)) revert InvalidSwarmSignature(digest);
    }

    /// @dev Verifies a single-use statement without a sequence number, and marks it as used. The statement is signed in
    /// this contract's own domain: in a domain shared with a predecessor, anyone could submit it there.
    function _consumeStatement(
        bytes32 structHash,
        uint64 expiry,
        BLS12381.G2Point calldata signature
    ) internal returns (bytes32 digest) {
        digest = _ownDigest(structHash);
        _consumeDigest(digest, expiry, signature);
    }

    /// @dev Checks the expiry and the swarm's signature of a statement digest in any domain, and marks the digest as
    /// used.
    function _consumeDigest(bytes32 digest, uint64 expiry, BLS12381.G2Point calldata signature) internal {
        if (block.timestamp > expiry) revert StatementExpired(expiry, block.timestamp);
        if (!_groupKeys().verify(digest, signature)) revert InvalidSwarmSignature(digest);
        if (statementUsed[digest]) revert StatementUsed(digest);

        statementUsed[digest] = true;
    }
}

/// @title Base of contracts that receive the address of the group keys at deployment
/// @dev Reading the address from the anchor would cost each statement some 7,000 gas.
abstract contract SwarmGoverned is SwarmStatements, ISwarmGoverned {
    /// @inheritdoc ISwarmGoverned
    IGroupKeys public immutable groupKeys;

    constructor(
        ITrustAnchor anchor_,
        IGroupKeys groupKeys_
    ) MeshContract(anchor_, anchor_.meshId(), anchor_.predecessor()) {
        groupKeys = groupKeys_;
    }

    function _groupKeys() internal view override returns (IGroupKeys) {
        return groupKeys;
    }
}
