// The faults that a cluster of any size must recover from. Each fault comes with a limit that the recovery must meet.
import { AdminLoad } from './admin-load.ts'
import { type Cluster, liveBytes } from './cluster.ts'
import type { ControllerNode } from './controller-node.ts'
import { bytes, duration } from './figures.ts'
import { type Costs, Meter } from './meter.ts'
import { sum } from './shared-image.ts'
import { RACKS, type StubBroker } from './stub-broker.ts'

/** A measured value and its upper limit. */
export interface Check {
  readonly what: string
  readonly value: number
  readonly bound: number
  readonly unit: 'ms' | 'times' | 'count'
}

export interface Outcome {
  readonly checks: readonly Check[]
  /** The costs, or null if the event does not run on the simulated cluster. */
  readonly costs: Costs | null
  readonly note?: string
}

export interface EventOptions {
  /** The rolling restart ends after this many groups of brokers. */
  readonly waves: number
  /** The topics that are created during the rolling restart. */
  readonly newTopics: number
}

const WAVE_BROKERS = 10

export function within(what: string, value: number, bound: number): Check {
  return { what, value, bound, unit: 'ms' }
}

function none(what: string, value: number): Check {
  return { what, value, bound: 0, unit: 'count' }
}

/** Returns the brokers of one rack. If they all fail, every partition loses exactly one replica. */
export function oneRack({ brokers }: Cluster): readonly StubBroker[] {
  return brokers.filter(({ rack }) => rack === 0)
}

function activeController(cluster: Cluster): ControllerNode {
  cluster.until('a controller is active', () => cluster.active !== undefined)
  return cluster.active as ControllerNode
}

export function brokerKilled(cluster: Cluster): Outcome {
  const meter = new Meter(cluster)
  const victim = cluster.brokers[0] as StubBroker
  victim.kill()
  meter.untilLed(0.99)
  const checks = [within('99 % of the brokers know all new leaders', meter.msSince(meter.startUs), 1000)]
  meter.untilLed()
  const costs = meter.costs()
  cluster.settle()
  victim.start()
  return { checks, costs }
}

/** Cuts off one rack, and returns the time at which the controller detects the first failed broker. */
function cutThird(cluster: Cluster, meter: Meter): number {
  for (const { host } of oneRack(cluster)) host.cut()
  cluster.until('a broker is fenced', () => cluster.counts.detectedUs !== null)
  meter.detected()
  return cluster.counts.detectedUs as number
}

export function thirdCutOff(cluster: Cluster): Outcome {
  const meter = new Meter(cluster)
  const detectedUs = cutThird(cluster, meter)
  meter.untilLed()
  return {
    checks: [within('all leaders known, after detection', meter.msSince(detectedUs), 10_000)],
    costs: meter.costs(),
  }
}

/**
 * Kills the active controller. The failover counts as complete when a broker registers successfully, which proves that
 * the new controller can commit with a majority.
 */
function killController(cluster: Cluster, meter: Meter): { readonly killed: ControllerNode; readonly check: Check } {
  const killed = activeController(cluster)
  const killedUs = cluster.nowUs
  const registrations = (): number => sum(cluster.brokers.map((broker) => broker.registrations))
  killed.kill()
  const before = registrations()
  cluster.until('the next controller decides', () => registrations() > before)
  return { killed, check: within('the next controller decides', meter.msSince(killedUs), 2000) }
}

export function controllerKilled(cluster: Cluster): Outcome {
  const meter = new Meter(cluster)
  const { killed, check } = killController(cluster, meter)
  cluster.until('all brokers have found it', () => cluster.isInSync)
  const costs = meter.costs()
  const { index } = cluster.shared.image
  killed.start()
  cluster.until('the killed controller is back', () => (killed.controller?.image.index ?? 0) >= index)
  return { checks: [check], costs }
}

export function controllerKilledMeanwhile(cluster: Cluster): Outcome {
  const meter = new Meter(cluster)
  const detectedUs = cutThird(cluster, meter)
  cluster.until('the first decision is committed', () => cluster.counts.entries > 0)
  const { check } = killController(cluster, meter)
  meter.untilLed()
  const led = within('all leaders known, after detection', meter.msSince(detectedUs), 10_000)
  return { checks: [check, led], costs: meter.costs() }
}

/** Splits the brokers into restart waves of up to ten brokers from the same rack. */
function splitIntoWaves({ brokers }: Cluster): (readonly StubBroker[])[] {
  return Array.from({ length: RACKS }, (_, rack) => brokers.filter((broker) => broker.rack === rack)).flatMap((rack) =>
    Array.from({ length: Math.ceil(rack.length / WAVE_BROKERS) }, (_, at) =>
      rack.slice(at * WAVE_BROKERS, (at + 1) * WAVE_BROKERS),
    ),
  )
}

/**
 * Performs a rolling restart while topics are created and deleted. Returns one outcome for each of the two activities.
 */
