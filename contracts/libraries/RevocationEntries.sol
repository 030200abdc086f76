// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {IRevocationList} from "../interfaces/IRevocationList.sol";

/// @title Entries of the revocation list in calldata: words, and the devices of each
/// @notice In assembly, because hundreds of entries must fit into one transaction, and compiled code would use a fifth
/// of the gas available for each.
library RevocationEntries {
    uint256 private constant WORD_BITS = 256;
    uint256 private constant PACKED_LENGTH = 36;
    /// @dev Revoking this many full words, none of which had a revocation before, costs less than three quarters of the
    /// 2^24 gas that a transaction may use (EIP-7825).
    uint256 internal constant MAXIMUM_ENTRIES = 512;

    /// @notice Sets (or clears) the devices of the entries in `bitmap`. Reverts unless the words are strictly
    /// increasing and have 32 bits, and no mask is zero. The caller must have called {highestIndex}, which checks the
    /// lengths.
    /// @return packed The entries for the event: 4 bytes of word and 32 bytes of mask each.
    function applyTo(
        mapping(uint32 word => uint256 bits) storage bitmap,
        uint32[] calldata words,
        uint256[] calldata masks,
        bool set
    ) internal returns (bytes memory packed) {
        bool isFaulty;
        packed = new bytes(PACKED_LENGTH * words.length);
        // Reads calldata, and writes `packed`, where each store overwrites the excess of the previous one. Hashes a
        // word and the mapping's slot in the scratch space to the slot of the word's bits, as Solidity does. Bits are
        // set by OR, and then cleared by XOR. `least` is one more than the previous word. Calldata is not validated
        // yet, and may have words of 256 bits: after one with all bits set, `least` would start again at 0, so the size
        // is tested too.
        assembly ("memory-safe") {
            let end := add(words.offset, shl(5, words.length))
            let distance := sub(masks.offset, words.offset)
            let cleared := sub(set, 1)
            let least := 0
            let output := add(packed, 36)
            mstore(32, bitmap.slot)
            for {
                let entry := words.offset
            } lt(entry, end) {
                entry := add(entry, 32)
            } {
                let word := calldataload(entry)
                let mask := calldataload(add(entry, distance))
                isFaulty := or(isFaulty, or(or(lt(word, least), gt(word, 0xffffffff)), iszero(mask)))
                least := add(word, 1)
                mstore(0, word)
                let slot := keccak256(0, 64)
                sstore(slot, xor(or(sload(slot), mask), and(mask, cleared)))
                mstore(sub(output, 4), shl(224, word))
                mstore(output, mask)
                output := add(output, 36)
            }
        }
        if (isFaulty) _revertWithFault(words, masks);
    }

    /// @notice An empty list with room for `count` entries, which {append} adds.
    function reserve(uint256 count) internal pure returns (bytes memory packed) {
        packed = new bytes(PACKED_LENGTH * count);
        // The memory behind the shorter array stays allocated.
        assembly ("memory-safe") {
            mstore(packed, 0)
        }
    }

    /// @notice Appends an entry, encoded as in events, to a list made by {reserve}.
    function append(bytes memory packed, uint32 word, uint256 mask) internal pure {
        assembly ("memory-safe") {
            let length := mload(packed)
            let output := add(add(packed, 32), length)
            mstore(output, shl(224, word))
            mstore(add(output, 4), mask)
            mstore(packed, add(length, PACKED_LENGTH))
        }
    }

    /// @notice The highest device of the entries, provided that their words are increasing.
    function highestIndex(uint32[] calldata words, uint256[] calldata masks) internal pure returns (uint256) {
        uint256 length = words.length;
        if (length == 0 || masks.length != length) revert IRevocationList.InvalidEntries(length, masks.length);
        if (length > MAXIMUM_ENTRIES) revert IRevocationList.TooManyEntries(length, MAXIMUM_ENTRIES);
        return WORD_BITS * words[length - 1] + Math.log2(masks[length - 1]);
    }

    /// @notice keccak256(abi.encodePacked(words, masks)), with each element padded to 32 bytes, as in calldata.
    function hash(uint32[] calldata words, uint256[] calldata masks) internal pure returns (bytes32 entriesHash) {
        // Uses free memory without allocating it.
        assembly ("memory-safe") {
            let buffer := mload(0x40)
            let size := shl(5, words.length)
            calldatacopy(buffer, words.offset, size)
            calldatacopy(add(buffer, size), masks.offset, shl(5, masks.length))
            entriesHash := keccak256(buffer, add(size, shl(5, masks.length)))
        }
    }

    /// @dev Reverts with the error for the first invalid entry; called only if there is one. A word index above 32 bits
    /// reverts without error data.
    function _revertWithFault(uint32[] calldata words, uint256[] calldata masks) private pure {
        for (uint256 i = 0; i < words.length; i++) {
            uint32 word = words[i];
            if (i != 0 && word <= words[i - 1]) revert IRevocationList.WordsNotIncreasing(word);
            if (masks[i] == 0) revert IRevocationList.EmptyMask(word);
        }
        // Revert even if the loop found no specific error.
        assert(false);
    }
}
