// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {SumTree} from "./SumTree.sol";

/// @title The weighted draw: a permutation of the candidates that follows from a beacon and a frozen {SumTree}
/// @notice Sampling without replacement: member k is drawn among the candidates that members 0 to k - 1 leave, each
/// with the probability of its weight over the sum of the remaining weights. The point keccak256("swarmkeep/draw/v1" |
/// beacon | u32 k) modulo that sum selects a leaf, with the remaining weights laid out in the order of leaves. The sum
/// is below 2^32, so that no probability is off by more than 2^-224. A leaf without a weight is never drawn. Same as
/// `src/committee/core/sortition.ts`, which replays draws off the ledger.
library Sortition {
    /// @notice Members `from` to `from + count - 1` of the permutation, as numbers of leaves; fewer where the weights
    /// end. Later members, such as replacements, continue the same permutation, at the cost of reading the earlier ones
    /// again.
    /// @param tree The weights, which must not change between calls for one permutation.
    /// @param leaves Every leaf with a weight is below this number, which limits the memory that the draw uses.
    function draw(
        SumTree.Tree storage tree,
        uint256 leaves,
        bytes32 beacon,
        uint256 from,
        uint256 count
    ) internal view returns (uint16[] memory members) {
        if (leaves > SumTree.CAPACITY) revert SumTree.NoSuchLeaf(leaves - 1, SumTree.CAPACITY);
        members = new uint16[](count);
        // Words of the tree without the weights already drawn, at the same positions; 0 if not read yet. An emptied
        // word is never read again, because its lane in the word above is then 0.
        uint256[] memory left = new uint256[]((SumTree.WORDS + leaves + 7) >> 3);
        left[0] = tree.words[0];
        uint256 sum = SumTree.sumOf(left[0]);

        uint256 drawn = 0;
        for (; drawn < from + count && sum != 0; drawn++) {
            uint256 point = uint256(keccak256(abi.encodePacked("swarmkeep/draw/v1", beacon, uint32(drawn)))) % sum;
            (uint256 leaf, uint256 weight) = _find(tree, left, point);
            sum -= weight;
            if (drawn >= from) members[drawn - from] = uint16(leaf);
        }

        uint256 found = drawn > from ? drawn - from : 0;
        assembly ("memory-safe") {
            // Shortens the array in place.
            mstore(members, found)
        }
    }

    /// @dev Descends to the leaf whose range has `point`, and subtracts its weight from all words on the way.
    function _find(
        SumTree.Tree storage tree,
        uint256[] memory left,
        uint256 point
    ) private view returns (uint256 leaf, uint256 weight) {
        // Nothing overflows: `point` is below the sum of the word's lanes, so that a larger lane is found within eight
        // steps.
        unchecked {
            uint256 node = 0;
            while (node < SumTree.WORDS) {
                uint256 word = left[node];
                if (word == 0) left[node] = word = tree.words[node];
                node = 8 * node + 1;
                for (weight = word & SumTree.LANE; point >= weight; weight = word & SumTree.LANE) {
                    point -= weight;
                    word >>= 32;
                    node++;
                }
            }
            leaf = node - SumTree.WORDS;
            while (node != 0) {
                uint256 lane = --node & 7;
                node >>= 3;
                left[node] -= weight << (32 * lane);
            }
        }
    }
}
