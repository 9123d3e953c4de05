# How the contract is linted and compared with its baseline: proto/validate runs both (https://buf.build/docs).
version: v2
modules:
  - path: src/main/proto
  # The imports, from a published package. proto/validate creates this layout.
  - path: target/google
lint:
  use:
    - STANDARD
  ignore:
    - target/google
  except:
    # The paths of methods, such as /broker.Broker/Publish, can never change. A second version of the contract would get its own
    # package.
    - PACKAGE_VERSION_SUFFIX
    - SERVICE_SUFFIX
    # Clients import broker.proto by this path, and each file is a package.
    - PACKAGE_DIRECTORY_MATCH
    - DIRECTORY_SAME_PACKAGE
    # In the first version of the contract, Broadcast takes a PublishRequest, and Subscribe and Fetch return the same
    # MessageResponse. For operators, calls that read and calls that change return the same description.
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - RPC_REQUEST_RESPONSE_UNIQUE
    # Enums are nested in messages, whose names make their values unique.
    - ENUM_VALUE_PREFIX
  ignore_only:
    # expirationSeconds and newIdx are older than this rule, and clients use these names in JSON.
    FIELD_LOWER_SNAKE_CASE:
      - src/main/proto/broker.proto
    # These imports only put the types of error details into the compiled contract.
    IMPORT_NO_PUBLIC:
      - src/main/proto/peer.proto
      - src/main/proto/refusal.proto
    # In formats that only nodes read, zero is a normal value: an active member, an applied submission.
    ENUM_ZERO_VALUE_SUFFIX:
      - src/main/proto/cluster.proto
      - src/main/proto/log.proto
breaking:
  # Programs that use code generated from the baseline must compile with newly generated code.
  use:
    - FILE
  ignore:
    # For formats that only nodes read, only the bytes must stay readable. proto/validate checks these files with buf's WIRE rules.
    - src/main/proto/backup.proto
    - src/main/proto/cluster.proto
    - src/main/proto/log.proto
    - src/main/proto/peer.proto
