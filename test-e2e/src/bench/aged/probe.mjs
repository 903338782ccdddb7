// Loaded into a node before its program (`node --import probe.mjs?data=…&report=…`). At SIGUSR2 and at the exit it appends to the file `report` what the node
// has used since the last time: a `Usage` of probed-node.ts. It is JavaScript, so that the node's memory does not include Node's TypeScript compiler.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const TICK_MS = 5

const { searchParams } = new URL(import.meta.url)
const data = `${searchParams.get('data')}/`
const milliseconds = ({ user, system }) => (user + system) / 1000

let usage = { stallMs: 0, stallWallMs: 0, readBytes: {} }
let reportedCpuMs = 0
let lastTick = null

/** The CPU time of the main thread between two ticks does not depend on what else the machine does. The time on the clock includes calls that wait for the disk. */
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

/** For each open file of the log directory, the entry of that directory which it belongs to. */
const entries = new Map()

function opened(path, fd) {
  entries.delete(fd)
  if (!String(path).startsWith(data)) return
  entries.set(fd, path.slice(data.length).split('/', 1)[0])
  // Until now the node has loaded its code.
  if (lastTick === null) tick()
}

function wasRead(fd, bytes) {
  const entry = entries.get(fd)
  if (entry !== undefined) usage.readBytes[entry] = (usage.readBytes[entry] ?? 0) + bytes
}

/** Calls `seen` with the first argument and the result of each successful call of a function of `fs`, in both of its forms. */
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
