package org.raftbroker.cli.framework;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine.TypeConversionException;

class SizeConverterTest {
  private final SizeConverter converter = new SizeConverter();

  @Test
  void acceptsTheNodeConfigurationSyntax() {
    assertThat(converter.convert("64KiB")).isEqualTo(65_536);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"", "MiB", "64kb", "64K", "64kib", "1.5MiB", "-1", "64  KiB", "8388608TiB"})
  void rejectsInvalidSize(String text) {
    assertThatThrownBy(() -> converter.convert(text))
        .isInstanceOf(TypeConversionException.class)
        .hasMessage(
            "'"
                + text
                + "' is not a size such as 65536, 64KiB or 10MiB; units are B, KiB, MiB, GiB, TiB");
  }
}
