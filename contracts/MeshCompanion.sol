// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshContract} from "./MeshContract.sol";
import {SwarmStatements} from "./SwarmStatements.sol";
import {IGroupKeys} from "./interfaces/IGroupKeys.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {Successors} from "./libraries/Successors.sol";

/// @title Base of optional contracts that are deployed separately from a mesh's core contracts
/// @notice A companion is bound to the mesh's first anchor and stays in use when the mesh moves: it follows the
/// successors to find the current core contracts.
abstract contract MeshCompanion is SwarmStatements {
    /// @dev The anchor that was current when this contract was deployed. Anchors before release 4 do not store the root
    /// CA's signature, so the deployer must verify the moves up to this anchor.
    ITrustAnchor private immutable _deployedUnder;

    constructor(ITrustAnchor anchor_) MeshContract(anchor_, anchor_.meshId(), ITrustAnchor(address(0))) {
        // Gas estimation for the deployment passes an anchor that has no genesis yet.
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
