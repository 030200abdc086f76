// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

/// @title Cheatcodes of the test runner
interface Cheats {
    function prank(address sender) external;
    function deal(address account, uint256 balance) external;
    function warp(uint256 timestamp) external;
    function chainId(uint256 id) external;
    function getCode(string calldata name) external view returns (bytes memory);
}

Cheats constant CHEATS = Cheats(address(uint160(uint256(keccak256("hevm cheat code")))));

/// @notice Deploys a large contract from its artifact. With `new`, the compiler would generate its code again.
function deploy(string memory name, bytes memory arguments) returns (address deployed) {
    bytes memory code = bytes.concat(CHEATS.getCode(name), arguments);
    assembly ("memory-safe") {
        deployed := create(0, add(code, 32), mload(code))
    }
    require(deployed != address(0), "the constructor failed");
}
