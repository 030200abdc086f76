// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IGroupKeys} from "../../contracts/interfaces/IGroupKeys.sol";
import {ITrustAnchor} from "../../contracts/interfaces/ITrustAnchor.sol";
import {BLS12381} from "../../contracts/libraries/BLS12381.sol";

/// @title An anchor and group keys that accept everything, for invariants of other contracts
contract MeshStub {
    bytes32 public constant meshId = "mesh";
    address public immutable ceremony = msg.sender;
    mapping(address account => bool) public isBound;
    ITrustAnchor.Parameters internal _parameters;

    constructor() {
        _parameters.minimumStake = 1 ether;
        _parameters.slashBps = 3_333;
        _parameters.unbondingSeconds = 1 days;
    }

    function parameters() external view returns (ITrustAnchor.Parameters memory) {
        return _parameters;
    }

    function minimumStake() external view returns (uint96) {
        return _parameters.minimumStake;
    }

    /// @dev The mesh began here and does not move.
    function predecessor() external pure returns (ITrustAnchor) {
        return ITrustAnchor(address(0));
    }

    function isClosed() external pure returns (bool) {
        return false;
    }

    function verify(bytes32, BLS12381.G2Point calldata) external pure returns (bool) {
        return true;
    }

    function beneficiary() external pure returns (address) {
        return address(0);
    }

    function recordWitness() external pure {}

    function cancelPendingChanges() external pure {}

    function setBound(address account, bool bound) external {
        isBound[account] = bound;
    }

    function asAnchor() external view returns (ITrustAnchor) {
        return ITrustAnchor(address(this));
    }

    function asGroupKeys() external view returns (IGroupKeys) {
        return IGroupKeys(address(this));
    }
}
