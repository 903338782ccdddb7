// A probe that is preloaded into a node with `node --import probe.mjs?socket=…&trace=…`. The probe does nothing until a
// command arrives on the Unix socket. This file is plain JavaScript, so that Node's TypeScript compiler does not add to
// the measured memory.
import { rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { GCProfiler, getHeapStatistics, setFlagsFromString } from 'node:v8'
import { isMainThread } from 'node:worker_threads'

const SAMPLING_MICROSECONDS = 500

const { searchParams } = new URL(import.meta.url)

let collections
let usedAtStart
let inspector

const COMMANDS = {
  /**
   * Makes V8 log its compilations to the file `trace`. The flags are set at run time, because on the command line they
   * would invalidate the compile cache.
   */
  trace() {
    for (const flag of [
      '--redirect-code-traces',
      `--redirect-code-traces-to=${searchParams.get('trace')}`,
      '--trace-opt',
    ])
      setFlagsFromString(flag)
  },
  count() {
    // Pause the compilation trace, which would add to the system call count.
    setFlagsFromString('--no-trace-opt')
    collections = new GCProfiler()
    collections.start()
    usedAtStart = getHeapStatistics().used_heap_size
  },
  /** Returns the bytes allocated since `count`: the heap's growth plus the bytes freed by garbage collection. */
  counted() {
    setFlagsFromString('--trace-opt')
    const grown = getHeapStatistics().used_heap_size - usedAtStart
    const freed = ({ beforeGC, afterGC }) => beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
    return collections.stop().statistics.reduce((sum, collection) => sum + freed(collection), grown)
  },
  async profile() {
    const { Session } = await import('node:inspector/promises')
    inspector = new Session()
    inspector.connect()
    await inspector.post('Profiler.enable')
    await inspector.post('Profiler.setSamplingInterval', { interval: SAMPLING_MICROSECONDS })
    await inspector.post('Profiler.start')
  },
  /** The CPU profile of the main thread since `profile`. */
  async profiled() {
    const { profile } = await inspector.post('Profiler.stop')
    inspector.disconnect()
    return profile
  },
}

async function answer(socket, command) {
  socket.end(JSON.stringify((await COMMANDS[command]()) ?? null))
}

// Worker threads load this file, too.
if (isMainThread) {
  const path = searchParams.get('socket')
  rmSync(path, { force: true })
  createServer((socket) => socket.once('data', (line) => void answer(socket, String(line).trim())))
    .listen(path)
    .unref()
}
