import {
  type BrokerActivity,
  type EventLoopActivity,
  type Histogram,
  PRODUCE_PHASES,
  SLOW_WAIT_MS,
  type Waits,
} from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { ClientQuotas } from '../quotas/client-quotas.ts'
import type { Traffic } from './traffic.ts'

const SPAN_US = 30_000_000
const SAMPLE_INTERVAL_US = 5_000_000

type Counters = Readonly<Record<string, number>>
/** Returns the increase in an object's counters. */
type Growth = <C extends Counters>(owner: object, counters: C) => C

/**
 * A snapshot of the traffic counters, keyed by the object that owns them. An entry that is evicted and later recreated
 * is a different object, so its reset counters are never compared with their old values.
 */
interface Sample {
  readonly atUs: number
  readonly counters: WeakMap<object, Counters>
}

/** Keeps 30 seconds of counter samples, so that a single request can report the broker's recent activity. */
export class RecentActivity {
  private readonly broker: BrokerContext
  private readonly traffic: Traffic
  private readonly quotas: ClientQuotas
  /** The samples, oldest first. */
  private readonly samples: Sample[] = []

  constructor(broker: BrokerContext, traffic: Traffic, quotas: ClientQuotas) {
    this.broker = broker
    this.traffic = traffic
    this.quotas = quotas
    this.sample()
  }

  /** Takes a sample of the counters when one is due. Call it about once a second. */
  sample(): void {
    const { samples } = this
    const atUs = this.broker.world.clock.monotonicUs()
    if (atUs - (samples.at(-1)?.atUs ?? -Infinity) < SAMPLE_INTERVAL_US) return
    const counters = new WeakMap<object, Counters>()
    this.collect(atUs, (owner, current) => {
      counters.set(owner, current)
      return current
    })
    samples.push({ atUs, counters })
    while (samples.length > 2 && atUs - (samples[0] as Sample).atUs >= SPAN_US) samples.shift()
  }

  describe(): BrokerActivity {
    const { atUs, counters } = this.samples[0] as Sample
    const nowUs = this.broker.world.clock.monotonicUs()
    return {
      broker: this.broker.config.nodeId,
      spanMs: Math.max(1, Math.round((nowUs - atUs) / 1000)),
      peakUtilization: this.peakUtilization(nowUs),
      ...this.collect(nowUs, (owner, current) => subtract(current, counters.get(owner))),
      quotas: Array.from(this.quotas.throttled(), ({ quota, meter: { user, clientId, limit } }) => ({
        quota,
        user,
        clientId,
        limit,
      })),
    }
  }

  private collect(
    nowUs: number,
    growth: Growth,
  ): Omit<BrokerActivity, 'broker' | 'spanMs' | 'peakUtilization' | 'quotas'> {
    const { phases, followers } = this.traffic.latencies
    const byPhase = PRODUCE_PHASES.map((phase) => [phase, summarize(phases[phase], growth)])
    return {
      eventLoop: this.eventLoop(growth),
      phases: Object.fromEntries(byPhase) as BrokerActivity['phases'],
      followers: Array.from(followers, ([follower, waits]) => ({ follower, ...summarize(waits, growth) })),
      fsyncs: this.broker.load.disks.map(({ path, fsyncs }) => ({ directory: path, ...summarize(fsyncs, growth) })),
      ...this.byClient(nowUs, growth),
    }
  }

  private peakUtilization(nowUs: number): number {
    const { world, load } = this.broker
    let end = { atUs: nowUs, busyMs: world.processTimes?.().busyMs ?? 0 }
    let peak = 0
    for (const { atUs, counters } of this.samples.toReversed()) {
      const busyMs = counters.get(load)?.['busyMs'] ?? 0
      // Avoid dividing by a tiny interval, because the newest sample may have been taken only a moment ago.
      peak = Math.max(peak, (1000 * (end.busyMs - busyMs)) / Math.max(end.atUs - atUs, SAMPLE_INTERVAL_US / 5))
      end = { atUs, busyMs }
    }
    return Math.min(1, peak)
  }

  private eventLoop(growth: Growth): EventLoopActivity | null {
    const { world, load } = this.broker
    if (world.processTimes === undefined) return null
    const { stalls, stalledUs } = load.counters
    return growth(load, { ...world.processTimes(), stalls, stalledMs: Math.round(stalledUs / 1000) })
  }

  private byClient(nowUs: number, growth: Growth): Pick<BrokerActivity, 'clients' | 'traffic' | 'rejected'> {
    // Skip the aggregate of quiet clients. Merging a client adds its lifetime totals to the aggregate, which would look
    // like a burst of recent activity.
    const named = [...this.traffic.clients()].filter(({ user }) => user !== '')
    const clients = named.map((client) => {
      const { user, clientId, requests } = client
      return { user, clientId, ...growth(client, { requests, throttledMs: client.elapsedThrottleMs(nowUs) }) }
    })
    const traffic = Array.from(this.traffic.clientTopics(), ([topic, pair]) => {
      const { client, bytesIn, bytesOut, fileBytesOut } = pair
      return {
        user: client.user,
        clientId: client.clientId,
        topic,
        ...growth(pair, { bytesIn, bytesOut, fileBytesOut }),
      }
    })
    const rejected = Array.from(this.traffic.rejections.all(), (entry) => ({
      ...entry,
      ...growth(entry, { batches: entry.batches }),
    }))
    return {
      clients: clients.filter(({ requests, throttledMs }) => requests + throttledMs > 0),
      traffic: traffic.filter(({ bytesIn, bytesOut }) => bytesIn + bytesOut > 0),
      rejected: rejected.filter(({ batches }) => batches > 0),
    }
  }
}

function summarize(histogram: Histogram, growth: Growth): Waits {
  const current = { count: histogram.count, fast: histogram.countUpTo(SLOW_WAIT_MS * 1000), us: histogram.sumUs }
  const { count, fast, us } = growth(histogram, current)
  return { count, slow: count - fast, meanMs: Math.round(us / Math.max(1, count)) / 1000 }
}

function subtract<C extends Counters>(current: C, before: Counters = {}): C {
  return Object.fromEntries(Object.entries(current).map(([name, value]) => [name, value - (before[name] ?? 0)])) as C
}
