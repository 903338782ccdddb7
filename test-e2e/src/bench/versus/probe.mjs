// Loaded into a node before its program (`node --import probe.mjs?socket=…&trace=…`). It does nothing until a command arrives at the Unix socket. It is JavaScript, so
// that the node's memory does not include Node's TypeScript compiler.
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
  /** Lets V8 report its compilations to the file `trace`. As options of the process these flags would make the compile cache useless at the start. */
  trace() {
    for (const flag of [
      '--redirect-code-traces',
      `--redirect-code-traces-to=${searchParams.get('trace')}`,
      '--trace-opt',
    ])
      setFlagsFromString(flag)
  },
  count() {
    // The trace would add system calls.
    setFlagsFromString('--no-trace-opt')
    collections = new GCProfiler()
    collections.start()
    usedAtStart = getHeapStatistics().used_heap_size
  },
  /** The bytes allocated since `count`: by how much the heap has grown, and what the collections have freed. */
  counted() {
    setFlagsFromString('--trace-opt')
    const grown = getHeapStatistics().used_heap_size - usedAtStart
    const freed = ({ beforeGC, afterGC }) => beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
    return collections.stop().statistics.reduce((sum, one) => sum + freed(one), grown)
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
