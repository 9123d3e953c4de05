package org.raftbroker.cli.groups;

import java.time.DateTimeException;
import org.raftbroker.cli.framework.StartAtConverter;
import org.raftbroker.proto.admin.GroupStart;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses the start position of a consumer group. */
final class GroupStartConverter implements ITypeConverter<GroupStart> {
  static final String FORMS = "earliest, now, " + StartAtConverter.TIMES;

  @Override
  public GroupStart convert(String text) {
    GroupStart.Builder start = GroupStart.newBuilder();
    try {
      return switch (text) {
        case "earliest" -> start.setEarliest(true).build();
        case "now" -> start.setNow(true).build();
        default -> start.setTimeMillis(StartAtConverter.time(text).toEpochMilli()).build();
      };
    } catch (NumberFormatException | DateTimeException e) {
      throw new TypeConversionException("'" + text + "' is not one of: " + FORMS);
    }
  }
}
