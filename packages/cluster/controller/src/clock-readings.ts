import type { Clock } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { ClockReading, ClusterClocks } from '@millrace/rpc'

/**
 * How long a new controller waits for clock readings from most brokers, and how long a fenced broker's reading stays
 * valid.
 */
const GRACE_US = 30_000_000
/** With more brokers than this, clock reports are sent less often, so that their traffic grows only linearly. */
const FEW_BROKERS = 20
const INTERVAL_PER_BROKER_US = 50_000

/**
 * Collects the clock readings in broker heartbeats and relays them to all brokers. The controller's own wall clock is
 * just one more reading.
 */
export class ClockReadings {
  private readonly clock: Clock
  private readonly nodeId: number
  private readonly sinceUs: number
  /** The latest reading from each broker. */
  private readonly byBroker = new Map<number, { readonly reading: ClockReading | null; readonly atUs: number }>()
  private readonly reportedUs = new WeakMap<object, number>()

  constructor(clock: Clock, nodeId: number) {
    this.clock = clock
    this.nodeId = nodeId
    this.sinceUs = clock.monotonicUs()
  }

  record(brokerId: number, reading: ClockReading | null): void {
    this.byBroker.set(brokerId, { reading, atUs: this.clock.monotonicUs() })
  }

  /**
   * Returns the clock report for a heartbeat response. If this session was sent a report recently, returns an empty
   * report marked `incomplete`, which tells the broker to keep its previous readings.
   */
  reportTo(session: object, image: Pick<ClusterImage, 'brokers'>): ClusterClocks {
    const nowUs = this.clock.monotonicUs()
    const intervalUs = (this.byBroker.size - FEW_BROKERS) * INTERVAL_PER_BROKER_US
    if (nowUs - (this.reportedUs.get(session) ?? -Infinity) < intervalUs) return { readings: [], incomplete: true }
    const report = this.report(image)
    if (!report.incomplete) this.reportedUs.set(session, nowUs)
    return report
  }

  report({ brokers }: Pick<ClusterImage, 'brokers'>): ClusterClocks {
    const { byBroker, clock } = this
    const nowUs = clock.monotonicUs()
    const readings: ClockReading[] = []
    for (const [nodeId, { reading, atUs }] of byBroker) {
      if (brokers.get(nodeId)?.fenced !== false && nowUs - atUs > GRACE_US) byBroker.delete(nodeId)
      else if (reading !== null) readings.push(advance({ ...reading, nodeId }, Math.floor((nowUs - atUs) / 1000)))
    }
    if (!byBroker.has(this.nodeId))
      readings.push({ nodeId: this.nodeId, wallMs: Math.floor(clock.wallMs()), establishedMs: null })
    const isAnyMissing = [...brokers].some(([id, { fenced }]) => !fenced && !byBroker.has(id))
    const isStarting = 2 * byBroker.size <= brokers.size && nowUs - this.sinceUs < GRACE_US
    return { readings, incomplete: isAnyMissing || isStarting }
  }
}

function advance({ nodeId, wallMs, establishedMs }: ClockReading, byMs: number): ClockReading {
  return { nodeId, wallMs: wallMs + byMs, establishedMs: establishedMs === null ? null : establishedMs + byMs }
}
