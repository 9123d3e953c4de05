package org.raftbroker.server.membership.jgroups;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.net.InetAddresses;
import java.net.InetAddress;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class OwnAddressTest {
  @ParameterizedTest
  @CsvSource({
    "127.0.1.1, 10.0.0.1, 10.0.0.1",
    "127.0.1.1, '', 127.0.1.1",
    "127.0.1.1 192.0.2.1, 10.0.0.1, 192.0.2.1",
    "10.0.0.1 fd00::1, fd00::1, fd00::1"
  })
  void choosesAnAddressThatOtherHostsCanReach(String named, String sources, String expected) {
    assertThat(OwnAddress.choose(parse(named), parse(sources)))
        .isEqualTo(InetAddresses.forString(expected));
  }

  private static List<InetAddress> parse(String ips) {
    return Stream.of(ips.split(" ", -1))
        .filter(ip -> !ip.isEmpty())
        .map(InetAddresses::forString)
        .toList();
  }
}
