version: v2
modules:
  - path: .
    excludes: [etcd]
lint:
  use: [STANDARD]
  except:
    # Enum values have the names that tables, events and JSON show, such as PendingApproval.
    - ENUM_VALUE_PREFIX
    - ENUM_VALUE_UPPER_SNAKE_CASE
    - ENUM_ZERO_VALUE_SUFFIX
    # As in Google's API design guide, a method returns the resource that it changes.
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
breaking:
  use: [FILE]
