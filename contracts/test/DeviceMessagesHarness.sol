// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {ITrustAnchor} from "../interfaces/ITrustAnchor.sol";
import {BLS12381} from "../libraries/BLS12381.sol";
import {DeviceMessages} from "../libraries/DeviceMessages.sol";

/// @dev Receives messages of devices. It also stands in for the mesh's contracts, so that it can have the domain and
/// keys of the published vectors.
contract DeviceMessagesHarness {
    bytes32 public domainSeparator;
    uint64 public generation;
    BLS12381.G1Point private _key;
    bool private _isRevoked;

    function setMesh(bytes32 domain, uint64 newest, BLS12381.G1Point calldata key, bool revoked) external {
        domainSeparator = domain;
        generation = newest;
        _key = key;
        _isRevoked = revoked;
    }

    function verify(string calldata scope, DeviceMessages.Message calldata message) external view returns (uint64) {
        return DeviceMessages.verify(ITrustAnchor(address(this)), scope, message);
    }

    function verifyWithin(
        string calldata scope,
        DeviceMessages.Message calldata message
    ) external view returns (uint64) {
        return DeviceMessages.verifyWithin(ITrustAnchor(address(this)), scope, message);
    }

    function revocations() external view returns (address) {
        return address(this);
    }

    function groupKeys() external view returns (address) {
        return address(this);
    }

    function blsKey() external view returns (BLS12381.G1Point memory) {
        return _key;
    }

    function isRevoked(uint64) external view returns (bool) {
        return _isRevoked;
    }

    function successor() external pure returns (ITrustAnchor.Successor memory) {
        return ITrustAnchor.Successor(0, address(0), 0, 0);
    }
}
