import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/**
 * Delays the calls with which a node makes its partitions durable, by the number of milliseconds stored in `file`. This
 * function must be self-contained, because its source is written to a module that the node preloads.
 */
function delaySyncs(file: string): void {
  const fs = process.getBuiltinModule('node:fs')
  const pollMs = 20
  let delayMs = 0
  let readAt = Number.NEGATIVE_INFINITY
  const hold = (sinceMs: number, done: () => void): void => {
    const nowMs = performance.now()
    if (nowMs - readAt >= pollMs) {
      readAt = nowMs
      try {
        delayMs = Number(fs.readFileSync(file, 'utf8') || delayMs)
      } catch {
        // The file is briefly missing while it is replaced.
      }
    }
    if (nowMs - sinceMs >= delayMs) done()
    else setTimeout(hold, pollMs, sinceMs, done)
  }
  // The journal is written with `writev` and O_DSYNC.
  for (const name of ['fsync', 'fdatasync', 'writev'] as const) {
    const call = fs[name]
    const delayed = (...args: unknown[]): void => hold(performance.now(), () => Reflect.apply(call, fs, args))
    Object.assign(fs, { [name]: delayed })
  }
}

/** Imitates a slow disk from inside a node's process, which needs no privileges. The metadata log is not slowed. */
export class SlowSyncs {
  /** The files that the node needs, in `directory`. */
  static readonly FILES = ['slow-syncs.mjs', 'sync-delay-ms'] as const
  /** The NODE_OPTIONS entry that preloads the delay. */
  readonly option: string
  private readonly file: string

  /** `seen` is the path under which the node's process sees `directory`, for example inside a container. */
  constructor(directory: string, seen = directory) {
    const [module, delay] = SlowSyncs.FILES
    this.file = join(directory, delay)
    this.set(0)
    writeFileSync(join(directory, module), `(${delaySyncs.toString()})(${JSON.stringify(join(seen, delay))})\n`)
    this.option = `--import=${pathToFileURL(join(seen, module)).href}`
  }

  set(delayMs: number): void {
    writeFileSync(this.file, String(delayMs))
  }
}
