// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {MeshCompanion} from "./MeshCompanion.sol";
import {IKeyDirectory} from "./interfaces/IKeyDirectory.sol";
import {ITrustAnchor} from "./interfaces/ITrustAnchor.sol";
import {BLS12381} from "./libraries/BLS12381.sol";
import {CustodyStatements} from "./libraries/CustodyStatements.sol";

/// @title Implements {IKeyDirectory}
contract KeyDirectory is IKeyDirectory, MeshCompanion {
    uint256 private constant MAXIMUM_RECORDS_LENGTH = 16_384;

    mapping(bytes32 customer => Directory) private _directories;

    constructor(ITrustAnchor anchor_) MeshCompanion(anchor_) {}

    /// @inheritdoc IKeyDirectory
    function changeRecords(
        bytes32 customer,
        uint32 version,
        bytes32 previousRoot,
        bytes32 root,
        bytes calldata records,
        BLS12381.G2Point calldata signature
    ) external {
        Directory memory last = _directories[customer];
        if (version != uint64(last.version) + 1) revert WrongUpdate(version, uint64(last.version) + 1);
        if (bytes23(previousRoot) != last.rootPrefix) revert WrongPreviousRoot(previousRoot);
        if (bytes23(root) == 0) revert InvalidRoot();
        if (records.length == 0 || records.length > MAXIMUM_RECORDS_LENGTH) revert InvalidRecords(records.length);
        _requireSwarmSignature(
            CustodyStatements.keyDirectoryRoot(customer, version, previousRoot, root, keccak256(records)),
            signature
        );

        _directories[customer] = Directory(version, uint40(block.number), bytes23(root));
        emit RecordsChanged(customer, version, root, last.blockNumber, records);
    }

    /// @inheritdoc IKeyDirectory
    function directoryOf(bytes32 customer) external view returns (Directory memory) {
        return _directories[customer];
    }
}
