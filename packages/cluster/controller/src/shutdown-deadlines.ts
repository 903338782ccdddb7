import type { World } from '@millrace/base'
import type { BrokerImage } from '@millrace/metadata'
import { brokerConfigValue, parseInteger, type Properties } from '@millrace/settings'

/** The share of `controlled.shutdown.timeout.ms` that a shutdown may spend waiting. The rest is for the handover. */
const SHARE_OF_TIMEOUT = 1 / 3

/** Limits how long a controlled shutdown waits for demoted replicas to rejoin the ISRs that need them. */
export class ShutdownDeadlines {
  private readonly world: World
  private readonly limitUs: number
  private readonly waits = new Map<number, { readonly epoch: number; readonly untilUs: number }>()

  constructor(world: World, properties: Properties) {
    this.world = world
    const timeoutMs = parseInteger(brokerConfigValue(properties, 'controlled.shutdown.timeout.ms'))
    this.limitUs = SHARE_OF_TIMEOUT * timeoutMs * 1000
  }

  /** Whether a broker that asks to shut down may still be kept waiting. The first call starts its deadline. */
  mayWait(broker: BrokerImage | undefined): boolean {
    if (broker === undefined || broker.shuttingDown) return false
    const { id, epoch } = broker
    const nowUs = this.world.clock.monotonicUs()
    let wait = this.waits.get(id)
    if (wait?.epoch !== epoch) this.waits.set(id, (wait = { epoch, untilUs: nowUs + this.limitUs }))
    if (nowUs < wait.untilUs) return true
    if (broker.awaitsIsrReplacement)
      this.world.log.warn(
        { broker: id },
        'a broker stops before a demoted broker has caught up: some partitions may reject acks=all writes until it has',
      )
    return false
  }
}
