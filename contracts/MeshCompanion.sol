// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshContract} from "./MeshContract.sol";
import {SwarmStatements} from "./SwarmStatements.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {Successors} from "./libraries/Successors.sol";

/// @title Base of contracts that are deployed beside those of a mesh
/// @notice They belong to the first anchor of a mesh and outlast its moves: other contracts of the mesh are always the
/// current ones.
abstract contract MeshCompanion is SwarmStatements {
    /// @dev The anchor in office at the deployment. Anchors before release 4 do not keep the root CA's signature, so
    /// the deployer has to check the moves up to this one.
    ITrustAnchor private immutable _deployedUnder;

    constructor(ITrustAnchor anchor_) MeshContract(anchor_, anchor_.meshId(), ITrustAnchor(address(0))) {
        // Estimates of the deployment's cost give an anchor without a genesis.
        _deployedUnder = anchor_.start() == 0 ? anchor_ : _follow(anchor_, false);
    }

    /// @dev The anchor to which the mesh has moved.
    function _currentAnchor() internal view returns (ITrustAnchor) {
        return _follow(_deployedUnder, true);
    }

    function _groupKeys() internal view override returns (IGroupKeys) {
        return IGroupKeys(_currentAnchor().groupKeys());
    }

    function _follow(ITrustAnchor from, bool requiresSignature) private view returns (ITrustAnchor place) {
        place = from;
        for (;;) {
            ITrustAnchor.Successor memory next = place.successor();
            bool isHere = next.chainId == block.chainid || next.chainId == _deploymentChainId;
            if (!isHere || next.meshId != _meshId || !Successors.claimsOffice(next.anchor)) break;
            if (requiresSignature && !Successors.isSignedByRoot(next, place)) break;
            place = ITrustAnchor(next.anchor);
        }
    }
}
