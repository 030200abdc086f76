// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {IAttestationLog} from "../interfaces/IAttestationLog.sol";
import {KeccakMerkle} from "./KeccakMerkle.sol";

/// @title The times by which devices have to attest again, in a Merkle tree with a leaf for each word of 256 devices
/// @notice Same as `src/attestation/core/attestation-deadlines.ts`.
library Deadlines {
    uint256 private constant IN_ELEMENT = 8;

    /// @notice The root that results from a proof. The leaf names its word, so position and size need no other check.
    function rootOf(IAttestationLog.WordProof calldata proof) internal pure returns (bytes32) {
        bytes32 leaf = keccak256(
            abi.encodePacked(uint8(0), proof.word, proof.fleetId, proof.term, proof.deadlines, proof.issuedHash)
        );
        return KeccakMerkle.rootFromPath(leaf, uint256(proof.position) + 1, proof.words, proof.path);
    }

    /// @notice The devices whose deadline is `time` or earlier, as bits. Devices with a deadline of zero have none.
    function passed(uint256[32] calldata deadlines, uint256 time) internal pure returns (uint256 bits) {
        unchecked {
            for (uint256 i = 0; i < deadlines.length; i++) {
                uint256 rest = deadlines[i];
                for (uint256 bit = 1 << (IN_ELEMENT * i); rest != 0; bit <<= 1) {
                    uint256 deadline = rest >> 224;
                    if (deadline != 0 && deadline <= time) bits |= bit;
                    rest <<= 32;
                }
            }
        }
    }
}
