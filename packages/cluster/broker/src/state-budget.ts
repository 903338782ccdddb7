import { RateLimitedLog, type World } from '@millrace/base'

/** The log warns above this share of a budget. A little more would fill it when one of three brokers fails. */
const WARNING_SHARE = 0.6
const MAX_CLIENTS = 64
/** The clients' counts start again after this time, so that an old flood does not hide a new one. */
const WINDOW_US = 600_000_000

/** The use of a budget, for metrics. */
export interface StateUsage {
  readonly usedBytes: number
  readonly budgetBytes: number
  readonly refusals: number
}

/** A kind of state that clients create. */
export interface StateKind {
  /** The plural noun for log messages. */
  readonly name: string
  /** What the operator should do when the budget fills up. */
  readonly fix: string
  usedBytes(): number
  budgetBytes(): number
}

/**
 * Decides whether a client may create more state of one kind, and logs which client creates the most. It applies only
 * at admission: nothing is evicted, and loading and replication do not ask.
 */
export class StateBudget {
  private readonly kind: StateKind
  private readonly clock: World['clock']
  private readonly log: RateLimitedLog
  /** A lower bound on the attempts of the most active clients (the Misra-Gries summary). */
  private readonly attempts = new Map<string, number>()
  private windowEndUs = 0
  private refusals = 0

  constructor({ log, clock }: Pick<World, 'log' | 'clock'>, kind: StateKind) {
    this.kind = kind
    this.clock = clock
    this.log = new RateLimitedLog(log, clock)
  }

  usage(): StateUsage {
    return { usedBytes: this.kind.usedBytes(), budgetBytes: this.kind.budgetBytes(), refusals: this.refusals }
  }

  /** Records a client's attempt to create `id`, and returns whether there is room for it. */
  admit(id: string, client: string): boolean {
    this.count(client)
    const { usedBytes, budgetBytes } = this.usage()
    if (usedBytes < budgetBytes * WARNING_SHARE) return true
    const hasRoom = usedBytes < budgetBytes
    if (!hasRoom) this.refusals++
    const { name, fix } = this.kind
    const state = hasRoom ? 'is filling up' : 'is full, so new ones are refused'
    const fields = { id: id.slice(0, 249), client, topClient: this.topClient() ?? client, usedBytes, budgetBytes }
    this.log.warn(state, fields, `the memory budget for ${name} ${state}: ${fix}`)
    return hasRoom
  }

  private count(client: string): void {
    const { attempts } = this
    const nowUs = this.clock.monotonicUs()
    if (nowUs >= this.windowEndUs) {
      attempts.clear()
      this.windowEndUs = nowUs + WINDOW_US
    }
    attempts.set(client, (attempts.get(client) ?? 0) + 1)
    if (attempts.size <= MAX_CLIENTS) return
    for (const [name, count] of attempts)
      if (count === 1) attempts.delete(name)
      else attempts.set(name, count - 1)
  }

  private topClient(): string | null {
    const most = Math.max(...this.attempts.values())
    return [...this.attempts].find(([, count]) => count === most)?.[0] ?? null
  }
}
