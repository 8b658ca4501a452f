# The build for campaigns (./dev sim-build). It is compiled twice in one folder: with TAFFRAIL_PROFILE=generate the program
# counts what some seeds run, and with TAFFRAIL_PROFILE=use it is optimised by those counts, across its libraries.
# The cold batches and all other libraries are compiled as in the release, so ccache serves them.

if(TAFFRAIL_PROFILE STREQUAL "generate")
  set(flags -fprofile-generate -fprofile-update=single)
elseif(TAFFRAIL_PROFILE STREQUAL "use")
  set(flags -fprofile-use -fprofile-correction -flto=auto)
elseif(TAFFRAIL_PROFILE)
  message(FATAL_ERROR "TAFFRAIL_PROFILE is generate, use or empty")
endif()

if(TAFFRAIL_PROFILE)
  foreach(library main base runtime record protocol posix net storage consensus queue partition controller coordinator group txn
      api node client sim_world sim_faults sim)
    get_target_property(batches ${library} SOURCES)
    list(FILTER batches INCLUDE REGEX "\\.cc$")
    list(FILTER batches EXCLUDE REGEX "_cold_")
    # This drops the precompiled header, with which g++ 12 ignores the profile of a batch that uses intrinsics.
    set_property(SOURCE ${batches} PROPERTY COMPILE_OPTIONS -O2 -g0 -fomit-frame-pointer -fno-plt ${flags})
  endforeach()
  # g++ 12 crashes if the link asks for debug information that the objects lack, and warns wrongly of short strings.
  target_link_options(taffrail PRIVATE -g0 -Wno-stringop-overflow ${flags})
endif()
