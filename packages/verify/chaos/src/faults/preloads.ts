// Faults that act inside a node's process, and need no privileges. The source of these functions is written to modules
// that the node preloads, so each must be self-contained.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Returns a function that gives the number in a file, which is reread at most once per interval. */
function follow(file: string, intervalMs: number): () => number {
  const { readFileSync } = process.getBuiltinModule('node:fs')
  let value = 0
  let readAt = Number.NEGATIVE_INFINITY
  return () => {
    if (performance.now() - readAt < intervalMs) return value
    readAt = performance.now()
    try {
      value = Number(readFileSync(file, 'utf8') || value)
    } catch {
      // Keep the previous value. The file is briefly empty or missing while it is replaced.
    }
    return value
  }
}

/** Shifts `Date`, and reports each new shift on standard error. Monotonic time is not affected. */
function shiftDates(shiftMs: () => number): void {
  const { writeSync } = process.getBuiltinModule('node:fs')
  const realNow = Date.now
  let reportedMs = 0
  const now = (): number => {
    const ms = shiftMs()
    if (ms !== reportedMs) writeSync(2, `The clock is shifted by ${ms} ms.\n`)
    reportedMs = ms
    return realNow() + ms
  }
  const shifted = new Proxy(Date, {
    construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget),
    apply: () => new Date(now()).toString(),
  })
  Date.now = now
  globalThis.Date = shifted
}

/** Imitates a slow disk by delaying the calls that make partitions durable. The metadata log is not slowed. */
function delaySyncs(delayMs: () => number, intervalMs: number): void {
  const fs = process.getBuiltinModule('node:fs')
  const hold = (sinceMs: number, done: () => void): void => {
    if (performance.now() - sinceMs >= delayMs()) done()
    else setTimeout(hold, intervalMs, sinceMs, done)
  }
  // The journal is written with `writev` and O_DSYNC.
  for (const name of ['fsync', 'fdatasync', 'writev'] as const) {
    const call = fs[name]
    const delayed = (...args: unknown[]): void => hold(performance.now(), () => Reflect.apply(call, fs, args))
    Object.assign(fs, { [name]: delayed })
  }
}

export const CLOCK = { name: 'clock-shift', install: shiftDates, intervalMs: 200 }
export const SYNCS = { name: 'sync-delay', install: delaySyncs, intervalMs: 20 }

/** One of these faults in one node. Its amount is kept in a file, so it stays in effect when the node restarts. */
export class Preload {
  /** The files that the node needs. */
  readonly module: string
  readonly file: string
  /** The NODE_OPTIONS entry that preloads the module. */
  readonly option: string
  ms = 0

  /** `seen` is the path under which the node's process sees `directory`, for example inside a container. */
  constructor({ name, install, intervalMs }: typeof SYNCS, directory: string, seen = directory) {
    this.module = join(directory, `${name}.mjs`)
    this.file = join(directory, `${name}-ms`)
    this.option = `--import=${pathToFileURL(join(seen, `${name}.mjs`)).href}`
    const amount = `(${String(follow)})(${JSON.stringify(join(seen, `${name}-ms`))}, ${intervalMs})`
    writeFileSync(this.module, `(${String(install)})(${amount}, ${intervalMs})\n`)
    this.set(0)
  }

  set(ms: number): void {
    this.ms = ms
    writeFileSync(this.file, String(ms))
  }
}
