import type { Series } from '../view.ts'

const HOUR_MS = 3_600_000

/** A compact ring buffer of the last hour's values, at even intervals. */
export class Samples {
  private readonly stepMs: number
  private readonly values: Float32Array
  /** The index of the newest interval, counted from 1970. */
  private newest = -1
  private oldest = -1

  constructor(stepMs: number) {
    this.stepMs = stepMs
    this.values = new Float32Array(HOUR_MS / stepMs)
  }

  /** Records a value, replacing any earlier value in the same interval. Intervals without a value stay unknown. */
  add(atMs: number, value: number | null): void {
    const interval = Math.floor(atMs / this.stepMs)
    const { length } = this.values
    // Start over if the clock was set back, or nothing was added for an hour.
    if (this.newest < 0 || interval < this.newest || interval - this.newest >= length) this.oldest = interval
    else for (let at = this.newest + 1; at < interval; at++) this.values[at % length] = Number.NaN
    this.newest = interval
    this.oldest = Math.max(this.oldest, interval - length + 1)
    this.values[interval % length] = value ?? Number.NaN
  }

  series(): Series {
    const { stepMs, oldest, newest, values } = this
    const count = newest < 0 ? 0 : newest - oldest + 1
    return {
      startMs: Math.max(0, oldest) * stepMs,
      stepMs,
      values: Float64Array.from({ length: count }, (_, at) => values[(oldest + at) % values.length] as number),
    }
  }
}

export function emptySeries(stepMs: number): Series {
  return { startMs: 0, stepMs, values: [] }
}
