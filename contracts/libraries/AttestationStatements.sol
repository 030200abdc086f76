// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title EIP-712 types and struct hashes of statements about attested machines
/// @notice Separate from {Statements}, so that changes here do not alter the bytecode of contracts that do not use
/// them.
library AttestationStatements {
    bytes32 internal constant ATTESTATION_BATCH = keccak256(
        "AttestationBatch(uint64 number,bytes32 previousHead,bytes32 root,uint32 records,bytes32 deadlines,uint64 policyBlock)"
    );
    bytes32 internal constant ATTESTED_VALIDATORS = keccak256(
        "AttestedValidators(uint64 fleetId,uint64 decision,uint64 expiry)"
    );

    function attestationBatch(
        uint64 number,
        bytes32 previousHead,
        bytes32 root,
        uint32 records,
        bytes32 deadlines,
        uint64 policyBlock
    ) internal pure returns (bytes32) {
        return keccak256(abi.encode(ATTESTATION_BATCH, number, previousHead, root, records, deadlines, policyBlock));
    }

    function attestedValidators(uint64 fleetId, uint64 decision, uint64 expiry) internal pure returns (bytes32) {
        return keccak256(abi.encode(ATTESTED_VALIDATORS, fleetId, decision, expiry));
    }
}
