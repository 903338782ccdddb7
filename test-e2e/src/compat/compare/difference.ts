import { type Allowed, allowedFor } from './allowed.ts'
import { Prefixes } from './prefixes.ts'
import { play } from './play.ts'
import type { Step } from './sequence.ts'
import type { System } from './systems.ts'

/** The first response that differs. */
export interface Difference {
  readonly steps: readonly Step[]
  /** Kafka's responses, up to the one that differs. */
  readonly kafka: readonly string[]
  readonly millrace: readonly string[]
}

export interface Comparison {
  readonly difference: Difference | null
  /** The number of requests with comparable responses. */
  readonly compared: number
  readonly allowed: readonly Allowed[]
}

/**
 * How long to wait for a response before treating a request as blocked. If the two systems differ, the sequence is
 * replayed with the longer waits, and the difference is reported only if it persists.
 */
const SETTLE_MS = [20, 100, 300] as const

export class Comparer {
  private readonly kafka: System
  private readonly millrace: System
  private readonly prefixes = new Prefixes()

  constructor(kafka: System, millrace: System) {
    this.kafka = kafka
    this.millrace = millrace
  }

  async compare(steps: readonly Step[]): Promise<Comparison> {
    let found: Comparison | null = null
    for (const settleMs of SETTLE_MS) {
      found = await this.compareOnce(steps, settleMs)
      if (found.difference === null) break
    }
    return found as Comparison
  }

  /** Returns Kafka's responses, or null if they vary between runs. */
  async certainAnswers(steps: readonly Step[]): Promise<readonly string[] | null> {
    const played: (readonly string[])[] = []
    for (const settleMs of SETTLE_MS.slice(1))
      played.push(await play(steps, { ports: this.kafka.ports, prefix: this.prefixes.next(), settleMs }))
    const [first, ...others] = played as [readonly string[], ...(readonly string[])[]]
    return others.every((answers) => answers.join('\n') === first.join('\n')) ? first : null
  }

  /** Shrinks the sequence by removing requests as long as the same difference remains. */
  async shorten(difference: Difference): Promise<Difference> {
    const signature = signatureOf(difference)
    let shortest = difference
    for (let size = Math.ceil(shortest.steps.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2))
      for (let from = 0; from < shortest.steps.length - 1;) {
        const steps = shortest.steps.filter(
          (_, at) => at < from || at >= from + size || at === shortest.steps.length - 1,
        )
        const { difference: next } = await this.compareOnce(steps, SETTLE_MS[1])
        if (next !== null && signatureOf(next) === signature) shortest = next
        else from += size
      }
    return shortest
  }

  private async compareOnce(steps: readonly Step[], settleMs: number): Promise<Comparison> {
    const prefix = this.prefixes.next()
    const played = [this.kafka, this.millrace].map(({ ports }) => play(steps, { ports, prefix, settleMs }))
    await Promise.allSettled(played)
    const [kafka, millrace] = (await Promise.all(played)) as [readonly string[], readonly string[]]
    return judge(steps, kafka, millrace)
  }
}

/**
 * Compares the two systems' responses to a request sequence. Stops at the first unintended difference. Also stops at an
 * intended difference that leaves the systems in different states.
 */
export function judge(steps: readonly Step[], kafka: readonly string[], millrace: readonly string[]): Comparison {
  const allowed: Allowed[] = []
  for (const [at, step] of steps.entries()) {
    const [theirs, ours] = [kafka[at] as string, millrace[at] as string]
    if (theirs === ours) continue
    const earlier = steps.slice(0, at).map((previous, index) => ({ ...previous, answer: kafka[index] as string }))
    const known = allowedFor(step, theirs, ours, earlier)
    if (known === null) {
      const end = at + 1
      const difference = { steps: steps.slice(0, end), kafka: kafka.slice(0, end), millrace: millrace.slice(0, end) }
      return { difference, compared: end, allowed }
    }
    allowed.push(known)
    if (known.changesState) return { difference: null, compared: at + 1, allowed }
  }
  return { difference: null, compared: steps.length, allowed }
}

/**
 * Returns a key for recognizing the same difference in other sequences: the request kind and the first differing words.
 */
export function signatureOf({ steps, kafka, millrace }: Difference): string {
  const [theirs, ours] = [kafka, millrace].map((answers) => (answers.at(-1) ?? '').split(' ')) as [string[], string[]]
  const at = theirs.findIndex((word, index) => word !== ours[index])
  return `${steps.at(-1)?.action}: ${theirs.at(at) ?? ''} / ${ours.at(at) ?? ''}`
}
