import { everyTick, type Timer } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { Change, ChangeRecord } from '@millrace/kafka-api'
import { type BalancerChange, balancerAuditEntries } from '@millrace/metadata'

const CHECK_INTERVAL_US = 500_000

/**
 * Copies the balancer's audit entries from the metadata to the audit log. Every broker sees each entry, so the entry
 * names one writer by broker ID and epoch. All other brokers skip the entry.
 */
export class BalancerChanges {
  private readonly broker: BrokerContext
  private readonly changed: (record: ChangeRecord) => void
  private seen = 0
  private readonly timer: Timer

  /**
   * Call this only once the metadata image includes this broker's new registration. Until then, the image has the
   * broker epoch of the previous run, so the entries of that run would be logged again.
   */
  constructor(broker: BrokerContext, changed: (record: ChangeRecord) => void) {
    this.broker = broker
    this.changed = changed
    this.timer = everyTick(broker.world.timers, CHECK_INTERVAL_US, () => this.check())
  }

  stop(): void {
    this.timer.cancel()
    this.check()
  }

  private check(): void {
    const { image, config } = this.broker
    for (const { number, atMs, controller, writer, changes } of balancerAuditEntries(image, this.seen)) {
      this.seen = number
      if (writer.id !== config.nodeId || writer.epoch !== image.brokers.get(writer.id)?.epoch) continue
      const who = { user: null, host: `controller ${controller}`, clientId: 'balancer', request: 'AutoBalance' }
      this.changed({ time: new Date(atMs).toISOString(), node: controller, ...who, changes: byTopic(changes) })
    }
  }
}

function byTopic(changes: readonly BalancerChange[]): readonly Change[] {
  return [...Map.groupBy(changes, ({ topicId }) => topicId)].map(([id, ofTopic]) => ({
    type: 'topic',
    name: (ofTopic[0] as BalancerChange).topic,
    id,
    action: 'reassign',
    partitions: ofTopic.map(({ partition, from, to, reason }) => ({ partition, from, to, reason })),
  }))
}
