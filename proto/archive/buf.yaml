version: v2
modules:
  - path: .
    # buf has the well-known types built in. Some packages of protoc do not.
    excludes: [google/protobuf]