export function rollingRestart(cluster: Cluster, options: EventOptions): readonly [Outcome, Outcome] {
  const meter = new Meter(cluster)
  const load = new AdminLoad(cluster, options.newTopics)
  const waves = splitIntoWaves(cluster).slice(0, options.waves)
  const changesPerBroker = waves.map((wave) => {
    const before = cluster.counts.changedPartitions
    for (const broker of wave) broker.stop()
    const stopping = new Set(wave)
    cluster.until('the brokers have stopped', () => {
      for (const broker of stopping) if (broker.state === 'stopped' && stopping.delete(broker)) broker.start()
      return stopping.size === 0
    })
    cluster.until('the brokers are in sync again', () => cluster.hasRejoined(wave))
    return (cluster.counts.changedPartitions - before) / wave.length
  })
  cluster.until('all topics are created', () => load.isDone)
  const costs = meter.costs()
  const growth = Math.max(...changesPerBroker) / (changesPerBroker[0] as number)
  const restarted = waves.flat().length
  return [
    {
      checks: [
        within('longest time without a leader', costs.leaderlessMs, 1000),
        { what: 'changes per restart, most to first', value: growth, bound: 2, unit: 'times' },
      ],
      costs,
      note: `${restarted} of ${cluster.brokers.length} brokers restarted in ${(meter.msSince(meter.startUs) / 1000).toFixed(1)} s`,
    },
    {
      checks: [within('slowest response', load.longestUs / 1000, 1000), none('failed requests', load.errors.length)],
      costs: null,
      ...(load.errors.length > 0 && { note: `errors: ${[...new Set(load.errors)].join(', ')}` }),
    },
  ]
}

/**
 * Measures a cold start of the whole cluster. The simulated nodes share one heap, so memory cannot be measured per
 * node. All heap growth is therefore attributed to a single controller.
 */
export function coldStart(cluster: Cluster): Outcome {
  const { brokers, controllers, snapshots } = cluster
  const heapBytes = (): number => liveBytes() - sum(controllers.map(({ disk }) => disk.storedBytes))
  const restingBytes = heapBytes()
  for (const node of [...controllers, ...brokers]) node.kill()
  const controllerBytes = (restingBytes - heapBytes()) / controllers.length
  const meter = new Meter(cluster)
  for (const node of [...controllers, ...brokers]) node.start()
  let peakBytes = restingBytes
  // Subtract the Raft logs, which the simulation keeps in memory.
  const sample = (): void =>
    void (peakBytes = Math.max(peakBytes, heapBytes() - controllers.length * cluster.counts.bytes))
  cluster.until('the brokers have registered', () => brokers.every(({ epoch }) => epoch !== -1))
  sample()
  cluster.until('a broker serves', () => brokers.some(({ isServing }) => isServing))
  sample()
  meter.untilLed()
  sample()
  const memory = 1 + (peakBytes - restingBytes) / controllerBytes
  const led = within('all leaders known', meter.msSince(meter.startUs), 120_000)
  const costs = meter.costs()
  cluster.until('all replicas are in sync', () => cluster.hasRejoined(brokers))
  return {
    checks: [led, { what: 'memory of a controller, to that at rest', value: memory, bound: 2, unit: 'times' }],
    costs,
    note: `all replicas in sync after ${duration(meter.msSince(meter.startUs))}; a controller has ${bytes(controllerBytes)} at rest, the heap grew by ${bytes(peakBytes - restingBytes)}, and the brokers got ${cluster.snapshots - snapshots} snapshots of ${bytes(cluster.shared.loadCost.bytes)}; ${cluster.counts.terms.size - 1} failovers`,
  }
}

/**
 * Simulates a broker that is disconnected for an hour. Instead of waiting, generates the metadata that it would miss:
 * one broker restart, and 60 of the once-a-minute updates (`stamp`) from each other broker.
 */
export function oldImage(cluster: Cluster): Outcome {
  const [, absent, restarted] = cluster.brokers as readonly [StubBroker, StubBroker, StubBroker]
  absent.host.cut()
  cluster.until('the broker is fenced', () => cluster.shared.image.brokers.get(absent.id)?.fenced === true)
  restarted.stop()
  cluster.until('the other broker has stopped', () => restarted.state === 'stopped')
  restarted.start()
  cluster.settle()
  for (let minute = 0; minute < 60; minute++) {
    for (const broker of cluster.brokers) if (broker !== absent) broker.stamp()
    cluster.pass(20_000)
  }
  cluster.settle()
  const meter = new Meter(cluster)
  const { snapshots } = absent
  const { index } = cluster.shared.image
  absent.host.isCut = false
  cluster.until('the broker has caught up', () => absent.image.index >= index)
  return { checks: [none('snapshots sent to it', absent.snapshots - snapshots)], costs: meter.costs() }
}

export function controllerPauses(cluster: Cluster): Outcome {
  const meter = new Meter(cluster)
  for (let count = 0; count < 3; count++) {
    activeController(cluster).host.process.pause(200_000)
    cluster.pass(10_000_000)
  }
  const costs = meter.costs()
  return { checks: [none('brokers fenced', costs.fencedAlive)], costs }
}
