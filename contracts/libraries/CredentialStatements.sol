// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title EIP-712 type and struct hash of the statement about a key for anonymous credentials
/// @notice Separate from {Statements}, so that changes here do not alter the bytecode of the core contracts.
library CredentialStatements {
    bytes32 internal constant CREDENTIAL_KEY = keccak256(
        "CredentialKey(uint64 number,uint64 epoch,bytes32 keyHash,bytes32 dealingsHash)"
    );

    function credentialKey(
        uint64 number,
        uint64 epoch,
        bytes32 keyHash,
        bytes32 dealingsHash
    ) internal pure returns (bytes32) {
        return keccak256(abi.encode(CREDENTIAL_KEY, number, epoch, keyHash, dealingsHash));
    }
}
