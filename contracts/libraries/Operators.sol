// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Operators of candidates that the contracts assign: they begin with `swarmkeep ` in ASCII (10 bytes)
/// @notice Other operators are hashes. Nobody can choose an operator with this prefix, so each identifies its
/// candidate.
/// - Device: `swarmkeep device`, 8 zero bytes, and the index in 64 bits. Same as
///   `src/base/statements/device-operator.ts`.
/// - Member of a recovery whose own operator is not available: `swarmkeep of`, and the account.
library Operators {
    bytes32 private constant PREFIX = "swarmkeep ";
    uint256 private constant REST_BITS = 176;
    bytes32 private constant DEVICE_PREFIX = "swarmkeep device";
    bytes32 private constant ACCOUNT_PREFIX = "swarmkeep of";

    /// @notice The operator of the device with this index. An operator has one candidate, so a device has one too.
    function ofDevice(uint64 index) internal pure returns (bytes32) {
        return DEVICE_PREFIX | bytes32(uint256(index));
    }

    /// @notice The index of the device with this operator.
    function deviceOf(bytes32 operator) internal pure returns (uint64) {
        return uint64(uint256(operator));
    }

    /// @notice The operator that a recovery assigns to this account.
    function ofAccount(address account) internal pure returns (bytes32) {
        return ACCOUNT_PREFIX | bytes32(uint256(uint160(account)));
    }

    /// @notice Whether the operator has the prefix, which nobody can choose.
    function isReserved(bytes32 operator) internal pure returns (bool) {
        return (operator ^ PREFIX) >> REST_BITS == 0;
    }
}
