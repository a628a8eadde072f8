# The modules of the broker, lowest first. A folder joins when it has a list of its own.
foreach(folder log replica group txn quota acl settings controller api server)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
millrace_binary(millrace-broker LINK broker_server PRIVATE_LINK CLI11::CLI11)
