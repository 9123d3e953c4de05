package org.raftbroker.message;

import static java.util.Objects.requireNonNullElse;

import org.jspecify.annotations.Nullable;

/** A partial update of subject settings. A null value leaves the setting unchanged. */
public record SettingsChange(
    @Nullable Integer defaultExpirationSeconds,
    @Nullable Integer maxBodyBytes,
    @Nullable Long maxMessages,
    @Nullable Integer maxAgeSeconds,
    @Nullable Long maxBytes) {
  public static final SettingsChange NONE = new SettingsChange(null, null, null, null, null);

  public SubjectSettings appliedTo(SubjectSettings settings) {
    return new SubjectSettings(
        requireNonNullElse(defaultExpirationSeconds, settings.defaultExpirationSeconds()),
        requireNonNullElse(maxBodyBytes, settings.maxBodyBytes()),
        requireNonNullElse(maxMessages, settings.maxMessages()),
        requireNonNullElse(maxAgeSeconds, settings.maxAgeSeconds()),
        requireNonNullElse(maxBytes, settings.maxBytes()));
  }
}
