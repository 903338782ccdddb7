import { isInternalTopic } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'

/** Clients that pause for a shorter time are still treated as active. */
const REMEMBERED_US = 10_000_000

/** Notices whether clients use a broker: they read from it, or write to partitions of which it has a replica. */
export class ClientActivity {
  private readonly broker: BrokerContext
  private readonly fetchedBytes: () => number
  private last: { readonly written: number; readonly fetched: number } | null = null
  private untilUs = 0
  /** The result of the last check. The first check has no baseline, and assumes that there are clients. */
  isActive = true

  constructor(broker: BrokerContext, fetchedBytes: () => number) {
    this.broker = broker
    this.fetchedBytes = fetchedBytes
  }

  look(): void {
    const { broker, last } = this
    let written = 0
    for (const { topic, copied } of broker.replicas.all())
      if (copied.source === null && !isInternalTopic(topic)) written += copied.endOffset
    const fetched = this.fetchedBytes()
    const nowUs = broker.world.clock.monotonicUs()
    if (last !== null && (written > last.written || fetched > last.fetched)) this.untilUs = nowUs + REMEMBERED_US
    this.isActive = last === null || nowUs < this.untilUs
    this.last = { written, fetched }
  }
}
