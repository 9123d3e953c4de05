package org.raftbroker.config;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class AddressTest {
  @ParameterizedTest
  @CsvSource({
    "10.0.0.7, 10.0.0.7",
    "fd00:bad::12c, fd00:bad:0:0::/64",
    "fe80:0:0:1:2:3:4:5%eth9, fe80:0:0:1::/64",
    "::ffff:10.0.0.7, 10.0.0.7",
    "not:an:address, not:an:address"
  })
  void limitsCountAnIpv6AddressByItsPrefix(String ip, String network) {
    assertThat(Address.networkOf(ip)).isEqualTo(network);
  }
}
