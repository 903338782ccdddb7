// A probe that is preloaded into a node with `node --import probe.mjs?data=…&report=…`. On SIGUSR2 and on exit, the
// probe appends the resource usage since its last report to the file `report` (see `Usage` in probed-node.ts).
//
// This file is plain JavaScript, so that Node's TypeScript compiler does not add to the measured memory.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const TICK_MS = 5

const { searchParams } = new URL(import.meta.url)
const data = `${searchParams.get('data')}/`
const milliseconds = ({ user, system }) => (user + system) / 1000

let usage = { stallMs: 0, stallWallMs: 0, readBytes: {} }
let reportedCpuMs = 0
let lastTick = null

/**
 * Tracks the longest event loop stall, as the gap between two timer ticks. The gap is measured both in main-thread CPU
 * time, which is independent of machine load, and in wall time, which includes blocking disk calls.
 */
function tick() {
  const now = { cpuMs: milliseconds(process.threadCpuUsage()), wallMs: performance.now() }
  if (lastTick === null) setInterval(tick, TICK_MS).unref()
  else {
    usage.stallMs = Math.max(usage.stallMs, now.cpuMs - lastTick.cpuMs)
    usage.stallWallMs = Math.max(usage.stallWallMs, now.wallMs - lastTick.wallMs)
  }
  lastTick = now
}

function report() {
  tick()
  const cpuMs = milliseconds(process.cpuUsage())
  const memory = { residentBytes: process.memoryUsage.rss(), peakBytes: process.resourceUsage().maxRSS * 1024 }
  const line = JSON.stringify({ ...usage, ...memory, cpuMs: cpuMs - reportedCpuMs })
  fs.appendFileSync(searchParams.get('report'), `${line}\n`)
  usage = { stallMs: 0, stallWallMs: 0, readBytes: {} }
  reportedCpuMs = cpuMs
}

/** Maps each open file descriptor to the first component of its path within the log directory. */
const entries = new Map()

function opened(path, fd) {
  entries.delete(fd)
  if (!String(path).startsWith(data)) return
  entries.set(fd, path.slice(data.length).split('/', 1)[0])
  // Start measuring stalls only now. Until here, the node was just loading its code.
  if (lastTick === null) tick()
}

function wasRead(fd, bytes) {
  const entry = entries.get(fd)
  if (entry !== undefined) usage.readBytes[entry] = (usage.readBytes[entry] ?? 0) + bytes
}

/**
 * Wraps the callback and sync forms of an `fs` function. `seen` receives the first argument and result of each
 * successful call.
 */
function watch(name, seen) {
  const [later, now] = [fs[name], fs[`${name}Sync`]]
  fs[name] = (...args) => {
    const done = args.pop()
    later(...args, (error, ...results) => {
      if (error === null) seen(args[0], results[0])
      done(error, ...results)
    })
  }
  fs[`${name}Sync`] = (...args) => {
    const result = now(...args)
    seen(args[0], result)
    return result
  }
}

watch('open', opened)
watch('read', wasRead)
syncBuiltinESMExports()
process.on('SIGUSR2', report).on('exit', report)
