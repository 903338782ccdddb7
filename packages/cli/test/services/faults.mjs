// A test loads this into a node's processes. The service process writes its PID to the file `pid`, and on SIGUSR2 it
// commits the fault that the file `fault` names.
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
  heap() {
    for (;;) kept.push(Array.from({ length: 100_000 }).fill(0.5))
  },
  buffers() {
    while (kept.length < 40) kept.push(Buffer.alloc(10_000_000, 1))
  },
}

if (isMainThread && process.argv.includes('--service-process')) {
  process.on('SIGUSR2', () => FAULTS[readFileSync('fault', 'utf8')]())
  writeFileSync('pid', String(process.pid))
}
