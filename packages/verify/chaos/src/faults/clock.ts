import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

/**
 * Shifts `Date` in a node's process by the number of milliseconds stored in `file`, which is reread at most every 200
 * ms. Monotonic time is not affected. This function must be self-contained, because its source is written to a module
 * that the node preloads.
 */
function shiftDates(file: string): void {
  const { readFileSync, writeSync } = process.getBuiltinModule('node:fs')
  const realNow = Date.now
  let shiftMs = 0
  let readAt = Number.NEGATIVE_INFINITY
  const now = (): number => {
    const at = performance.now()
    if (at - readAt >= 200) {
      readAt = at
      try {
        const text = readFileSync(file, 'utf8')
        if (text !== '' && Number(text) !== shiftMs) {
          shiftMs = Number(text)
          writeSync(2, `The clock is shifted by ${shiftMs} ms.\n`)
        }
      } catch {
        // Keep the previous shift. The file is briefly empty or missing while it is replaced.
      }
    }
    return realNow() + shiftMs
  }
  const shifted = new Proxy(Date, {
    construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget),
    apply: () => new Date(now()).toString(),
  })
  Date.now = now
  globalThis.Date = shifted
}

/** Controls a node's wall clock. A clock shift stays in effect when the node restarts. */
export class NodeClock {
  /** The files that the node needs, in `directory`. */
  static readonly FILES = ['clock.mjs', 'clock-shift-ms'] as const
  /** The NODE_OPTIONS entry that preloads this clock. */
  readonly option: string
  private readonly file: string
  private shiftMs = 0

  /** `seen` is the path under which the node's process sees `directory`, for example inside a container. */
  constructor(directory: string, seen = directory) {
    const [module, shift] = NodeClock.FILES
    this.file = join(directory, shift)
    writeFileSync(this.file, '0')
    writeFileSync(join(directory, module), `(${shiftDates.toString()})(${JSON.stringify(join(seen, shift))})\n`)
    this.option = `--import=${pathToFileURL(join(seen, module)).href}`
  }

  /** Whether the last shift that the node has reported on standard error is the current one. */
  isReportedIn(errors: string): boolean {
    return errors.match(/(?<=^The clock is shifted by )\S+/gm)?.at(-1) === String(this.shiftMs)
  }

  /** Shifts the node's clock, and resolves once the node has picked up the change. */
  async shift(byMs: number): Promise<void> {
    this.shiftMs += byMs
    writeFileSync(this.file, String(this.shiftMs))
    await sleep(200)
  }
}
