// Tests preload this file into a node's processes. The service process writes its PID to the file `pid`. On SIGUSR2 it
// triggers the fault named in the file `fault`.
import { readFileSync, writeFileSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const kept = []
const FAULTS = {
  spin() {
    writeFileSync('fault', 'spinning')
    return /^([a-z]+ ?)*$/.test(`${'a'.repeat(100)}.`)
  },
  throw() {
    throw new Error('a planted exception')
  },
  // `heap` and `buffers` allocate in a timer callback, to keep the event loop responsive. Otherwise, on a busy machine,
  // the process could look hung and be killed before it runs out of memory.
  heap() {
    const numbers = Array.from({ length: 100_000 }, () => 0.5)
    setInterval(() => kept.push(numbers.slice()), 1)
  },
  buffers: () => setInterval(() => kept.length < 40 && kept.push(Buffer.alloc(10_000_000, 1)), 1),
}

if (isMainThread && process.argv.includes('--service-process')) {
  process.on('SIGUSR2', () => FAULTS[readFileSync('fault', 'utf8')]())
  writeFileSync('pid', String(process.pid))
}
