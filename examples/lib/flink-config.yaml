# Flink's settings for a job that runs in one process, on loopback.
parallelism.default: 2
jobmanager.bind-host: 127.0.0.1
taskmanager.bind-host: 127.0.0.1
rest.bind-address: 127.0.0.1
execution.checkpointing.dir: file://${DIRECTORY}/flink/checkpoints
# A job that keeps failing ends the process, with the cause in its log.
restart-strategy.type: fixed-delay
restart-strategy.fixed-delay.attempts: 5
restart-strategy.fixed-delay.delay: 2 s
