import { getOrInsert } from '@millrace/base'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ClientWorld } from '../world.ts'

/** A Produce request that has not completed yet. */
export interface PendingProduce {
  readonly broker: number
  readonly partitions: readonly TopicPartition[]
  readonly startedAt: number
}

/**
 * The latency of a request describes its broker for this many times its own length, but at most for `MAX_VALID_MS`. A
 * broker that is avoided for being slow is then tried again.
 */
const VALID_LATENCIES = 10
const MAX_VALID_MS = 10_000

/** Tracks a producer's requests to each broker, and how long they take. */
export class InFlightRequests {
  private readonly world: Pick<ClientWorld, 'now'>
  private readonly byBroker = new Map<number, PendingProduce[]>()
  private readonly latencies = new Map<number, { readonly ms: number; readonly validUntil: number }>()

  constructor(world: Pick<ClientWorld, 'now'>) {
    this.world = world
  }

  /** The requests to a broker, oldest first. */
  to(broker: number): readonly PendingProduce[] {
    return this.byBroker.get(broker) ?? []
  }

  /** The oldest request to each broker. */
  get oldest(): readonly PendingProduce[] {
    return [...this.byBroker.values()].flatMap((requests) => requests.slice(0, 1))
  }

  begin(broker: number, partitions: readonly TopicPartition[]): PendingProduce {
    const request = { broker, partitions, startedAt: this.world.now() }
    getOrInsert(this.byBroker, broker, () => []).push(request)
    return request
  }

  end(request: PendingProduce): void {
    const requests = this.byBroker.get(request.broker) as PendingProduce[]
    requests.splice(requests.indexOf(request), 1)
    const now = this.world.now()
    const ms = now - request.startedAt
    this.latencies.set(request.broker, { ms, validUntil: now + Math.min(VALID_LATENCIES * ms, MAX_VALID_MS) })
  }

  /** The latency of a broker's last request, or the age of its oldest request if that is greater. Zero if unknown. */
  latencyMs(broker: number): number {
    const now = this.world.now()
    const last = this.latencies.get(broker)
    const ageMs = now - (this.to(broker)[0]?.startedAt ?? now)
    return last !== undefined && now < last.validUntil ? Math.max(last.ms, ageMs) : ageMs
  }
}
