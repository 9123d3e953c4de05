# Lint and breaking change rules for the API. proto/validate runs both (https://buf.build/docs).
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
    # Method paths, such as /broker.Broker/Publish, can never change. A second version of the API would get its own
    # package.
    - PACKAGE_VERSION_SUFFIX
    - SERVICE_SUFFIX
    # Clients import broker.proto by this path, and each file is a package.
    - PACKAGE_DIRECTORY_MATCH
    - DIRECTORY_SAME_PACKAGE
    # In the first version of the API, Broadcast takes a PublishRequest, and Subscribe and Fetch return the same
    # MessageResponse. In the admin API, reads and updates return the same description.
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - RPC_REQUEST_RESPONSE_UNIQUE
    # Enums are nested in messages, whose names make their values unique.
    - ENUM_VALUE_PREFIX
  ignore_only:
    # expirationSeconds and newIdx predate this rule, and clients use these names in JSON.
    FIELD_LOWER_SNAKE_CASE:
      - src/main/proto/broker.proto
    # These imports only add the error detail types to the descriptor set.
    IMPORT_NO_PUBLIC:
      - src/main/proto/peer.proto
      - src/main/proto/refusal.proto
    # In formats that only nodes read, zero is a normal value: an active member, an applied submission.
    ENUM_ZERO_VALUE_SUFFIX:
      - src/main/proto/cluster.proto
      - src/main/proto/log.proto
breaking:
  # Programs that use code generated from the previous release must compile with newly generated code.
  use:
    - FILE
  except:
    # 1.4 had none of these options. Remove the exceptions once the previous release has them.
    - FILE_SAME_CSHARP_NAMESPACE
    - FILE_SAME_OBJC_CLASS_PREFIX
    - FILE_SAME_PHP_METADATA_NAMESPACE
    - FILE_SAME_PHP_NAMESPACE
    - FILE_SAME_RUBY_PACKAGE
  ignore:
    # Internal formats need only wire compatibility. proto/validate checks these files with buf's WIRE rules.
    - src/main/proto/backup.proto
    - src/main/proto/cluster.proto
    - src/main/proto/log.proto
    - src/main/proto/peer.proto
