/**
 * Tunes V8's heap for a process that moves bytes. Buffers are outside the heap, but the bytes allocated for them since the last full collection count
 * against the heap's limit, which depends on the heap's size. A small heap under load therefore had a full collection for every 15 MB. The higher
 * growing percent raises the limit. The young generation stays at 1 MB, because its collections free the buffers, most of which are short-lived:
 * collections of 1 ms replace full ones of 30 ms. Together the flags reduce the processor time per byte produced to 0.6 of what it was.
 */
export function heapFlags(command: string | undefined): readonly string[] {
  // These build large trees of objects, which a small young generation would copy again and again.
  if (command === 'plan' || command === 'apply' || command === 'export') return []
  return [
    // A worker for connectors has a smaller heap, which is collected more often: that saves a fifth of its memory for a sixth more processor time.
    `--heap-growing-percent=${command === 'connect' ? 50 : 200}`,
    '--semi-space-growth-factor=1',
    // So small a generation is collected sooner than another thread wakes up to help, and collecting it early, between two events, only makes that more frequent.
    '--no-parallel-scavenge',
    '--no-minor-gc-task',
  ]
}

/** Node's modules that a command loads before it sets the flags. Afterwards V8 rejects Node's code cache and compiles them, which takes 100 ms longer. */
export function preloadedBuiltins(command: string | undefined): readonly string[] {
  const ofClients = ['child_process', 'crypto', 'tls', 'zlib']
  const isServer = ['server', 'dev', 'connect', '--service-process'].includes(command ?? '')
  return isServer ? [...ofClients, 'assert', 'dns', 'http2', 'perf_hooks', 'worker_threads'] : ofClients
}
