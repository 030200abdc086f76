// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title EIP-712 types and struct hashes of statements about keys in custody
/// @notice Separate from {Statements}, so that changes here do not alter the bytecode of the core contracts.
library CustodyStatements {
    bytes32 internal constant KEY_DIRECTORY_ROOT = keccak256(
        "KeyDirectoryRoot(bytes32 customer,uint64 version,bytes32 previousRoot,bytes32 root,bytes32 recordsHash)"
    );

    function keyDirectoryRoot(
        bytes32 customer,
        uint64 version,
        bytes32 previousRoot,
        bytes32 root,
        bytes32 recordsHash
    ) internal pure returns (bytes32) {
        return keccak256(abi.encode(KEY_DIRECTORY_ROOT, customer, version, previousRoot, root, recordsHash));
    }
}
