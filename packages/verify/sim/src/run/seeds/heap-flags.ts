// V8 flags for the processes that run seeds or tests. They trade memory for CPU time.

/** A simulation allocates many objects that live for one event only. With more room for them the garbage collector runs less often. */
export const LARGE_YOUNG_GENERATION = ['--min-semi-space-size=64', '--max-semi-space-size=64']

/** By default V8 collects the whole heap after every 64 MB of buffers, and again when it is idle. That takes up to a fifth of the CPU time. */
export const FEWER_FULL_COLLECTIONS = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=512',
  // A growth of 200% would make full collections rarer still, but a test worker would then reach 4.5 GB.
  '--heap-growing-percent=50',
  '--no-memory-reducer',
]
