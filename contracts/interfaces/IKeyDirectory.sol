// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {BLS12381} from "../libraries/BLS12381.sol";
import {ISwarmStatements} from "./ISwarmStatements.sol";

/// @title Directory of keys in custody
/// @notice The records of all custody keys of a customer have one Merkle root, whatever their number. Members sign the
/// next root only if each changed record is signed by the customer, by custodians that hold a threshold of the key's
/// previous shares, and by all of its new custodians (docs/protocol/custody.md, section 6).
/// @dev The directory belongs to the first anchor of a mesh and outlasts its moves: the group keys that verify an
/// update are always those of the mesh's current contracts.
interface IKeyDirectory is ISwarmStatements {
    /// @notice The state of one customer's records, in one storage slot.
    /// @param version Number of updates.
    /// @param blockNumber Block of the newest update. Its event names the block of the previous one.
    /// @param rootPrefix First 184 bits of the SHA-256 Merkle root over the digests of the records by key id; zero
    /// before the first update. Statements and events have the whole root.
    struct Directory {
        uint32 version;
        uint40 blockNumber;
        bytes23 rootPrefix;
    }

    /// @notice Records of a customer changed.
    /// @param customer SHA-256 of the SubjectPublicKeyInfo of the customer's key.
    /// @param previousBlock Block of the previous update; 0 for the first.
    /// @param records The changed records in short form.
    event RecordsChanged(
        bytes32 indexed customer,
        uint64 indexed version,
        bytes32 root,
        uint64 previousBlock,
        bytes records
    );

    /// @notice The customer's next update is `expected`, not `version`: read the directory again, and sign the change
    /// for it.
    error WrongUpdate(uint64 version, uint64 expected);
    /// @notice The customer's records do not have the root `previousRoot`: read the directory again, and sign the
    /// change for it.
    error WrongPreviousRoot(bytes32 previousRoot);
    /// @notice An update has 1 to 16,384 bytes of changed records, not `length`.
    error InvalidRecords(uint256 length);
    /// @notice The root of a customer's records cannot be zero.
    error InvalidRoot();

    /// @notice Replaces the root of a customer's records by the swarm's KeyDirectoryRoot statement (ordered). Anyone
    /// may submit it.
    /// @param records The changed records in short form, which the statement covers.
    function changeRecords(
        bytes32 customer,
        uint32 version,
        bytes32 previousRoot,
        bytes32 root,
        bytes calldata records,
        BLS12381.G2Point calldata signature
    ) external;

    /// @notice The state of a customer's records; all zero before the first update.
    function directoryOf(bytes32 customer) external view returns (Directory memory);
}
