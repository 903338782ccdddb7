import type { Clock } from '@millrace/base'

/**
 * Repeated requests for a missing topic within this time count as one. A tool that creates or deletes a topic polls for
 * the result, and should not look like a stuck client.
 */
const REPEAT_US = 1_000_000
const KEPT_US = 120_000_000
const MAX_ENTRIES = 200

/** A client that asks for a topic that does not exist. */
export interface TopicLookup {
  readonly topic: string
  readonly user: string
  readonly clientId: string
}

interface Entry extends TopicLookup {
  readonly repeats: number
  readonly lastUs: number
}

/**
 * Tracks clients that keep requesting metadata for missing topics. These requests are the broker's only sign that a
 * producer is stuck on a missing topic.
 */
export class MissingTopics {
  private readonly clock: Pick<Clock, 'monotonicUs'>
  private readonly exists: (topic: string) => boolean
  /** The entries, least recently counted first. */
  private readonly entries = new Map<string, Entry>()

  constructor(clock: Pick<Clock, 'monotonicUs'>, exists: (topic: string) => boolean) {
    this.clock = clock
    this.exists = exists
  }

  requested(lookup: TopicLookup): void {
    const key = JSON.stringify([lookup.topic, lookup.user, lookup.clientId])
    const nowUs = this.clock.monotonicUs()
    const { lastUs = -Infinity, repeats = 0 } = this.entries.get(key) ?? {}
    if (nowUs - lastUs < REPEAT_US) return
    this.entries.delete(key)
    this.entries.set(key, { ...lookup, repeats: nowUs - lastUs > KEPT_US ? 0 : repeats + 1, lastUs: nowUs })
    if (this.entries.size > MAX_ENTRIES) this.entries.delete(this.entries.keys().next().value as string)
  }

  /** The recent lookups that were repeated, and whose topics are still missing. */
  repeated(): readonly Entry[] {
    const nowUs = this.clock.monotonicUs()
    for (const [key, { topic, lastUs }] of this.entries)
      if (nowUs - lastUs > KEPT_US || this.exists(topic)) this.entries.delete(key)
    return [...this.entries.values()].filter(({ repeats }) => repeats > 0)
  }
}
