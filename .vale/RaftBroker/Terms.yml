extends: substitution
message: "Use '%s' instead of '%s'."
level: error
ignorecase: true
swap:
  refus(?:e|es|ing): reject
  refusals?: error
  processors?: CPU
  patience: timeout
  strangers?: unauthenticated client
  first members: initial members
  the way back: rollback
  for ever: indefinitely
  callers that wait: synchronous publishers
  archive of classes: CDS archive
  archive of a release: release tarball
