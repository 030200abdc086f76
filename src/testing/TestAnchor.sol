// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {ITrustAnchor} from "../../contracts/interfaces/ITrustAnchor.sol";
import {BLS12381} from "../../contracts/libraries/BLS12381.sol";

/// @title The state of a {TestMesh}
/// @notice Has the getters of TrustAnchor, GroupKeys and RevocationList that {DeviceMessages} calls. The real contracts
/// would need `viaIR` and minutes of compilation in the user's project.
contract TestAnchor {
    uint64 public immutable generation = 1;
    bytes32 public immutable meshId = keccak256(abi.encode("mesh", this));
    bytes32 public immutable domainSeparator = keccak256(abi.encode("domain", this));
    address public immutable groupKeys = address(this);
    address public immutable revocations = address(this);

    BLS12381.G1Point private _key;
    mapping(uint64 device => bool) private _isRevoked;
    mapping(uint64 device => bool) private _isHeld;

    constructor(BLS12381.G1Point memory key) {
        _key = key;
    }

    function revoke(uint64 device) external {
        _isRevoked[device] = true;
    }

    function setHeld(uint64 device, bool isHeld) external {
        _isHeld[device] = isHeld;
    }

    function isRevoked(uint64 device) external view returns (bool) {
        return _isRevoked[device] || _isHeld[device];
    }

    function blsKey() external view returns (BLS12381.G1Point memory) {
        return _key;
    }

    function areKeysDisabled() external pure returns (bool) {
        return false;
    }

    function successor() external pure returns (ITrustAnchor.Successor memory) {
        return ITrustAnchor.Successor(0, address(0), 0, 0);
    }
}
