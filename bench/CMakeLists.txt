# `taffrail bench` starts these two, which stand beside it.
taffrail_main(taffrail-ceiling ceiling.cc NEEDS record)
target_sources(taffrail-ceiling PRIVATE ceiling_log.cc)
add_executable(taffrail-bench main.cc compaction_workloads.cc crowd.cc generator.cc group_workloads.cc machine.cc probes.cc report.cc target.cc txn_workloads.cc wire.cc
               workloads.cc cluster_workloads.cc link.cc security_workloads.cc gateway_workloads.cc http_load.cc own_client.cc
               fresh_workloads.cc java_workloads.cc join_workload.cc queue_workers.cc queue_workloads.cc keyed_topic.cc tail_workloads.cc
               mirror_workloads.cc stores.cc tier_workloads.cc)
# The generator has to be faster than any broker.
target_compile_options(taffrail-bench PRIVATE ${taffrail_warm_flags})
set_source_files_properties(generator.cc queue_workers.cc PROPERTIES COMPILE_OPTIONS -O2)
get_target_property(sources taffrail-bench SOURCES)
taffrail_use_precompiled(taffrail-bench basic_headers ${sources})
target_link_libraries(taffrail-bench PRIVATE protocol crypto client net_s3 posix)
set_target_properties(taffrail-ceiling taffrail-bench PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
