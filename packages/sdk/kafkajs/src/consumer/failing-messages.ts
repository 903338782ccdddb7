import { partitionKey } from '@millrace/base'
import { type PartitionBatch, scopeOf } from '@millrace/client'
import { type ClientWorld, STALL_TIMEOUT_MS } from '@millrace/client/internal'

/** Failures are forgotten after this time without another one, as in a broker outage or after a reassignment. */
const MAX_GAP_MS = 120_000

interface Failing {
  readonly name: string
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * Measures how long the handler has been failing at the same message. The native consumer cannot tell, because each
 * restart after a crash replaces it.
 */
export class FailingMessages {
  private readonly clock: Pick<ClientWorld, 'now'>
  private readonly byPartition = new Map<string, Failing>()

  constructor(clock: Pick<ClientWorld, 'now'>) {
    this.clock = clock
  }

  /** Why the consumer is not live, or null if no message has been failing for the stall timeout. */
  get stall(): string | null {
    const nowMs = this.clock.now()
    for (const { name, firstMs, lastMs } of this.byPartition.values())
      if (lastMs - firstMs >= STALL_TIMEOUT_MS && nowMs - lastMs <= MAX_GAP_MS)
        return `the handler has been failing at ${name} for ${Math.round(lastMs - firstMs)} ms`
    return null
  }

  failed(batch: PartitionBatch, error: unknown): void {
    // A handler that pauses its partition waits on purpose, and a restart does not bring a dependency back.
    if (batch.interruption === 'pause' || scopeOf(error) === 'dependency') return this.forget(batch)
    const name = `topic ${batch.topic} partition ${batch.partition} offset ${batch.records[0]?.offset}`
    const lastMs = this.clock.now()
    const earlier = this.byPartition.get(partitionKey(batch))
    const firstMs = earlier?.name === name && lastMs - earlier.lastMs <= MAX_GAP_MS ? earlier.firstMs : lastMs
    this.byPartition.set(partitionKey(batch), { name, firstMs, lastMs })
  }

  forget(batch: PartitionBatch): void {
    this.byPartition.delete(partitionKey(batch))
  }
}
