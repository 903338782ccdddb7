/**
 * Returns V8 heap flags for a process that mostly moves buffers. Together they cut CPU time per produced byte by 40%.
 *
 * Buffers live outside the heap, but allocating them counts towards the threshold for a full GC, which scales with the
 * heap size. A small heap would run a full GC every 15 MB, so we raise the growth percentage.
 *
 * The young generation stays at 1 MB, so that short-lived buffers are freed by 1 ms minor GCs instead of 30 ms full
 * GCs.
 */
export function heapFlags(command: string | undefined): readonly string[] {
  // These commands keep many objects at once, such as the records of a fetch, which a small young generation would copy
  // repeatedly.
  if (['plan', 'apply', 'export', 'produce', 'consume', 'query', 'dead-letters'].includes(command ?? '')) return []
  return [
    '--heap-growing-percent=200',
    '--semi-space-growth-factor=1',
    // Disable parallel scavenges: the young generation is so small that a scavenge ends before a helper thread wakes
    // up. Also disable early scavenges between events, which would only add GC runs.
    '--no-parallel-scavenge',
    '--no-minor-gc-task',
    // In so small a young generation, the records of one batch look long-lived. V8 would then allocate all later ones
    // in the old generation, which causes a full GC every few seconds while a node or a Connect worker is busy.
    ...(command === 'server' || command === 'connect' ? ['--no-allocation-site-pretenuring'] : []),
  ]
}

/**
 * The Node built-ins to load before setting the heap flags. After the flags have changed, V8 rejects Node's code cache,
 * so loading these modules later would cost 100 ms of compilation.
 */
export function preloadedBuiltins(command: string | undefined): readonly string[] {
  const ofClients = ['child_process', 'crypto', 'tls', 'zlib']
  const isServer = ['server', 'dev', 'connect', '--service-process'].includes(command ?? '')
  return isServer ? [...ofClients, 'assert', 'dns', 'http2', 'perf_hooks', 'worker_threads'] : ofClients
}
