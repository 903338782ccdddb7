import { HOW_TO_UPDATE, readGoldenDigests } from './golden.ts'
import type { RunReport } from '../report.ts'

type NextSeed = () => number | null

/**
 * Runs some seeds twice, in different processes if possible, and compares their digests with each other and with
 * golden.json.
 */
export class DeterminismCheck {
  private readonly repeat: number
  private readonly kept: ReadonlyMap<number, string>
  private readonly digests = new Map<number, string>()
  private readonly again: number[] = []
  private repeated = 0
  private different = 0
  private outdated = 0

  /** The first `repeat` seeds run twice. Scenario runs are not compared with golden.json. */
  constructor(repeat: number, scenario?: string) {
    this.repeat = repeat
    this.kept = scenario === undefined ? readGoldenDigests() : new Map()
  }

  get good(): boolean {
    return this.different + this.outdated === 0
  }

  /** Wraps `next` so that it also yields the repeated seeds. */
  withRepeated(next: NextSeed): NextSeed {
    let left = this.repeat
    return () => {
      const repeated = this.again.shift()
      if (repeated !== undefined) return repeated
      const seed = next()
      if (seed !== null && left-- > 0) this.again.push(seed)
      return seed
    }
  }

  /** Returns what is wrong with the digest of a run, or null. */
  check({ seed, digest }: RunReport): string | null {
    const first = this.digests.get(seed)
    const kept = this.kept.get(seed)
    this.digests.set(seed, digest)
    if (first !== undefined) this.repeated++
    if (first !== undefined && first !== digest) {
      this.different++
      return `seed ${seed} is not deterministic: the first run gave the digest ${first}, the second one ${digest}`
    }
    if (first !== undefined || kept === undefined || kept === digest) return null
    this.outdated++
    return `seed ${seed} gives the digest ${digest}, but golden.json has ${kept}. ${HOW_TO_UPDATE}`
  }

  summary(): string {
    return `${this.repeated} seeds ran twice, ${this.different} of them with different digests`
  }
}
