// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;

import {CAIP10} from "@openzeppelin/contracts/utils/CAIP10.sol";

import {DeviceMessages} from "../../contracts/libraries/DeviceMessages.sol";

/// @title The signed bytes of certificates and messages (docs/protocol/certificates.md, sections 2.1 and 2.5)
/// @dev The encoder of {DeviceMessages} is private, and takes only calldata.
library TestEncoding {
    /// @dev Major types of CBOR (RFC 8949, section 3.1).
    uint8 private constant UNSIGNED = 0x00;
    uint8 private constant BYTES = 0x40;
    uint8 private constant TEXT = 0x60;

    /// @dev The payload is {4: expires, 5: notBefore, 7: serial, 8: {1: key}, 9: scope, -65537: [generation, device,
    /// class]}, and the header {1: -65601, 16: 65000}.
    function certificateToSign(
        DeviceMessages.Certificate memory certificate,
        bytes32 domain
    ) internal pure returns (bytes memory) {
        bytes memory claims = bytes.concat(hex"a604", _head(UNSIGNED, certificate.expires));
        claims = bytes.concat(claims, hex"05", _head(UNSIGNED, certificate.notBefore), hex"0750", certificate.serial);
        bytes1 isOdd = uint256(certificate.y) % 2 == 0 ? bytes1(0xf4) : bytes1(0xf5);
        claims = bytes.concat(claims, hex"08a101a401022001215820", certificate.x, hex"22", isOdd);
        claims = bytes.concat(claims, hex"09", _string(TEXT, bytes(certificate.scope)));
        claims = bytes.concat(claims, hex"3a0001000083", _head(UNSIGNED, certificate.generation));
        claims = bytes.concat(claims, _head(UNSIGNED, certificate.device), _head(UNSIGNED, certificate.deviceClass));
        return _toSign(hex"a2013a000100401019fde8", domain, claims);
    }

    /// @dev The header is {1: -7, 4: serial, 15: {3: audience, 6: signedAt, 7: id}, 16: 65070}.
    function messageToSign(
        DeviceMessages.Message memory message,
        address receiver,
        bytes32 domain
    ) internal view returns (bytes memory) {
        bytes memory header = bytes.concat(hex"a401260450", message.certificate.serial);
        header = bytes.concat(header, hex"0fa303", _string(TEXT, bytes(CAIP10.local(receiver))));
        header = bytes.concat(header, hex"06", _head(UNSIGNED, message.signedAt), hex"0750", message.id);
        return _toSign(bytes.concat(header, hex"1019fe2e"), domain, message.content);
    }

    /// @dev ["Signature1", header, domain, payload] (RFC 9052, section 4.4).
    function _toSign(bytes memory header, bytes32 domain, bytes memory payload) private pure returns (bytes memory) {
        return
            bytes.concat(hex"846a", "Signature1", _string(BYTES, header), hex"5820", domain, _string(BYTES, payload));
    }

    function _string(uint8 kind, bytes memory value) private pure returns (bytes memory) {
        return bytes.concat(_head(kind, value.length), value);
    }

    /// @dev A number below 2^64, or the length of a string, in its shortest form (RFC 8949, section 3).
    function _head(uint8 kind, uint256 value) private pure returns (bytes memory) {
        if (value < 24) return abi.encodePacked(kind | uint8(value));
        if (value <= type(uint8).max) return abi.encodePacked(kind | 24, uint8(value));
        if (value <= type(uint16).max) return abi.encodePacked(kind | 25, uint16(value));
        if (value <= type(uint32).max) return abi.encodePacked(kind | 26, uint32(value));
        return abi.encodePacked(kind | 27, uint64(value));
    }
}
