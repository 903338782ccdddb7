import { getOrInsert } from '@millrace/base'
import { Turns } from '../consumer/turns.ts'
import { Prefetch, type TopicDemand, type WorkerDemand } from './demand.ts'
import type { Job } from './job.ts'

class JobSet extends Set<Job> {
  get isEmpty(): boolean {
    return this.size === 0
  }
}

interface TopicJobs {
  readonly topic: string
  readonly queue: JobSet
  readonly prefetch: Prefetch
}

const UNKNOWN_TOPIC: TopicDemand = { extra: 0, tolerated: 0 }

/**
 * The jobs that are waiting for a free handler slot. Each topic has its own prefetch limit, and gets an equal share of
 * handler time.
 */
export class WaitingJobs {
  private readonly concurrency: number
  private readonly topics = new Map<string, TopicJobs>()
  private readonly turns = new Turns<TopicJobs>()
  private count = 0

  constructor(concurrency: number) {
    this.concurrency = concurrency
  }

  get size(): number {
    return this.count
  }

  /** All jobs, in the order in which they were acquired. */
  get jobs(): readonly Job[] {
    return [...this.topics.values()].flatMap(({ queue }) => [...queue]).sort((a, b) => a.acquiredMs - b.acquiredMs)
  }

  add(job: Job): void {
    const own = this.topicOf(job)
    own.queue.add(job)
    this.turns.add(own)
    this.count++
  }

  /** Returns whether the job was waiting. */
  delete(job: Job): boolean {
    const wasWaiting = this.topicOf(job).queue.delete(job)
    if (wasWaiting) this.count--
    return wasWaiting
  }

  /** Returns the job whose turn it is, without removing it. */
  next(): Job | null {
    return this.turns.next(({ queue }) => queue.values().next().value ?? null)
  }

  /**
   * Starts counting an attempt against its topic's share of handler time. Call the returned function when the attempt
   * ends.
   */
  start(job: Job): (durationMs: number) => void {
    const account = this.turns.start(this.topicOf(job))
    return (durationMs) => this.turns.end(account, durationMs)
  }

  finished(job: Job, startMs: number, nowMs: number): void {
    this.topicOf(job).prefetch.finished(startMs, nowMs)
  }

  demand(freeSlots: number, roundTripMs: number, nowMs: number): WorkerDemand['ofTopic'] {
    const demands = new Map<string, TopicDemand>()
    let isPrefetching = false
    for (const { topic, queue, prefetch } of this.topics.values()) {
      const ahead = prefetch.limit(roundTripMs, nowMs)
      isPrefetching ||= ahead > 0
      demands.set(topic, { extra: ahead - queue.size, tolerated: prefetch.tolerated })
    }
    return (topic) => {
      const demand = demands.get(topic) ?? UNKNOWN_TOPIC
      // If a topic has no jobs waiting, fetch from it even if no slot is free. Otherwise the jobs prefetched from other
      // topics could keep all slots busy, and this topic would never get its turn.
      const needsTurn = isPrefetching && (this.topics.get(topic)?.queue.isEmpty ?? true)
      return needsTurn || freeSlots + demand.extra > 0 ? demand : null
    }
  }

  private topicOf({ topic }: Job): TopicJobs {
    return getOrInsert(this.topics, topic, () => ({
      topic,
      queue: new JobSet(),
      prefetch: new Prefetch(this.concurrency),
    }))
  }
}
