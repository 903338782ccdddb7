// V8 flags for the processes that run seeds or tests. They trade memory for CPU time.

/** A simulation allocates many short-lived objects, so a larger young generation saves garbage collections. */
export const LARGE_YOUNG_GENERATION = ['--min-semi-space-size=64', '--max-semi-space-size=64']

/**
 * Flags that make full garbage collections less frequent. By default, V8 runs a full collection after every 64 MB of
 * allocated buffers, and also when idle. Those collections cost up to a fifth of the CPU time.
 */
export const FEWER_FULL_COLLECTIONS = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=512',
  // A growth of 200% would make full collections rarer still, but a test worker would then reach 4.5 GB.
  '--heap-growing-percent=50',
  '--no-memory-reducer',
]
