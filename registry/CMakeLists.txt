set(MILLRACE_OPTIMISATION millrace_lightly_optimised)

# Lowest layer first.
add_subdirectory(schema)

# The formats.
add_subdirectory(json_schema)

# The server.
