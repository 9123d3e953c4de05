package org.raftbroker.cli.framework;

import com.google.protobuf.ByteString;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.util.Base64;
import org.raftbroker.client.StartAt;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses the value of {@code --from}: where a subscription starts. */
public final class StartAtConverter implements ITypeConverter<StartAt> {
  /**
   * The number of digits in a millisecond timestamp. Used to distinguish timestamps from message
   * IDs; IDs assigned after a restore have more digits.
   */
  private static final int TIME_DIGITS = 13;

  public static final String TIMES =
      "a time (2026-01-31T12:00:00Z, 2026-01-31, @1769860800000) or a relative time (10m)";

  private static final String POSITION = "position:";

  /** Formats a position in the syntax that {@link #convert} accepts. */
  public static String text(ByteString position) {
    return POSITION + Base64.getEncoder().encodeToString(position.toByteArray());
  }

  @Override
  public StartAt convert(String text) {
    if (text.equals("new")) {
      return StartAt.newMessages();
    }
    if (text.equals("earliest")) {
      return StartAt.earliest();
    }
    try {
      if (text.startsWith("id:")) {
        return StartAt.id(Long.parseLong(text.substring(3)));
      }
      if (text.startsWith(POSITION)) {
        String encoded = text.substring(POSITION.length());
        return StartAt.position(ByteString.copyFrom(Base64.getDecoder().decode(encoded)));
      }
      if (text.matches("-?[0-9]+")) {
        long number = Long.parseLong(text);
        return text.length() != TIME_DIGITS
            ? StartAt.id(number)
            : StartAt.time(Instant.ofEpochMilli(number));
      }
      return StartAt.time(time(text));
    } catch (IllegalArgumentException | DateTimeException e) {
      throw new TypeConversionException(
          "'%s' is not a valid starting point; specify 'new', 'earliest', an ID (42 or id:42), a position from --output json (position:P), %s"
              .formatted(text, TIMES));
    }
  }

  /** Parses a time in any of the formats in {@link #TIMES}. */
  public static Instant time(String text) {
    if (text.startsWith("@")) {
      return Instant.ofEpochMilli(Long.parseLong(text.substring(1)));
    }
    if (text.matches("[0-9]+(ms|s|m|h|d)")) {
      return Instant.now().minus(new DurationConverter().convert(text));
    }
    if (!text.contains("T")) {
      return LocalDate.parse(text).atStartOfDay(ZoneId.systemDefault()).toInstant();
    }
    if (text.matches(".*(Z|[+-][0-9:]+)")) {
      return OffsetDateTime.parse(text).toInstant();
    }
    return LocalDateTime.parse(text).atZone(ZoneId.systemDefault()).toInstant();
  }
}
