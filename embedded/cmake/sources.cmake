# Provides the sources of a dependency. The source archive has them in vendor/; a checkout fetches them into a cache.
#
# A pin is the hash of the files that are kept, not of an archive. So it holds for every origin of these files, and each
# configuration checks the folder again.

if(EXISTS ${CMAKE_CURRENT_LIST_DIR}/../vendor)
  get_filename_component(folder ${CMAKE_CURRENT_LIST_DIR}/../vendor ABSOLUTE)
elseif(NOT "$ENV{XDG_CACHE_HOME}" STREQUAL "")
  set(folder $ENV{XDG_CACHE_HOME}/swarmkeep-lite)
else()
  set(folder $ENV{HOME}/.cache/swarmkeep-lite)
endif()
set(SWARMKEEP_DEPENDENCIES ${folder} CACHE PATH "The folder with the sources of blst, libsodium and mbed TLS")

# Sets `files` to the files of `folder` that match the dependency's patterns, and `hash` to the SHA-256 of their list in
# the format of sha256sum.
function(hash_sources folder)
  list(TRANSFORM its_FILES PREPEND ${folder}/)
  file(GLOB_RECURSE files RELATIVE ${folder} ${its_FILES})
  list(SORT files)
  set(list "")
  foreach(file ${files})
    file(SHA256 ${folder}/${file} hash)
    string(APPEND list "${hash}  ${file}\n")
  endforeach()
  string(SHA256 hash "${list}")
  set(files ${files} PARENT_SCOPE)
  set(hash ${hash} PARENT_SCOPE)
endfunction()

# Each fetch_ function sets `fetched` to a folder or an archive, if it can. It may write to the folder `work`.

function(fetch_crate crate version)
  # Unlike `cargo fetch`, this downloads no dependencies of the crate.
  execute_process(COMMAND cargo info --quiet ${crate}@${version} WORKING_DIRECTORY ${work} OUTPUT_QUIET ERROR_QUIET)
  set(home $ENV{CARGO_HOME} $ENV{HOME}/.cargo)
  list(GET home 0 home)
  file(GLOB fetched ${home}/registry/src/*/${crate}-${version}/${its_INSIDE})
  set(fetched ${fetched} PARENT_SCOPE)
endfunction()

# Asks this machine's Debian mirror, with package lists of its own.
function(fetch_debian release package)
  execute_process(COMMAND apt-get indextargets --no-release-info --format "$(REPO_URI)" OUTPUT_VARIABLE mirrors ERROR_QUIET)
  if(NOT mirrors MATCHES "([^\n]+/debian/)\n")
    return()
  endif()
  file(WRITE ${work}/sources.list "deb-src ${CMAKE_MATCH_1} ${release} main\n")
  file(MAKE_DIRECTORY ${work}/lists/partial)
  set(apt apt-get -o Dir::Etc::SourceList=${work}/sources.list -o Dir::Etc::SourceParts=-
                  -o Dir::State::Lists=${work}/lists -o Dir::Cache=${work})
  execute_process(COMMAND ${apt} update OUTPUT_QUIET ERROR_QUIET)
  execute_process(COMMAND ${apt} source --download-only ${package} WORKING_DIRECTORY ${work} OUTPUT_QUIET ERROR_QUIET)
  string(REPLACE "${package}-" "${package}_" archive ${name})
  file(GLOB fetched ${work}/${archive}.orig.tar.bz2)
  set(fetched ${fetched} PARENT_SCOPE)
endfunction()

function(fetch_url url)
  file(DOWNLOAD ${url} ${work}/archive TLS_VERIFY ON INACTIVITY_TIMEOUT 60 STATUS status)
  if(NOT status MATCHES "^0;")
    file(REMOVE_RECURSE ${work})
    message(FATAL_ERROR "Cannot download ${url} (${status}). Check the network, or build from Swarmkeep's source "
                        "archive, which needs none.")
  endif()
  set(fetched ${work}/archive PARENT_SCOPE)
endfunction()

# Fetches the dependency into `folder`. Package managers come first, since they know a site's mirrors and proxies.
function(fetch_sources folder)
  message(STATUS "Fetching ${name} into ${SWARMKEEP_DEPENDENCIES}")
  set(work ${folder}.part)
  file(REMOVE_RECURSE ${work})
  file(MAKE_DIRECTORY ${work})
  set(fetched "")
  if(its_CRATE)
    fetch_crate(${its_CRATE})
  elseif(its_DEBIAN)
    fetch_debian(${its_DEBIAN})
  endif()
  if(NOT fetched)
    fetch_url(${its_URL})
  endif()
  list(GET fetched 0 origin)
  set(top ${origin})
  if(NOT IS_DIRECTORY ${origin})
    file(ARCHIVE_EXTRACT INPUT ${origin} DESTINATION ${work}/unpacked)
    file(GLOB top ${work}/unpacked/*)
  endif()
  hash_sources(${top})
  if(NOT hash STREQUAL its_SHA256)
    file(REMOVE_RECURSE ${work})
    message(FATAL_ERROR "The files of ${name} from ${origin} have the hash ${hash}, not the pinned ${its_SHA256}. "
                        "Nothing was kept. Build from Swarmkeep's source archive.")
  endif()
  foreach(file ${files})
    get_filename_component(parent ${file} DIRECTORY)
    file(COPY ${top}/${file} DESTINATION ${work}/kept/${parent} NO_SOURCE_PERMISSIONS)
  endforeach()
  file(RENAME ${work}/kept ${folder})
  file(REMOVE_RECURSE ${work})
endfunction()

# Sets `variable` to the folder of the dependency `name`, whose FILES have the hash SHA256. They come from the path INSIDE
# a CRATE or from a DEBIAN source package, and without these package managers from the publisher's URL.
function(pinned_sources variable name)
  cmake_parse_arguments(PARSE_ARGV 2 its "" "SHA256;INSIDE;URL" "FILES;CRATE;DEBIAN")
  set(folder ${SWARMKEEP_DEPENDENCIES}/${name})
  if(NOT EXISTS ${folder})
    file(LOCK ${SWARMKEEP_DEPENDENCIES} DIRECTORY GUARD FUNCTION)
    # Another build may have fetched it meanwhile.
    if(NOT EXISTS ${folder})
      fetch_sources(${folder})
    endif()
  endif()
  hash_sources(${folder})
  if(NOT hash STREQUAL its_SHA256)
    message(FATAL_ERROR "The files in ${folder} have the hash ${hash}, not the pinned ${its_SHA256}. Remove that "
                        "folder, and repeat the command.")
  endif()
  set(${variable} ${folder} PARENT_SCOPE)
endfunction()
