set(MILLRACE_OPTIMISATION millrace_lightly_optimised millrace_without_unwinding)

# Lowest layer first.
add_subdirectory(schema)

# The formats.
add_subdirectory(avro)
add_subdirectory(protobuf)
add_subdirectory(json_schema)

# The server.
add_subdirectory(state)
add_subdirectory(api)
add_subdirectory(server)

# For the programs that read and write records.
add_subdirectory(records)
add_subdirectory(client)
